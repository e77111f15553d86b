package adapter

import (
	"errors"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// When more work waits, a worker takes the next message before it records the current one as done, so that both changes travel to the
// standbys together. That round trip is most of what a mirror costs, and a message then needs one in place of three (received,
// producing, done). Nothing else is done for the next message before its turn.

// take returns the next job; false if there will be none any more.
func (w *worker) take() (j job, more bool) {
	if w.next != nil {
		j, w.next = *w.next, nil
		return j, true
	}
	if w.hasSlot {
		return w.takeWithSlot()
	}
	// Mostly a job is ready, and polling one channel costs a tenth of a select on both.
	select {
	case j = <-w.loop.injected:
		return j, true
	default:
	}
	select {
	case j, more = <-w.jobs:
		return j, more
	default:
	}
	select {
	case j, more = <-w.jobs:
		return j, more
	case j = <-w.loop.injected:
		return j, true
	}
}

// lookAhead takes the next job if there is one. It is called right before a message is recorded as done.
func (w *worker) lookAhead() {
	mirror, able := w.loop.run.Mirror.(Introducer)
	if !able || w.loop.slots != nil || w.jobs == nil || w.next != nil || w.entering || w.loop.run.Unmirrored {
		return
	}
	select {
	case j, more := <-w.jobs:
		if more {
			w.introduce(&j, mirror)
			w.next = &j
		}
	case j := <-w.loop.injected: // or operators would wait for a pause in the work
		w.next = &j
	default:
	}
}

// introduce puts the delivery of a job into the mirror ahead of its turn, unless a message with its id is under way or idle.
func (w *worker) introduce(j *job, mirror Introducer) {
	l := w.loop
	if j.delivery == nil || l.receiving.Err() != nil || l.halted() != nil {
		return
	}
	m := w.message()
	w.deliver(m, j.delivery)
	if l.run.flights.tryEnter(m.id) != nil {
		return
	}
	if l.run.idle.statusOf(m.id) != notIdle {
		l.run.flights.leave(m.id)
		return
	}
	entry, err := l.initMessage(m, j.delivery.Batch)
	if err != nil { // it fails again, and is refused, when its turn comes
		l.run.flights.leave(m.id)
		return
	}
	if l.workflow.producesAtOnce() {
		entry.State, m.state = cluster.EntryProducing, stateProducing
	}
	m.introduced, j.begun = mirror.Introduce(l.ctx, entry), m
}

// producesAtOnce reports whether the first thing done with a message is a produce that the mirror has to record before.
func (w *workflow) producesAtOnce() bool {
	return len(w.services) == 0 && !w.producer.Idempotent() && w.producer.messageHook == nil && w.joinpoint.messageHook == nil
}

var errNotIntroduced = errors.New("the mirror was not told of it ahead")

// introduceResult waits for the mirror's answer about an introduced message. After an error the message has to be received in the
// ordinary way.
func (l *loop) introduceResult(m *message) (done bool, err error) {
	if m.introduced == nil {
		return false, errNotIntroduced
	}
	if done, err = m.introduced(l.ctx); err != nil {
		m.state = stateNew
	}
	return done, err
}

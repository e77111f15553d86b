package adapter

import (
	"errors"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Where more work waits, a worker takes the next message before the mirror hears that the one in hand is done, so that the
// mirror hears of both at once. The way to the standbys and back is most of what a mirror costs; a message goes it once then,
// and not for its reception, its produce and its end each. Nothing else is done for the next message before its turn.

// take returns the next job; false if there will be none any more.
func (w *worker) take() (j job, more bool) {
	if w.next != nil {
		j, w.next = *w.next, nil
		return j, true
	}
	if w.hasSlot {
		return w.takeWithSlot()
	}
	// Mostly the next job lies ready, and to look at one channel costs a tenth of waiting for both.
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

// lookAhead is called right before the mirror is told of the end of a message.
func (w *worker) lookAhead() {
	mirror, able := w.loop.run.mirror.(Introducer)
	if !able || w.loop.slots != nil || w.jobs == nil || w.next != nil || w.entering || w.loop.run.unmirrored {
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

// introduce tells the mirror of a delivery, unless more is known of the message than that it has come, or somebody has it.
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

// producesAtOnce: all that is done for a message is a produce that the mirror has to know of before.
func (w *workflow) producesAtOnce() bool {
	return len(w.services) == 0 && !w.producer.Idempotent() && w.producer.messageHook == nil && w.joinpoint.messageHook == nil
}

var errNotIntroduced = errors.New("the mirror was not told of it ahead")

// told returns what the mirror has said of a message that it was told of ahead. With an error it has to be told again.
func (l *loop) introduceResult(m *message) (done bool, err error) {
	if m.introduced == nil {
		return false, errNotIntroduced
	}
	if done, err = m.introduced(l.ctx); err != nil {
		m.state = stateNew
	}
	return done, err
}

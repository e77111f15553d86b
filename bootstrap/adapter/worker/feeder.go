package worker

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"golang.org/x/time/rate"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

// feeder is the goroutine of a loop that receives.
type feeder struct {
	loop    *Loop
	limiter *rate.Limiter
	// random is where ids come from. It is buffered, to save a system call for each id.
	random *bufio.Reader
	// arrival is when the last message came in. No two have the same time, so that it gives their order.
	arrival time.Time
	runs    runFeeder
}

// run hands the replays to the workers, then the consumer's deliveries. It returns true at the end of the input.
func (f *feeder) run(replays []Replay) (endOfInput bool) {
	f.random, f.runs.loop = bufio.NewReaderSize(rand.Reader, 1024), f.loop
	endOfInput = f.loop.replay(replays, f.handOut) && f.feed()
	if !endOfInput && f.loop.Workflow.Policy.Source.Transient && !f.loop.yield.asked.Load() {
		f.drain()
	}
	return endOfInput
}

func (f *feeder) feed() (endOfInput bool) {
	l, w := f.loop, f.loop.Workflow
	ahead := ports.WithCall(l.receiving, func(c *ports.Call) { c.Ahead, c.InOrder = l.queue.largest, l.order.isKept() || l.turns != nil })
	w.Stats.SetPace(l.pace())
	for failed := 0; ; {
		if err := l.halted(); err != nil {
			w.Log.Info("receiving has ended", "reason", err)
			return false
		}
		if !l.turns.awaitRoom() || f.limiter != nil && f.limiter.Wait(l.receiving) != nil {
			return false
		}
		ctx := l.receiving
		if l.pace().ReadsAhead {
			ctx = ahead
		}
		delivery, err := f.receive(ctx)
		switch {
		case err == nil:
			failed = 0
			if !f.returnIfChanged(delivery) && !f.dispatch(delivery) {
				return false
			}
		case errors.Is(err, component.ErrEndOfInput):
			w.Log.Info("end of input")
			return true
		case l.receiving.Err() == nil:
			w.Stats.Failure(err)
			w.Stats.Step(w.Policy.Consumer).Failed(err)
			if failed++; w.Config.Restart.Exceeded(failed) {
				l.requestRestart(fmt.Errorf("the consumer failed %d times in a row, last with: %w", failed, err))
				return false
			}
			pause := outagePauses.After(failed - 1)
			w.Log.Warn("receiving failed, trying again", "error", err, "pause", pause)
			wait.Sleep(l.receiving, pause)
		}
		if l.receiving.Err() != nil {
			return false
		}
	}
}

// drainTimeout is far longer than a consumer takes to return a message that it has read already.
const drainTimeout = 100 * time.Millisecond

// drain hands out the messages that a transient consumer has read ahead: no source would deliver them again. If the time for the stop is
// over, they go into the mirror, or are reported as lost.
func (f *feeder) drain() {
	last, cancel := outlasting(f.loop.ctx, f.loop.term.Grace/4)
	defer cancel()
	for last.Err() == nil && f.loop.term.Gate.Check() == nil {
		ctx, cancel := context.WithTimeout(ports.WithCall(last, func(c *ports.Call) { c.Draining = true }), drainTimeout)
		delivery, err := f.receive(ctx)
		cancel()
		if err != nil {
			return
		}
		f.dispatch(delivery)
	}
}

// receive returns the next delivery when the memory budget has room for it. When ctx ends, a delivery that has been read is returned
// without a reservation: a workflow that stops has to settle it.
func (f *feeder) receive(ctx context.Context) (d *ports.Delivery, err error) {
	defer ports.Recover("receive", &err)
	if d, err = f.loop.Workflow.Consumer.Receive(ctx); err != nil {
		return nil, err
	}
	if d == nil {
		return nil, errors.New("the consumer returned no message and no error")
	}
	if d.Batch != nil && d.Memory == nil && f.loop.term.Memory != nil {
		d.Memory, _ = f.loop.term.Memory.Reserve(ctx, f.loop.Workflow.Config.ID, d.Batch.Size())
	}
	return d, nil
}

// messageID returns the id of a message whose source has given it this one, or none.
func (f *feeder) messageID(id string) string {
	term := f.loop.term
	if id == "" {
		return uuid.Must(uuid.NewRandomFromReader(f.random)).String() // crypto/rand never fails
	}
	if !record.NeedsEscape(id) {
		return id
	}
	if payload := term.Table.Get(id).Payload; payload != nil && !record.AllowsParts(term.Codec.Format(payload)) {
		return id // version 0.1.0 has begun the message under this id
	}
	return id + "!"
}

// dispatch counts a delivery and hands it to a worker. It returns false if no worker has taken it.
func (f *feeder) dispatch(d *ports.Delivery) bool {
	l := f.loop
	now := time.Now().Round(0)
	anonymous := d.MessageID == ""
	d.MessageID = f.messageID(d.MessageID)
	l.Workflow.Stats.Delivered(now)
	if !now.After(f.arrival) {
		now = f.arrival.Add(time.Nanosecond)
	}
	f.arrival = now
	if f.runs.offer(d, now, anonymous) {
		return true
	}
	t := l.deliveryTask(d, l.turns.newTicket(d))
	t.anonymous = anonymous
	if anonymous && l.remembersRequest(d) {
		t.recent = l.term.recent.add(l.Workflow.Config.ID, d, now)
	}
	t.progress.setReceived(now)
	if t.rejectIfReused() { // without waiting for a worker
		d.Memory.Release()
		return true
	}
	t.countArrival()
	l.Workflow.Stats.Queue(t.id)
	defer l.Workflow.Stats.Dequeue()
	ctx := l.ctx
	if l.Workflow.Policy.Source.Transient { // its message may be left as soon as waiting ones may
		ctx = l.waiting
	}
	l.order.replayMissingBefore(t.id, f.handOut)
	admitted := l.order.trackAdmission()
	t.admitted = admitted
	if l.order.mayHandOut() && f.handOut(ctx, t) {
		l.order.handedOut(admitted)
		return true
	}
	l.order.deliveryLeft()
	l.withWorker(func(w *worker) { w.leave(t) })
	return false
}

// handOut waits until the task has a place in the window, or a worker. It returns false if ctx ends first.
func (f *feeder) handOut(ctx context.Context, t *task) bool {
	l, w := f.loop, f.loop.Workflow
	if l.turns != nil {
		return l.turns.handOut(ctx, t)
	}
	pace := w.Policy.Admit(l.pace(), t.anonymous, t.delivery != nil && t.delivery.Ungrouped)
	resumes := l.order.beginResumption(t)
	w.Stats.SetPace(pace)
	if !pace.ReadsAhead {
		if resumes { // the previous master may have read ahead, and the source cannot redeliver those messages while the feeder waits
			defer l.order.endResumption()
		}
		return l.order.awaitWindow(ctx) && l.queue.handOver(ctx, t, w.Config.Pool)
	}
	place := l.queue.enter(ctx, t.size())
	return place != nil && f.readAhead(t, place, resumes) //nolint:contextcheck // ctx only bounds the wait for a place
}

// readAhead claims the id, and passes the task to the stage of receptions. It returns false if receiving ends first.
func (f *feeder) readAhead(t *task, place *place, resumes bool) bool {
	l, unfinished := f.loop, t.dequeue()
	t.place, t.resumes = place, resumes
	if !unfinished {
		l.queue.leave(t)
		if resumes {
			l.order.endResumption()
		}
		return true
	}
	// The feeder waits for the claim. If a worker did, a later delivery of the same id could get it first, and wait behind that worker.
	if t.claim == nil && !t.awaitClaim(nil) {
		l.queue.leave(t)
		return false
	}
	t.claim.Queue(&l.Workflow.Config.ID)
	if t.delivery != nil && l.term.Table.Get(t.id).Status == flow.NotWaiting && l.ctx.Err() == nil && t.begin() {
		t.advance() // as far as the request for its reception
	}
	l.receptions.add(t)
	return true
}

// admit is the stage of receptions.
func (l *Loop) admit(group []*task) {
	l.passOnOrInsist(group, l.commit(group, l.Workflow.Policy.Windowed() && !l.pace().RunsAhead))
}

// passOnOrInsist follows the commit of receptions, and takes its result.
func (l *Loop) passOnOrInsist(group []*task, postponed int) {
	l.passOn(group[:postponed]...) // they make room when they finish
	for _, t := range group[postponed:] {
		if _, receives := t.request.(flow.Receive); receives {
			if e := t.insist(); e.Result == flow.OK { // after any other result its worker repeats the request, and handles that
				t.step(e)
			}
		}
		l.passOn(t)
	}
}

// passOn acknowledges the senders that are acknowledged early, and queues the tasks.
func (l *Loop) passOn(tasks ...*task) {
	acks := acknowledgements{loop: l}
	for _, t := range tasks {
		if _, early := t.request.(flow.Acknowledge); early && !t.message.IsEnding() {
			acks.perform(t)
		}
	}
	acks.flush()
	for _, t := range tasks {
		t.enqueue()
	}
	l.queue.push(tasks...)
}

// send returns false if ctx ends while the channel has no room.
func send[T any](ctx context.Context, to chan<- T, value T) bool {
	select {
	case to <- value:
		return true
	default:
	}
	select {
	case to <- value:
		return true
	case <-ctx.Done():
		return false
	}
}

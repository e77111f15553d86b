package adapter

import (
	"bufio"
	"context"
	"crypto/rand"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/google/uuid"

	"github.com/understudy-ha/understudy/profiler"
)

// worker carries one message after the other.
type worker struct {
	loop *loop
	// pauses are the pauses after messages that failed.
	pauses *backoff.ExponentialBackOff
	// ctx is what the steps of its message run under. It ends with the loop's, or when an operator drops the message; then
	// the next message gets a new one. So nobody pays for a context of each message.
	ctx    context.Context
	cancel context.CancelFunc
	// leaveCtx is ctx for a produce that need not wait for a connection when the workflow stops.
	leaveCtx context.Context
	// scope is by which log lines know the message; nil if nobody has asked for that.
	scope *profiler.LogScope
	// random is where ids come from: the system is asked for those of many messages at once.
	random *bufio.Reader
	// spare is a message that nobody has any more, nil without.
	spare *message
	// jobs is where its work comes from; nil if operators alone have any. next was taken ahead, nil without.
	jobs <-chan job
	next *job
	// hasSlot: it has a place in the loop's row.
	hasSlot bool
	// pendingRetry is why the step that has its message has not finished; nil if nothing has failed.
	pendingRetry atomic.Pointer[pendingRetry]
	// entering: it waits for a flight, which what is taken ahead could have.
	entering bool
}

// newWorker is called by the goroutine that will be the worker.
func (l *loop) newWorker() *worker {
	w := &worker{loop: l, pauses: newBackOff(), scope: l.run.adapter.logContext().Enter(), random: bufio.NewReaderSize(rand.Reader, 1024)}
	w.renew()
	return w
}

// renew gives the next messages a context that nobody has ended.
func (w *worker) renew() {
	w.ctx, w.cancel = context.WithCancel(context.WithValue(w.loop.ctx, workerKey{}, w))
	if w.loop.slots != nil {
		w.ctx = context.WithValue(w.ctx, gatheringKey{}, &Gathering{worker: w})
	}
	w.leaveCtx = context.WithValue(w.ctx, stoppingKey{}, w.loop.waiting)
}

// end is the last call.
func (w *worker) end() {
	w.releaseSlot()
	w.cancel()
	w.scope.Leave()
}

// message returns an empty one.
func (w *worker) message() *message {
	m := w.spare
	if w.spare = nil; m == nil {
		m = &message{}
	}
	*m = message{
		workflow: w.loop.workflow.cfg.ID,
		carrying: carrying{worker: w, ctx: w.ctx, leaveCtx: w.leaveCtx, scope: w.scope, pauses: w.pauses},
	}
	return m
}

// deliver makes the message that of a delivery.
func (w *worker) deliver(m *message, d *Delivery) {
	if d.MessageID == "" {
		d.MessageID = w.newID()
	}
	m.id, m.settle, m.noRedelivery = d.MessageID, d.Settle, w.loop.workflow.transient
}

// newID names a message whose source has no name for it.
func (w *worker) newID() string {
	return uuid.Must(uuid.NewRandomFromReader(w.random)).String() // crypto/rand never fails
}

// enter waits until a delivered message's id is free, and carries it; false if receiving ended first, or somebody else goes on with it. An operator's
// message waits for a worker with its flight taken, and may be the very one: so it is carried meanwhile.
func (w *worker) enter(m *message) bool {
	for {
		ended := w.loop.run.flights.tryCarry(m.id, m, w.cancel)
		if ended == nil && !w.loop.leftBefore(m.id) {
			return true
		}
		if ended == nil {
			w.loop.run.flights.leave(m.id)
			return false
		}
		m.workflowWatch.fresh = false
		select {
		case <-ended:
		case j := <-w.loop.injected:
			w.entering = true
			w.loop.handle(j, w)
			w.entering = false
		case <-w.loop.receiving.Done():
			return false
		}
	}
}

// done is called when the worker has let a message go, and nobody can interrupt it any more for that one's sake.
func (w *worker) done(m *message) {
	w.scope.Set("", "")
	if m.drop.Load() != nil {
		w.cancel()
		w.renew()
	}
	if !m.parked {
		w.spare = m
	}
}

// progress is what others may know of a message that a worker has, at any time.
type progress struct {
	// current is the step that works on it now, step the last service that has finished; nil for none.
	current, lastStep atomic.Pointer[string]
	// produces: a produce is under way, or was.
	produces atomic.Bool
	// since is when it came in, in Unix nanoseconds; 0 before that is known.
	since atomic.Int64
	// drop is that of an operator who wants it gone; nil without.
	drop atomic.Pointer[dropOrder]
	// producedElsewhere: another node was producing it, as has turned up since.
	producedElsewhere atomic.Bool
}

// currentStep is the id of the step that works on the message now, "" for none.
func (p *progress) currentStep() string { return textAt(p.current.Load()) }

func textAt(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// setArrival notes when the message came in.
func (p *progress) setArrival(t time.Time) {
	if !t.IsZero() {
		p.since.Store(t.UnixNano())
	}
}

// mayGoOn returns why nothing more may be done for a message: an errLeft, errDropped, or nil.
func (l *loop) mayGoOn(m *message) error {
	if err := l.halted(); err != nil {
		return err
	}
	if m.drop.Load() != nil {
		return errDropped
	}
	return nil
}

// mayLeaveWaiting says whether a message that only waits may be left when receiving has ended, because whoever goes on with it does what
// this node would have done.
func (l *loop) mayLeaveWaiting() bool {
	return l.run.receiving.Err() == nil || // this workflow stops alone, and this node keeps its messages
		l.workflow.cfg.OnTakeover == TakeoverReplay && l.run.shared != nil && l.run.shared()
}

// mayLeave says whether that holds for this message: not if a part of it is with a receiver, or somebody waits for its answer, or it is
// on its way to an on-error, of which the mirror does not know.
func (l *loop) mayLeave(m *message, cause *stepError) bool {
	return cause == nil && m.state.isMirrored() && m.isWhole() && !m.mirrorBehind && (m.settle == nil || !l.workflow.senderWaits)
}

// pauseRetry waits before a step is tried again. Its error is why that will not be; failure is what on-error is told.
func (l *loop) pauseRetry(m *message, d time.Duration, cause *stepError) error {
	m.stepWatch.fresh = false
	t := time.NewTimer(d)
	defer t.Stop()
	var leave <-chan struct{}
	if l.mayLeave(m, cause) {
		leave = l.waiting.Done()
	}
	select {
	case <-t.C:
		return nil
	case <-m.ctx.Done():
	case <-leave:
	}
	return l.interrupted(m)
}

// interrupted is why a message that waited goes no further.
func (l *loop) interrupted(m *message) error {
	if err := l.mayGoOn(m); err != nil {
		return err
	}
	return l.stopping()
}

// sleepWith returns false if receiving ended first, or the message is to be dropped.
func (l *loop) sleepWith(m *message, d time.Duration) bool {
	m.stepWatch.fresh = false
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-l.receiving.Done():
		return false
	case <-m.ctx.Done():
		return false
	}
}

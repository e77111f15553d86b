package adapter

import (
	"bufio"
	"context"
	"crypto/rand"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/google/uuid"

	"github.com/understudy-ha/understudy/bootstrap/budget"
	"github.com/understudy-ha/understudy/profiler"
)

// worker carries one message after the other.
type worker struct {
	loop *loop
	// pauses are the pauses after messages that failed.
	pauses *backoff.ExponentialBackOff
	// ctx is what the steps of its message run under. It ends with the loop's, or when an operator drops the message; only then is a
	// new one made, which saves a context for each message.
	ctx    context.Context
	cancel context.CancelFunc
	// leaveCtx is ctx for a produce that may stop waiting for a connection when the workflow stops, see Stopping.
	leaveCtx context.Context
	// scope gives log lines the id of the message; nil if no agent has asked for that.
	scope *profiler.LogScope
	// random is where ids come from. It is buffered, to save a system call for each id.
	random *bufio.Reader
	// spare is a finished message whose memory is used again; nil without.
	spare *message
	// jobs is where its work comes from; nil for a worker outside of the pool. next is the job that lookAhead has taken, or nil.
	jobs <-chan job
	next *job
	// hasSlot says that the worker has one of the loop's gatherSlots.
	hasSlot bool
	// pendingRetry is why the current step has not finished; nil if nothing has failed.
	pendingRetry atomic.Pointer[pendingRetry]
	// entering is set while the worker waits for a message's id to be free. It must not look ahead then: the job that it took could
	// enter that very flight.
	entering bool
	// memory is the reservation of its message; nil without a budget.
	memory *budget.Reservation
}

// newWorker is called by the goroutine that will be the worker.
func (l *loop) newWorker() *worker {
	w := &worker{loop: l, pauses: newBackOff(), scope: l.run.adapter.logContext().Enter(), random: bufio.NewReaderSize(rand.Reader, 1024)}
	w.memory = l.run.options.Memory.Empty()
	w.renew()
	return w
}

// renew gives the next messages a new context.
func (w *worker) renew() {
	w.ctx, w.cancel = context.WithCancel(context.WithValue(budget.With(w.loop.ctx, w.memory), workerKey{}, w))
	w.leaveCtx = context.WithValue(w.ctx, stoppingKey{}, w.loop.waiting)
}

// end releases what the worker has. It is its last call.
func (w *worker) end() {
	w.releaseSlot()
	w.cancel()
	w.scope.Leave()
}

// message returns an empty message.
func (w *worker) message() *message {
	m := w.spare
	if w.spare = nil; m == nil {
		m = &message{}
	}
	*m = message{
		workflow: w.loop.workflow.cfg.ID,
		borrowed: borrowed{worker: w, ctx: w.ctx, leaveCtx: w.leaveCtx, scope: w.scope, pauses: w.pauses},
	}
	return m
}

// deliver gives the message the id and the settlement of a delivery.
func (w *worker) deliver(m *message, d *Delivery) {
	if d.MessageID == "" {
		d.MessageID = w.newID()
	}
	m.id, m.settle, m.noRedelivery = d.MessageID, d.Settle, w.loop.workflow.source.transient
	m.fault, m.digest = d.Fault, d.Digest
}

// newID names a message whose source has no name for it.
func (w *worker) newID() string {
	return uuid.Must(uuid.NewRandomFromReader(w.random)).String() // crypto/rand never fails
}

// enter waits until the id of a delivered message is free, and enters its flight. It returns false if receiving ended first, or the
// message was left for the workflow's next start. Meanwhile it handles injected jobs: they wait for a worker with their flights
// entered, and one of them may have this very id.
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

// done is called when the worker has finished a message, and no drop of that message can interrupt the worker any more.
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

// progress is the part of a message that other goroutines may use at any time.
type progress struct {
	// current is the step that works on the message now, lastStep the last service that has finished; nil for none.
	current, lastStep atomic.Pointer[string]
	// produces says that a produce is under way, or was.
	produces atomic.Bool
	// since is when it came in, in Unix nanoseconds; 0 before that is known.
	since atomic.Int64
	// drop is the order to drop the message; nil without.
	drop atomic.Pointer[dropOrder]
	// producedElsewhere is set when it turns out that another node was producing the message.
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

// mayLeaveWaiting reports whether messages that only wait may be left once receiving has ended. That is so if the next start or the
// next master does with them what this loop would have done.
func (l *loop) mayLeaveWaiting() bool {
	return l.run.receiving.Err() == nil || // this workflow stops alone, and this node keeps its messages
		l.workflow.cfg.OnTakeover == TakeoverReplay && l.run.hasStandby()
}

// mayLeave reports whether this message may be left while it waits. It may not if a receiver has a part of it, its sender waits for the
// answer, or it is on its way to an on-error (cause), of which the mirror does not know.
func (l *loop) mayLeave(m *message, cause *stepError) bool {
	return cause == nil && m.state.isMirrored() && m.isWhole() && !m.mirrorBehind && (m.settle == nil || !l.workflow.source.waits())
}

// pauseRetry waits before a step is tried again, and returns an error if it will not be. For cause see produce.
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

// interrupted returns why a message that waited goes no further.
func (l *loop) interrupted(m *message) error {
	if err := l.mayGoOn(m); err != nil {
		return err
	}
	return l.stopping()
}

// sleepWith waits with a message. It returns false if receiving ended first, or the message is to be dropped.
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

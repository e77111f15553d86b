package worker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/profiler"
)

// worker runs one task after the other. It belongs to one goroutine.
type worker struct {
	loop *Loop
	// ctx is what steps run under. It ends with the loop's, or when an operator drops the message; only then is a new one made, which saves
	// a context for each message.
	ctx    context.Context
	cancel context.CancelFunc
	// scope gives log lines the id of the message; nil if no agent has asked for that.
	scope *profiler.LogScope
	// memory is the reservation of its message; nil without a budget.
	memory *budget.Reservation
	// current is the task that components report to, see ports.Call.Retrying.
	current atomic.Pointer[task]
	// answered is the trail that gets the answers of receivers, while a step runs.
	answered atomic.Pointer[trail]
	// pauses counts the pauses after failed messages since the last one that succeeded.
	pauses int
	// pooled says that the worker takes tasks from the feeder. next is the task that lookAhead has taken, or nil.
	pooled bool
	next   *task
	// retried says that its last task was an operator's retry.
	retried bool
	// slot is the channel of the loop's gatherSlots in which the worker has a slot, or nil.
	slot chan struct{}
}

// withWorker makes the calling goroutine a worker during do.
func (l *Loop) withWorker(do func(*worker)) {
	w := &worker{loop: l, scope: l.term.LogContext.Enter(), memory: l.term.Memory.Empty()}
	w.renew()
	do(w)
	w.releaseSlot()
	w.cancel()
	w.scope.Leave()
}

// renew gives the next messages a new context.
func (w *worker) renew() {
	w.ctx, w.cancel = context.WithCancel(ports.WithCall(budget.With(w.loop.ctx, w.memory), func(c *ports.Call) {
		c.Retrying, c.Answer, c.RetriesServices = w.triesAgain, w.answer, w.loop.Workflow.Config.Retry.Services
		c.Cluster = w.loop.term.Cluster
	}))
}

// triesAgain shows operators why the current step has not finished.
func (w *worker) triesAgain(failure error, pause time.Duration) {
	w.recordRetry(failure)
	if t := w.current.Load(); t != nil {
		t.progress.retry.Store(&pendingRetry{failure: failure, next: time.Now().Add(pause)})
	}
}

// serve is the main loop of a worker of the pool.
func (w *worker) serve() {
	w.pooled = true
	for {
		w.acquireSlot(w.loop.ctx, false) // in a cancelled loop, tasks end without one
		t := w.take()
		if t == nil {
			break
		}
		w.retried = t.retry != nil && !t.retry.Order.Release
		w.handle(t)
		w.releaseSlot()
	}
	for t := range w.loop.queue.fed { // after a cancellation, tasks are left without a slot; the feeder may be waiting for room
		w.handle(t)
	}
}

// serveOperators handles the messages that operators send after the input has ended.
func (w *worker) serveOperators() {
	for {
		select {
		case t := <-w.loop.queue.injected:
			w.handle(t)
		case <-w.loop.receiving.Done():
			return
		}
	}
}

// take returns the next task; nil if there will be none any more.
func (w *worker) take() (t *task) {
	if t, w.next = w.next, nil; t != nil {
		return t
	}
	q := &w.loop.queue
	if w.retried { // the source has a turn between two retries, or a retry of many messages would stall it
		select {
		case t = <-q.fed:
			return t
		default:
		}
	}
	// Mostly a task is ready, and polling one channel costs a tenth of a select on both.
	select {
	case t = <-q.injected:
		return t
	default:
	}
	if len(q.fed) > 0 {
		select {
		case t = <-q.fed:
			return t
		default:
		}
	}
	defer w.loop.Workflow.Stats.Waited(stats.WaitSource, stats.Now())
	select {
	case t = <-q.fed:
	case t = <-q.injected:
	}
	return t
}

// handle runs a task to its end or, in a window, until its end is on its way to the mirror.
func (w *worker) handle(t *task) {
	if t.delivery != nil {
		w.memory.Absorb(t.delivery.Memory)
	} else {
		_ = budget.Grow(w.ctx, int64(len(t.record.Payload))) // if the workflow stops meanwhile, the first step notices that
	}
	defer w.memory.Release()
	t.worker, t.work = w, w.loop.Workflow.Stats.Begin()
	t.workStart = t.watch.Start(&w.loop.Workflow.Step.Probe)
	if t.claim == nil && !w.claim(t) {
		t.start(flow.Untaken(&w.loop.Workflow.Policy, t.arrival(), w.loop.stopping(), false))
		t.run()
		t.complete()
		return
	}
	t.claim.Carry(t, w.cancel)
	w.current.Store(t)
	t.setScope()
	if t.message == nil && !t.begin() {
		w.putDown(t, t.complete)
		return
	}
	if t.inWindow && t.runUntilLastCommit() {
		w.putDown(t, func() { t.claim.Carry(t, nil) })
		t.memory, w.pauses = w.memory.Move(), 0
		w.loop.window.finishLater(t)
		return
	}
	w.observe(t.run())
	w.putDown(t, t.complete)
}

// putDown ends the worker's part in a task. After detach, no drop of the message may interrupt the worker any more.
func (w *worker) putDown(t *task, detach func()) {
	detach()
	w.current.Store(nil)
	w.scope.Set("", "")
	if t.claim.Dropping() != nil || t.claim.Failing() != nil {
		w.cancel()
		w.renew()
	}
}

// observe adjusts the next messages to the outcome of one.
func (w *worker) observe(o flow.Outcome) {
	switch o.Kind {
	case flow.Done, flow.OnError, flow.Stored, flow.Dropped:
		w.pauses = 0
	}
}

// claim waits until the id of a delivery is free, and claims it. It returns false if receiving ended first. Meanwhile it handles injected
// tasks: they wait for a worker with their claims, and one of them may have this very id.
func (w *worker) claim(t *task) bool {
	for {
		claimed, released := t.tryClaim()
		if released == nil {
			return claimed
		}
		select {
		case <-released:
		case other := <-w.loop.queue.injected:
			w.handleAside(other)
		case <-w.loop.receiving.Done():
			return false
		}
	}
}

// handleAside runs a task on a temporary worker while w waits with its own.
func (w *worker) handleAside(t *task) {
	var aside sync.WaitGroup
	aside.Go(func() {
		w.loop.withWorker(func(substitute *worker) {
			own := w.slot
			substitute.slot, w.slot = own, nil
			if substitute.handle(t); substitute.slot == own {
				substitute.slot, w.slot = nil, own
			}
		})
	})
	aside.Wait()
}

// leave ends a delivery that no worker of the pool has taken. If its source cannot deliver it again, the mirror gets it first.
func (w *worker) leave(t *task) {
	defer t.delivery.Memory.Release()
	claimed, _ := t.tryClaim()
	if claimed {
		defer t.claim.Release()
	}
	why, keep := w.loop.stopping(), claimed && w.loop.Workflow.Policy.Source.Transient
	if !keep {
		why = flow.NotTaken(why)
	}
	t.worker = w
	t.start(flow.Untaken(&w.loop.Workflow.Policy, t.arrival(), why, keep))
	t.run()
}

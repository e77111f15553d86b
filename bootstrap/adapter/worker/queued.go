package worker

import (
	"context"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
)

// A claimed message may wait in a queue for as long as an earlier one is retried. An operator's order to drop or fail it does not wait for
// that: a temporary worker carries it out, and the queue then skips the message. No step runs under such an order, so nothing overtakes.

// queueState decides which goroutine may run a task that waits in a queue: the one that takes it out, or one that carries out an order.
type queueState struct {
	// inQueue is set from enter to leave. Only the goroutine that takes the token from idle may run the task meanwhile.
	inQueue bool
	idle    chan struct{}
	// obeyed says that an order has ended the task. It has released everything but its place.
	obeyed bool
	// predecessor is the id of the message that this one must not overtake, or nil.
	predecessor *string
}

// enter is called before the task is put into a queue. The caller has the token.
func (q *queueState) enter(o *order, id string) {
	q.inQueue = true
	if q.idle == nil {
		q.enterBehind(o.enqueued(id))
	}
}

// enterBehind gives the message its place in the order. It precedes the first enter.
func (q *queueState) enterBehind(predecessor *string) {
	q.idle, q.predecessor = make(chan struct{}, 1), predecessor
}

// leave waits for the token if the task is in a queue, and reports whether it was.
func (q *queueState) leave() bool {
	if !q.inQueue {
		return false
	}
	<-q.idle
	q.inQueue = false
	return true
}

// tryTakeToken returns false if another goroutine has the task.
func (q *queueState) tryTakeToken() bool {
	select {
	case <-q.idle:
		return true
	default:
		return false
	}
}

func (q *queueState) returnToken() { q.idle <- struct{}{} }

// enqueue is called before a task with a claim is put into a queue.
func (t *task) enqueue() {
	t.queued.enter(t.loop.order, t.id)
	t.awaitOrders()
}

func (t *task) awaitOrders() {
	obey := func() { t.loop.term.Background.Go(t.obey) }
	t.claim.OnOrder(obey)
	t.queued.returnToken()
	if t.operator.hasOrder() {
		obey()
	}
}

// dequeue is called before a task is used that may come from a queue. It returns false if the task has ended there.
func (t *task) dequeue() bool {
	if t.queued.leave() {
		t.claim.OnOrder(nil)
	}
	if t.queued.obeyed && t.place != nil {
		t.loop.queue.leave(t)
	}
	return !t.queued.obeyed
}

// obey carries out the order for a queued task, unless another goroutine has the task.
func (t *task) obey() {
	q := &t.queued
	if !q.tryTakeToken() {
		return
	}
	if !q.obeyed && t.operator.hasOrder() {
		t.loop.order.takenOut(t.id, q.predecessor)
		t.loop.withWorker(func(w *worker) { q.obeyed = w.obey(t) })
	}
	if q.obeyed {
		q.returnToken()
		return
	}
	t.awaitOrders()
}

// obey reports whether the task has ended. It has not if the store does not take it.
func (w *worker) obey(t *task) bool {
	w.cancel()
	for begun := w.attach(t); begun && !t.hasEnded(); t.advance() {
		if t.endRefusedFail(t.request) || !t.operator.hasOrder() {
			w.putDown(t)
			return false
		}
	}
	t.release()
	w.memory.Release()
	return true
}

// putAside lets a dequeued message wait again. An order that the store has refused may have changed its parts.
func (t *task) putAside(was inflight.Waiting) {
	if t.message != nil {
		t.message.ReturnTo(&was.Record)
	}
	t.loop.term.Table.Put(was)
	t.release()
}

// FailAwaited orders a message into the failed-message store that waits for its source. It returns nil if there is no such message.
func (l *Loop) FailAwaited(id, reason string) *inflight.FailOrder {
	order, await := l.failWaiting(id, reason, flow.Awaited)
	l.term.Background.Go(func() {
		if await() {
			l.awaitSource(l.receiving)
		}
	})
	return order
}

// FailUnstarted is FailAwaited for a message that waits for the start of its workflow. It returns when the order has ended.
func (t *Term) FailUnstarted(ctx context.Context, w *Workflow, id, reason string) *inflight.FailOrder {
	l := NewLoop(t, w) //nolint:contextcheck // it has the contexts of the term
	defer l.Cancel()
	defer context.AfterFunc(ctx, l.Cancel)()
	order, await := l.failWaiting(id, reason, flow.Awaited, flow.Leftover, flow.Undecided)
	await()
	return order
}

// failWaiting gives the order to a message with one of these statuses. The caller must call await, which reports whether it waits again.
func (l *Loop) failWaiting(id, reason string, statuses ...flow.Status) (order *inflight.FailOrder, await func() bool) {
	table, absent := l.term.Table, func() bool { return false }
	claim, _ := table.TryClaim(id)
	if claim == nil {
		return nil, absent
	}
	was, found := claim.Take(statuses...)
	if !found {
		claim.Release()
		return nil, absent
	}
	t := l.replayTask(Replay{Claim: claim, Record: was.Record})
	t.enqueue()
	order = table.OrderFail(id, reason)
	return order, func() bool {
		if order != nil {
			<-order.Done
		}
		waits := t.dequeue()
		if waits {
			t.putAside(was)
		}
		return waits
	}
}

package worker

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// This file sends the changes of several messages to the mirror in one commit.

// commitTogether performs the requests of those tasks that wait for the commit of their reception or their end. A request that fails stays
// with its task. withProducing allows flow.Receive.Producing.
//
// Receptions behind one that has to be repeated are withdrawn. In a nearly full mirror they would keep the room that it waits for, and
// the next master would resume them before it.
func (l *Loop) commitTogether(tasks []*task, withProducing bool) {
	if !l.term.Mirror.Pipelines() || l.term.Halted() != nil {
		return
	}
	ops, starts := make([]cluster.Op, 0, len(tasks)), make([]int, 1, len(tasks)+1)
	for _, t := range tasks {
		ops = t.appendChanges(ops, withProducing)
		starts = append(starts, len(ops))
	}
	if len(ops) == 0 {
		return
	}
	results := l.term.Mirror.Commit(l.committing, ops)(l.committing)
	var postponing bool
	var withdrawals []cluster.Op
	for i, t := range tasks {
		_, receives := t.request.(flow.Receive)
		switch own := results[starts[i]:starts[i+1]]; {
		case len(own) == 0:
		case own[0].Done:
			t.mirror.repeat = true
			t.step(flow.Event{Result: flow.Repeat})
		case errors.Is(own[0].Err, ports.ErrRefused):
		case receives && (postponing || own[0].Err != nil):
			if postponing, t.mirror.postponed = true, true; own[0].Err == nil {
				withdrawals = append(withdrawals, cluster.Op{Kind: cluster.OpReleased, MessageID: t.id})
			}
		case firstError(own) == nil:
			t.step(flow.Event{Ahead: true, Producing: len(own) > 1})
		}
	}
	l.withdrawTogether(withdrawals)
}

// withdrawTogether commits releases. It gives up only if the loop is halted, which the next request of each message detects.
func (l *Loop) withdrawTogether(releases []cluster.Op) {
	if len(releases) > 0 {
		_, _ = l.term.Writer(l.Workflow.Log).Try(l.committing, releases[0].MessageID, "released", func(ctx context.Context) error {
			return firstError(l.term.Mirror.Commit(ctx, releases)(ctx))
		})
	}
}

// appendChanges appends the changes of the task's request, if commitTogether performs it.
func (t *task) appendChanges(ops []cluster.Op, withProducing bool) []cluster.Op {
	switch r := t.request.(type) {
	case flow.Receive:
		if t.loop.ctx.Err() != nil {
			break
		}
		t.mirror.attempted = true
		if ops = append(ops, ports.Received(t.entry())); r.Producing && withProducing {
			ops = append(ops, cluster.Op{Kind: cluster.OpProducing, MessageID: t.id})
		}
	case flow.Finish:
		ops = append(ops, cluster.Op{Kind: cluster.OpDone, MessageID: t.id, Receipt: cluster.KeepReceipt})
	case flow.Release:
		ops = append(ops, cluster.Op{Kind: cluster.OpReleased, MessageID: t.id})
	}
	return ops
}

// loadAhead takes a new message as far as the request for its reception. It does nothing if the id waits in the table.
func (t *task) loadAhead() {
	if l := t.loop; t.delivery != nil && l.term.Table.Get(t.id).Status == flow.NotWaiting && l.ctx.Err() == nil && t.begin() {
		t.advance()
	}
}

// finishWithNext commits the end of a message outside of a pipeline together with the reception of the next one, if that is ready.
// Nothing else is done for the next message before its turn.
func (w *worker) finishWithNext(t *task) {
	l := w.loop
	if !l.term.Mirror.Pipelines() || !w.pooled || w.next != nil || l.slots != nil || t.place != nil || flow.IsPart(t.id) {
		return
	}
	if !w.retried { // or operators would wait for a pause in the work; see take
		if w.next = poll(l.queue.injected); w.next != nil {
			return
		}
	}
	if w.next = poll(l.queue.fed); w.next == nil || w.next.delivery == nil || l.receiving.Err() != nil {
		return
	}
	if claimed, _ := w.next.tryClaim(); claimed {
		w.next.loadAhead()
		defer l.Workflow.Stats.Waited(stats.WaitMirror, stats.Now())
		l.commitTogether([]*task{w.next, t}, true)
	}
}

// commitDeferred sends the deferred changes of tasks. Unless all are results of services, it waits for the commit. After an error the
// changes are still deferred.
func (l *Loop) commitDeferred(tasks ...*task) error {
	var ops []cluster.Op
	for _, t := range tasks {
		ops = append(ops, t.mirror.deferred...)
	}
	if len(ops) == 0 {
		return nil
	}
	defer l.Workflow.Stats.Waited(stats.WaitMirror, stats.Now())
	err := l.term.Writer(l.Workflow.Log).Write(l.committing, tasks[0].id, "producing", func(ctx context.Context) error {
		committed := l.term.Mirror.Commit(ctx, ops)
		if !slices.ContainsFunc(ops, func(op cluster.Op) bool { return op.Kind == cluster.OpProducing }) {
			return nil
		}
		return firstError(committed(ctx))
	})
	if err != nil {
		return cmp.Or(l.halted(), err)
	}
	for _, t := range tasks {
		t.mirror.deferred = nil
	}
	return nil
}

func firstError(results []ports.CommitResult) error {
	for _, r := range results {
		if r.Err != nil {
			return r.Err
		}
	}
	return nil
}

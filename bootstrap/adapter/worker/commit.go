package worker

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recent"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/idtag"
)

// This file commits the reception, the produce and the end of messages. Each attempt is a call of offer, for one message or several.

// changes returns those of the task's request, or nil if messages do not share that request. An end replaces the deferred changes.
func (t *task) changes() []cluster.Op { return t.appendChanges(nil) }

func (t *task) hasChanges() bool { return len(t.appendChanges(make([]cluster.Op, 0, 2))) > 0 }

func (t *task) appendChanges(ops []cluster.Op) []cluster.Op {
	if t.savesAhead {
		return append(ops, t.deferred...)
	}
	switch t.request.(type) {
	case flow.Receive, flow.ReceiveAtStop:
		op := t.reception()
		if tag := t.message.Receipt().Tag(); tag.Value != "" || tag.Content != "" || t.loop.Workflow.IDRule().Waits {
			op.Step = idtag.Claim
		}
		return append(ops, op)
	case flow.RecordProducing:
		return append(append(ops, t.deferred...), ports.Change(cluster.OpProducing, t.id))
	case flow.Produce:
		if t.owesCommit {
			return append(ops, t.deferred...)
		}
	case flow.Finish:
		return append(ops, ports.Change(cluster.OpDone, t.id))
	case flow.Drop:
		return append(ops, ports.Dropped(t.id))
	case flow.Release:
		return append(ops, ports.Change(cluster.OpReleased, t.id))
	}
	return ops
}

func (t *task) reception() cluster.Op {
	e := cluster.Entry{MessageID: t.id, WorkflowID: t.loop.Workflow.Config.ID, Payload: t.payload.Saved().Encoded(), Receipt: string(t.message.Receipt())}
	return ports.Received(ports.Entry{Entry: e})
}

// offer sends the changes of tasks in one commit, and returns the results of each. withProducing allows flow.Receive.Producing.
func (l *Loop) offer(ctx context.Context, withProducing bool, tasks ...*task) [][]ports.CommitResult {
	expected := len(tasks)
	for _, t := range tasks {
		expected += len(t.deferred)
	}
	ops, counts := make([]cluster.Op, 0, expected), make([]int, len(tasks))
	var requests recent.Version
	for i, t := range tasks {
		before := len(ops)
		ops = t.appendChanges(ops)
		requests = max(requests, t.neededRequests())
		if !t.offered && t.delivery != nil && t.delivery.Persist != nil {
			t.delivery.Persist(ctx)
		}
		if r, _ := t.request.(flow.Receive); r.Producing && withProducing {
			ops = append(ops, ports.Change(cluster.OpProducing, t.id))
		}
		counts[i], t.offered = len(ops)-before, true
	}
	all, results := l.commitAfterRequests(ctx, requests, ops), make([][]ports.CommitResult, len(tasks))
	for i, n := range counts {
		results[i], all = all[:n], all[n:]
	}
	return results
}

// committed returns the result of a request that the mirror has answered.
func (t *task) committed(results []ports.CommitResult) flow.Event {
	if t.deferred, t.owesCommit = nil, false; ports.JoinResults(results).Done {
		return flow.Event{Result: flow.Repeat}
	}
	return flow.Event{Ahead: true, Producing: len(results) > 1}
}

// sharesCommit reports whether the request of the task may be committed now, together with others.
func (t *task) sharesCommit() bool {
	switch t.request.(type) {
	case flow.Receive:
		return t.loop.ctx.Err() == nil
	case flow.RecordProducing:
		return t.loop.ctx.Err() == nil && t.message.JoinsGroup() && t.operator.dropping() == nil
	case flow.Finish, flow.Release:
		return t.message.IsEnding()
	}
	return t.owesCommit
}

// commit makes one attempt at the requests of a group. A request that it skips or that fails stays with its task, which insists in its turn.
//
// It returns the index of the first reception that has to be repeated, and withdraws those behind it. In a nearly full mirror they would
// keep the room that it waits for, and the next master would resume them before it.
func (l *Loop) commit(group []*task, withProducing bool) (postponed int) {
	tasks := slices.DeleteFunc(slices.Clone(group), func(t *task) bool { return !t.sharesCommit() })
	if len(tasks) == 0 || !l.countOnly() && l.term.Halted() != nil {
		return len(group)
	}
	ctx, cancel := l.lingering()
	defer cancel()
	return l.applyResults(ctx, group, tasks, l.offer(ctx, withProducing, tasks...))
}

// applyResults is the part of commit after the mirror has answered. tasks are those of the group that have results.
func (l *Loop) applyResults(ctx context.Context, group, tasks []*task, all [][]ports.CommitResult) (postponed int) {
	postponed = len(group)
	var withdrawals []cluster.Op
	for i, results := range all {
		t, r := tasks[i], ports.JoinResults(results)
		switch _, receives := t.request.(flow.Receive); {
		case t.savesAhead:
			if r.Err == nil && !r.Done { // otherwise the commit of the produce repeats these changes
				t.deferred = nil
			}
		case r.Err == nil && receives && !r.Done && postponed < len(group):
			withdrawals = append(withdrawals, ports.Change(cluster.OpReleased, t.id))
		case r.Err == nil && t.owesCommit: // its produce is under way
			t.committed(results)
		case r.Err == nil:
			t.step(t.committed(results)) //nolint:contextcheck // ctx only bounds the commit
		case receives && !errors.Is(r.Err, ports.ErrRefused):
			postponed = min(postponed, slices.Index(group, t))
		}
	}
	if len(withdrawals) > 0 {
		_, _ = l.lateWriter.Try(ctx, withdrawals...) // the next request of each message detects a halt
	}
	return postponed
}

// insist offers the request of the task until it has a result. A stop of the workflow ends that for a request that begins more work.
func (t *task) insist() flow.Event {
	l := t.loop
	switch t.request.(type) {
	case flow.Receive:
		return t.offerUntilHalted(l.ctx, l.writer)
	case flow.ReceiveAtStop:
		ctx, cancel := context.WithTimeout(l.term.Gate.Context(), l.term.Grace/4) // the stop waits for it
		defer cancel()
		return t.offerUntilHalted(ctx, l.term.lastWriter())
	case flow.RecordProducing:
		if t.operator.dropping() != nil {
			return t.interruption()
		} else if l.term.Unmirrored {
			return flow.Event{}
		}
		e := t.offerUntilHalted(l.ctx, l.writer)
		if e.Result == flow.Refused {
			return halted(flow.Halt(e.Err))
		}
		return e
	case flow.Finish:
		l.prepareEndOfPart(t.id)
	case flow.Drop:
		l.abandon(t)
	}
	t.deferred = nil
	return l.despiteStop(func(ctx context.Context) flow.Event { return t.offerUntilHalted(ctx, l.lateWriter) })
}

func (t *task) offerUntilHalted(ctx context.Context, writer Writer) flow.Event {
	switch t.request.(type) {
	case flow.Receive, flow.Finish:
		if t.loop.countOnly() {
			writer.halted = func() error { return nil }
		}
	}
	var results []ports.CommitResult
	ops := t.changes()
	last := &ops[len(ops)-1]
	r, err := writer.repeat(ctx, last, func() ports.CommitResult {
		results = t.loop.offer(ctx, false, t)[0]
		return ports.JoinResults(results)
	})
	switch {
	case err != nil:
		return flow.Event{Result: flow.Halted, Err: err, Attempted: t.offered}
	case r.Err == nil, last.Kind == cluster.OpDone, last.Kind == cluster.OpReleased: // an earlier attempt may have lost only its answer
		return t.committed(results)
	}
	return flow.Event{Result: flow.Refused, Err: writer.refused(last, r.Err)}
}

// produceWithNote performs a first produce to a producer with Ledger.NotesFirst. All that has to be committed before joins that note.
func (t *task) produceWithNote() {
	if _, records := t.request.(flow.RecordProducing); records {
		t.deferred = t.changes()
		t.step(flow.Event{})
	}
	if _, t.owesCommit = t.request.(flow.Produce); !t.owesCommit { // all its parts were split off before
		return
	}
	e := t.perform(t.request)
	if t.owesCommit && len(t.deferred) > 0 { // nothing was written, but the core takes the produce as recorded
		t.loop.despiteStop(func(ctx context.Context) flow.Event { return t.offerUntilHalted(ctx, t.loop.lateWriter) })
	}
	t.owesCommit = false
	t.step(e)
}

// commitWithNote sets that note.
func (t *task) commitWithNote(key, text string) error {
	l := t.loop
	owed := t.deferred
	t.deferred = l.term.notes.change(owed, t.id, key, text)
	if t.worker.commit(t); t.owesCommit {
		if e := t.offerUntilHalted(l.ctx, l.writer); e.Err != nil {
			t.deferred = owed
			return e.Err
		}
	}
	l.term.notes.put(t.id, key, text)
	return nil
}

// despiteStop commits what has happened to a message. If a stop of the workflow cut that off, the mirror could have an entry that this node
// does not know of, or continue with a message that has ended.
func (l *Loop) despiteStop(commit func(context.Context) flow.Event) flow.Event {
	ctx, cancel := l.lingering()
	defer cancel()
	e := commit(ctx)
	if e.Result == flow.Halted && ctx == l.committing && ctx.Err() != nil && l.term.Work.Err() == nil { // only its answer may be missing
		return l.despiteStop(commit)
	} else if e.Result == flow.Halted {
		e.Err = cmp.Or(l.halted(), e.Err)
	}
	return e
}

// sendDeferred sends the deferred changes of tasks. If that is halted, so is their next request.
func (l *Loop) sendDeferred(tasks ...*task) {
	if ops := takeDeferred(tasks); len(ops) > 0 {
		_ = l.lateWriter.Send(l.term.Work, ops...)
	}
}

func takeDeferred(tasks []*task) (ops []cluster.Op) {
	for _, t := range tasks {
		ops, t.deferred = append(ops, t.deferred...), nil
	}
	return ops
}

package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
)

// This file has what a task does at the store and the table when its message ends.

// store performs flow.Store.
func (t *task) store(r *flow.Store) flow.Event {
	l, c, f := t.loop, &t.content, r.Failed
	if err := l.halted(); err != nil {
		return halted(err)
	}
	f.Channel, f.Workflow, f.Term = l.Workflow.Channel, l.Workflow.Config.ID, l.term.name
	f.Received, f.Failed = t.progress.received(), time.Now()
	from := c.original
	if from.none() || r.AfterServices {
		from, f.Step = c.saved, c.step
		f.Replace = r.AfterServices && t.isAheadOfStore()
	}
	var err error
	if f.Payload, err = c.encode(from); err != nil || f.Payload == nil {
		return failed(fmt.Errorf("the failed-message store cannot have it: %w", cmp.Or(err, errors.New("it is not known any more what it was"))))
	}
	f.Payload = c.withPast(f.Payload)
	l.term.BeforeStore(t.id)
	if err = l.term.StoreFailed(l.ctx, f); f.Replace {
		t.retry.StoreBehind = err != nil
	}
	if err != nil {
		if why := l.halted(); why != nil {
			return halted(why)
		}
		return failed(fmt.Errorf("the failed-message store could not take it: %w", err))
	}
	return flow.Event{}
}

// isAheadOfStore reports whether the store has an earlier state of a retried message than the last snapshot.
func (t *task) isAheadOfStore() bool {
	return t.retry != nil && (t.retry.StoreBehind || t.record.Step != t.content.step)
}

// removeStored performs flow.RemoveStored. If it fails, the message is removed in this node's next term: the mirror knows that it is done.
func (t *task) removeStored() {
	l := t.loop
	if err := l.term.Store.Remove(context.WithoutCancel(l.ctx), t.id); err != nil {
		l.Workflow.Stats.Failure(err)
		l.Workflow.Log.Error("a message that is done could not be removed from the failed-message store; do not try it again",
			"message-id", t.id, "error", err)
	}
}

// rest performs flow.Rest.
func (t *task) rest(e *flow.Rest) {
	l, c := t.loop, &t.content
	w := inflight.Waiting{Record: e.Record, Status: e.Status, StoreOnly: e.StoreOnly}
	if w.WorkflowID, w.Received = l.Workflow.Config.ID, t.progress.received(); t.record != nil {
		w.Arrival = t.record.Arrival
	}
	from := c.saved
	if from.none() { // it has passed all services, and the producer changes nothing
		from.batches = c.batches
	}
	if e.Status == flow.InStore {
		if w.Changed = time.Now(); t.retry == nil || !t.retry.StoreBehind {
			l.term.Table.Put(w)
			return
		}
		w.Unstored = w.Changed
	}
	var err error
	if w.Payload, err = c.encode(from); err != nil {
		l.Workflow.Log.Error("a message cannot be encoded, and starts from the beginning if it is delivered again", "message-id", t.id, "error", err)
	}
	l.term.Table.Put(w)
}

// recordDoubt performs flow.RecordDoubt. It changes only an entry that is held as failed: any other has to continue as it would
// have. A mirror that refuses the change does not prevent the retry.
func (t *task) recordDoubt() flow.Event {
	l, was := t.loop, &t.retry.Was
	if was.Doubt(); was.StoreOnly || was.Interrupted || !was.HasFailed() {
		return flow.Event{}
	}
	ctx, cancel := outlasting(l.ctx, l.term.Grace/4) // the next retry does not repeat this write
	defer cancel()
	if _, err := l.term.Writer(l.Workflow.Log).tryHold(ctx, t.id, was.Reason); err != nil {
		return halted(cmp.Or(l.halted(), err))
	}
	return flow.Event{}
}

// putBack performs flow.PutBack. A held message keeps the progress that the mirror has, so that its next release repeats no service.
func (t *task) putBack(e flow.PutBack) {
	was := t.retry.Was
	was.Interrupted = true
	was.PossibleDuplicate, was.Parts = was.PossibleDuplicate || e.Duplicate, e.Parts
	if step := t.content.step; was.Status == flow.OnHold && step != "" && step != was.Step {
		was.Step = step
		t.rest(&flow.Rest{Record: was.Record, Status: flow.OnHold})
		return
	}
	if e.AfterServices && t.isAheadOfStore() {
		if err := t.storeProgress(); err != nil {
			t.loop.Workflow.Log.Error("the failed-message store could not record that a retry has sent parts; "+
				"retry the message before this node stops, or they may get other keys", "message-id", t.id, "error", err)
			if payload, err := t.content.encode(t.content.saved); err == nil {
				was.Payload, was.Step, was.Unstored = payload, t.content.step, time.Now()
			}
		} else if t.retry.Order.Stored {
			was.Payload, was.Unstored = nil, time.Time{}
		}
	}
	t.loop.term.Table.Put(was)
}

// storeProgress replaces a stored message by its last snapshot, although its workflow stops. If the gate has shut, it does nothing: the next
// master continues from the mirror.
func (t *task) storeProgress() error {
	term, c := t.loop.term, &t.content
	if open := term.Gate.Check() == nil; !open {
		return nil
	}
	if term.Store == nil {
		return errors.New("this node has no store")
	}
	ctx, cancel := context.WithTimeout(term.Gate.Context(), term.Grace/4) // the stop waits for it
	defer cancel()
	f, err := term.Store.Get(ctx, t.id)
	if err != nil {
		return err
	}
	if f.Payload, err = c.encode(c.saved); err != nil {
		return err
	}
	f.Step, f.PossibleDuplicate, f.Replace = c.step, true, true
	return term.StoreFailed(ctx, f)
}

// reportDrop performs flow.ReportDrop. A message that another node has finished is a duplicate only if this node has produced it too.
func (t *task) reportDrop(e flow.ReportDrop) {
	order, w := t.dropping(), t.loop.Workflow
	order.Result = &inflight.Dropped{Workflow: w.Config.ID, PossibleDuplicate: e.SentHere || e.MaybeSent && order.FinishedBy == ""}
	order.Log(w.Log, t.id, order.Result.PossibleDuplicate, "step", t.content.step)
}

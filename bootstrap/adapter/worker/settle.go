package worker

import (
	"context"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// This file has what a task does at the store and the table when its message ends.

// store performs flow.Store.
func (t *task) store(r *flow.Store) flow.Event {
	l, f := t.loop, r.Failed
	if err := l.halted(); err != nil {
		return halted(err)
	}
	point, err := t.message.RetryPoint(r, l.term.Table.Splits(t.id))
	if err != nil {
		return failed(fmt.Errorf("the failed-message store cannot have it: %w", err))
	}
	f.Step, f.Payload = point.Step, point.Payload
	f.Channel, f.Workflow, f.Term = l.Workflow.Channel, l.Workflow.Config.ID, l.term.name
	f.Received, f.Failed = t.progress.received(), time.Now()
	if t.record != nil {
		f.Edited = t.record.Failed().Edited
	}
	if _, err := l.term.StoreFailed(l.ctx, f); err != nil {
		t.unstored = &f
		if why := l.halted(); why != nil {
			return halted(why)
		}
		return failed(fmt.Errorf("the failed-message store could not take it: %w", err))
	}
	t.unstored = nil
	if !point.Entry.IsEmpty() { // the commit of the hold covers it
		t.deferred = append(t.deferred, ports.Stepped(t.id, point.Entry.Step, point.Entry.Encoded()))
	}
	return flow.Event{}
}

// removeStored performs flow.RemoveStored. If it fails, the message is removed in this node's next term: the mirror knows that it is done.
func (t *task) removeStored() {
	l := t.loop
	if l.term.Store == nil {
		return
	}
	if err := l.term.Store.Remove(context.WithoutCancel(l.ctx), t.id); err != nil {
		l.Workflow.Stats.Failure(err)
		l.Workflow.Log.Error("a message that is done could not be removed from the failed-message store; do not try it again",
			"message-id", t.id, "error", err)
	}
}

// rest performs flow.Rest.
func (t *task) rest(e *flow.Rest) {
	l := t.loop
	w := inflight.Waiting{Record: e.Record, Status: e.Status, StoreOnly: e.StoreOnly}
	if w.WorkflowID, w.Received = l.Workflow.Config.ID, t.progress.received(); t.record != nil {
		w.Arrival = t.record.Arrival
	}
	if e.Status == flow.InStore {
		w.Changed = time.Now()
		if t.unstored != nil {
			w.Payload, w.Step = t.unstored.Payload, t.unstored.Step
		} else if t.retry != nil && !w.HasFailed() { // the retry has ended in a hold
			w.Payload, w.Step = t.retry.Was.Payload, t.retry.Was.Step
		}
		l.term.Table.Put(w)
		return
	}
	var err error
	if w.Payload, err = t.payload.Encode(); err != nil {
		l.Workflow.Log.Error("a message cannot be encoded, and starts from the beginning if it is delivered again", "message-id", t.id, "error", err)
	}
	l.term.Table.Put(w)
}

// recordDoubt performs flow.RecordDoubt. It changes only an entry that is held as failed: any other has to continue as it would
// have. A mirror that refuses the change does not prevent the retry.
func (t *task) recordDoubt(ctx context.Context) error {
	l, was := t.loop, &t.retry.Was
	if was.Merge(ports.Writes{Whole: ports.Expirable, Unanswered: true}); l.term.Unmirrored && t.retry.Order.Stored { // only the store outlives this process
		f, err := l.term.Store.Get(ctx, t.id)
		if err == nil {
			f.Term = l.term.name
			record.RaiseStored(&f, ports.Expirable)
			_, err = l.term.StoreFailed(ctx, f)
		}
		if err != nil {
			t.log(&flow.Note{Kind: flow.NoteNotUpdated, Err: err})
		}
	}
	if was.StoreOnly || was.Interrupted || !was.HasFailed() {
		return nil
	}
	_, err := l.lateWriter.Try(ctx, ports.Held(t.id, was.Reason))
	return err
}

// putBack performs flow.PutBack. A held message keeps the progress that the mirror has, so that its next release repeats no service.
func (t *task) putBack(e flow.PutBack) {
	was := t.retry.Was
	was.Interrupted, was.Parts = true, e.Parts
	was.Merge(e.Writes)
	if step := t.payload.Saved().Step; was.Status == flow.OnHold && step != "" && step != was.Step {
		was.Step = step
		t.rest(&flow.Rest{Record: was.Record, Status: flow.OnHold})
		return
	}
	if e.AfterServices && t.record.Step != t.payload.Saved().Step {
		if err := t.storeProgress(&was); err != nil {
			t.loop.Workflow.Log.Error("the failed-message store could not record that a retry has sent parts; "+
				"retry the message before this node stops, or they may get other keys", "message-id", t.id, "error", err)
		}
	}
	t.loop.term.Table.Put(was)
}

// storeProgress counts an interrupted retry as an attempt, and stores its last snapshot although the workflow stops. If the gate has shut,
// the next master continues from the mirror.
func (t *task) storeProgress(w *inflight.Waiting) (err error) {
	term := t.loop.term
	w.Step, w.Reason = t.payload.Saved().Step, t.record.Reason
	record.CountAttempt(&w.Entry.Entry)
	w.Merge(ports.Writes{Whole: ports.MaybeSent})
	if w.Payload, err = t.payload.Encode(); err == nil && term.Store != nil && term.Gate.Check() == nil {
		ctx, cancel := context.WithTimeout(term.Gate.Context(), term.Grace/4) // the stop waits for it
		defer cancel()
		_, err = term.StoreWaiting(ctx, w, t.loop.Workflow.Channel)
	}
	return err
}

// reportDrop performs flow.ReportDrop. A message that another node has finished is a duplicate only if this node has produced it too.
func (t *task) reportDrop() {
	order, w, writes := t.dropping(), t.loop.Workflow, t.message.Writes()
	order.Result = &inflight.Dropped{Workflow: w.Config.ID, PossibleDuplicate: writes.Here || writes.Whole == ports.MaybeSent && order.FinishedBy == ""}
	order.Log(w.Log, t.id, order.Result.PossibleDuplicate, "step", t.payload.Saved().Step)
}

package adapter

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// takeoverWrites is how many messages a takeover holds or drops at once. Their changes share the round trips to the standbys, which no
// workflow starts before.
const takeoverWrites = 256

// takeOver decides what becomes of each message in flight, before anything new can come in. onTrial has the reason for holding each
// message that the last master left on trial.
func (r *run) takeOver(ctx context.Context, records []flow.Record, onTrial map[string]string) error {
	records, err := r.releaseHalfInserted(ctx, records, onTrial)
	if err != nil {
		return err
	}
	for i := range records {
		r.applyCorrection(&records[i])
	}
	byID := indexLater(records)
	failed, records := r.separateFailed(records)
	if records, err = r.repairParts(ctx, records, byID); err != nil {
		return err
	}
	for i := range records {
		r.Table.Inherit(&records[i], byID)
	}
	switch {
	case r.Store == nil:
	case r.Unmirrored: // only the store can recognize a stored message that its source delivers again, so it is read first
		r.afterStart(r.takeOverStored(byID()))
	default:
		r.afterStart(func() { r.takeOverStored(byID())() })
	}
	for _, record := range failed {
		r.Table.Inherit(record, byID)
		r.Table.Put(inflight.Waiting{Record: *record, Status: flow.InStore})
	}
	r.afterStart(func() { r.storeAllAdopted(failed) })
	if err := r.holdOnTrial(ctx, records, onTrial); err != nil {
		return err
	}
	r.suspectAll(records)
	slices.SortStableFunc(records, func(a, b flow.Record) int { return flow.ByArrival(&a, &b) })
	var writing errgroup.Group
	writing.SetLimit(takeoverWrites)
	for _, record := range records {
		if d := r.decide(record); d.verdict.Commits() {
			writing.Go(func() error { return r.enact(ctx, d) })
		} else if err := r.enact(ctx, d); err != nil { // replays keep their order
			return cmp.Or(writing.Wait(), err)
		}
	}
	return writing.Wait()
}

// releaseHalfInserted returns the records without the failed messages whose entries are incomplete, and releases those.
func (r *run) releaseHalfInserted(ctx context.Context, records []flow.Record, onTrial map[string]string) (whole []flow.Record, err error) {
	if len(onTrial) == 0 {
		return records, nil
	}
	for _, record := range records {
		if !flow.IsHalfInserted(&record.Entry, onTrial[record.MessageID]) {
			whole = append(whole, record)
		} else if err := r.writer().Release(ctx, record.MessageID); err != nil {
			return nil, err
		}
	}
	return whole, nil
}

// indexLater returns a function that indexes records by their ids when it is first called. Most takeovers need that only after the
// workflows have started. The records must not be changed.
func indexLater(records []flow.Record) func() map[string]*ports.Entry {
	return sync.OnceValue(func() map[string]*ports.Entry {
		byID := make(map[string]*ports.Entry, len(records))
		for i := range records {
			byID[records[i].MessageID] = &records[i].Entry
		}
		return byID
	})
}

// separateFailed returns the records that remain failed messages, and copies of the others. There can be 100,000 of the first kind, so
// they are neither copied nor sorted while the workflows wait.
func (r *run) separateFailed(records []flow.Record) (failed []*flow.Record, others []flow.Record) {
	for i := range records {
		record := &records[i]
		if record.State == cluster.EntryHeld && r.staysFailed(record) {
			failed = append(failed, record)
		} else {
			others = append(others, *record)
		}
	}
	return failed, others
}

func (r *run) staysFailed(record *flow.Record) bool {
	verdict, _ := flow.TakeOver(record, nil, r.adapter.unit(record.WorkflowID) != nil)
	return verdict == flow.KeepFailed
}

// repairParts returns the records without the parts whose entries are incomplete, and releases those.
func (r *run) repairParts(ctx context.Context, records []flow.Record, byID func() map[string]*ports.Entry) (whole []flow.Record, err error) {
	for _, record := range records {
		id, isPart := flow.ParsePartID(record.MessageID)
		if !isPart || byID()[id.Parent] == nil || flow.RepairPart(&record, id, byID()[id.Parent]) {
			whole = append(whole, record)
			continue
		}
		delete(byID(), record.MessageID)
		if err := r.writer().Release(ctx, record.MessageID); err != nil {
			return nil, err
		}
	}
	return whole, nil
}

// decision is the verdict on one message of an earlier term. unit is nil if the adapter file lacks its workflow.
type decision struct {
	record  flow.Record
	unit    *unit
	verdict flow.Verdict
	reason  string
}

// decide asks the core about a message, and counts its parts. Those of a failed message count when it is tried again.
func (r *run) decide(record flow.Record) decision {
	d := decision{record: record, unit: r.adapter.unit(record.WorkflowID)}
	var policy *flow.Policy
	if l := r.loops.get(record.WorkflowID); l != nil {
		policy = &l.Workflow.Policy
	}
	d.verdict, d.reason = flow.TakeOver(&record, policy, d.unit != nil)
	if d.unit != nil && record.Parts == 0 && d.verdict != flow.KeepFailed && d.verdict != flow.Conclude {
		d.record.Parts = r.Codec.Parts(record.Payload)
		d.unit.stats.Count(flow.PartReceived, d.record.Parts)
	}
	return d
}

// waitsAs is the status of a message after each verdict that does not end it. A replay waits for the launch of its loop.
var waitsAs = map[flow.Verdict]flow.Status{
	flow.Replay: flow.Leftover, flow.AwaitSource: flow.Awaited, flow.AwaitStart: flow.Undecided, flow.KeepFailed: flow.InStore,
	flow.KeepHeld: flow.OnHold, flow.PutOnHold: flow.OnHold,
}

// enact carries out a decision. The caller has the message's claim, or no worker runs yet.
func (r *run) enact(ctx context.Context, d decision) error {
	record, id := d.record, d.record.MessageID
	log := r.Log.With("workflow", record.WorkflowID)
	switch d.verdict {
	case flow.Conclude:
		log.Warn("a message in flight is done: another node had finished it independently", "message-id", id, "step", record.Step,
			"possible-duplicate", record.PossibleDuplicate)
		_, err := r.Writer(log).Done(ctx, id)
		return err
	case flow.Discard:
		log.Warn("a message in flight is dropped, as on-takeover says", "message-id", id, "step", record.Step)
		d.unit.stats.Count(flow.PartDropped, record.Parts)
		_, err := r.Writer(log).Done(ctx, id)
		if r.ForgetSplits(id); err == nil {
			r.recordEnd(&record, ports.OutcomeDropped, "on-takeover: drop")
		}
		return err
	case flow.PutOnHold:
		if d.unit == nil {
			log.Error("a message is held for an operator", "message-id", id, "reason", d.reason)
		} else {
			log.Warn("a message in flight is held for an operator", "message-id", id, "reason", d.reason)
		}
		if err := r.Writer(log).Hold(ctx, id, d.reason); err != nil {
			return err
		}
		record.Reason = d.reason
		r.recordEnd(&record, ports.OutcomeHeld, d.reason)
	}
	r.Table.Put(inflight.Waiting{Record: record, Status: waitsAs[d.verdict]})
	if d.verdict == flow.KeepFailed {
		r.afterStart(func() { r.storeAdopted(&record) })
	}
	return nil
}

// decideUndecided decides about the messages that were in flight while a workflow was stopped, before its loop is launched.
func (r *run) decideUndecided(u *unit) {
	for _, id := range r.Table.Pending(u.cfg.ID, flow.Undecided) {
		r.withWaiting(id, flow.Undecided, func(w inflight.Waiting) {
			if err := r.enact(r.Work, r.decide(w.Record)); err != nil {
				u.workflow.Log.Info("a message is left as it is", "message-id", id, "reason", err)
			}
		})
	}
}

// withWaiting claims a message and, if it still has this status, ends its wait and calls do.
func (r *run) withWaiting(id string, status flow.Status, do func(inflight.Waiting)) {
	claim := r.Table.Claim(r.Receiving, id)
	if claim == nil {
		return
	}
	defer claim.Release()
	if w, found := claim.Take(status); found {
		do(w)
	}
}

// holdOnTrial holds the messages that were on trial when the last term ended, and updates records accordingly.
func (r *run) holdOnTrial(ctx context.Context, records []flow.Record, onTrial map[string]string) error {
	for i := range records {
		e := &records[i].Entry.Entry
		reason, found := onTrial[e.MessageID]
		if !found || e.State == cluster.EntryHeld || e.FinishedElsewhere {
			continue
		}
		r.Log.Error("a message is held for an operator", "workflow", e.WorkflowID, "message-id", e.MessageID, "reason", reason)
		if err := r.writer().Hold(ctx, e.MessageID, reason); err != nil {
			return err
		}
		e.PossibleDuplicate = flow.MayBeSent(e)
		e.State, e.Reason = cluster.EntryHeld, reason
		r.recordEnd(&records[i], ports.OutcomeHeld, reason)
	}
	for id := range onTrial {
		r.EndTrial(ctx, id)
	}
	return nil
}

// suspectAll makes all messages in flight suspects if one of them is. The last master had them all, and otherwise the real poison could
// crash this node while an innocent message is on trial.
func (r *run) suspectAll(records []flow.Record) {
	suspected := slices.ContainsFunc(records, func(record flow.Record) bool {
		l := r.loops.get(record.WorkflowID)
		return l != nil && record.State != cluster.EntryHeld && l.Workflow.Policy.IsSuspect(&record)
	})
	for i := range records {
		records[i].Suspect = suspected && records[i].State != cluster.EntryHeld
	}
}

// holdLeftovers keeps, for an operator, the messages that a removed workflow has left unfinished.
func (r *run) holdLeftovers(ctx context.Context, workflow string) {
	if err := r.unmark(ctx, workflow); err != nil {
		r.Log.Warn("a mark of a removed workflow stays in the mirror", "workflow", workflow, "error", err)
	}
	for _, status := range []flow.Status{flow.Leftover, flow.Undecided, flow.Awaited} {
		for _, id := range r.Table.Pending(workflow, status) {
			r.withWaiting(id, status, func(w inflight.Waiting) {
				w.Status, w.Reason = flow.OnHold, fmt.Sprintf("the workflow %q was removed", workflow)
				r.Table.Put(w)
				r.recordEnd(&w.Record, ports.OutcomeHeld, w.Reason)
				r.Log.Warn("a message is held for an operator", "message-id", id, "reason", w.Reason, "error", r.writer().Hold(ctx, id, w.Reason))
			})
		}
	}
}

package adapter

import (
	"context"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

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
	if l := r.loopOf(record.WorkflowID); l != nil {
		policy = &l.Workflow.Policy
	}
	record.Route, record.Adoption = r.RouteOf(record.Payload), r.AdoptionOf(&record)
	d.verdict, d.reason = flow.TakeOver(&record, policy, d.unit != nil)
	if record.Adoption == flow.Adopted && d.verdict == flow.Replay && !record.Ticket.IsZero() { // from now on it has its place among the others
		r.ConfirmAdopted(record.MessageID)
	}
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
		r.abandon(ctx, record.WorkflowID, id, record.Payload)
		_, err := r.Writer(log).Drop(ctx, id)
		if r.ForgetSplits(id); err == nil {
			r.Table.EndWaiting(record.WorkflowID, id, ports.OutcomeDropped)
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

// holdLeftovers keeps, for an operator, the messages that a removed workflow has left unfinished.
func (r *run) holdLeftovers(ctx context.Context, workflow string) {
	if err := r.stopMemos.remove(ctx, workflow); err != nil {
		r.Log.Warn("a memo of a removed workflow stays in the mirror", "workflow", workflow, "error", err)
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

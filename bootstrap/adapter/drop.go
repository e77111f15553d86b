package adapter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// DropOrder is what an operator wants of Drop.
type DropOrder = inflight.DropOrder

// Dropped is the result of Drop.
type Dropped = inflight.Dropped

// Drop discards a message in flight permanently: it counts as done for the mirror and its source. If a worker has it, Drop fails with
// ErrBusy, unless force is set: then the worker is interrupted and drops it, and ctx limits the wait. The error is ErrNoSuchInFlight if
// there is no such message, or it finished first.
func (a *Adapter) Drop(ctx context.Context, id string, with DropOrder) (Dropped, error) {
	return a.DropSupervised(ctx, id, with, Supervision{})
}

// DropSupervised is Drop with a Supervision.
func (a *Adapter) DropSupervised(ctx context.Context, id string, with DropOrder, s Supervision) (Dropped, error) {
	r := a.current.Load()
	if r == nil {
		return Dropped{}, ErrNotRunning
	}
	if err := s.check(id); err != nil {
		return Dropped{}, err
	}
	if cluster.IsMember(id) {
		return Dropped{}, r.dropMember(ctx, id, with)
	}
	for {
		claim, released := r.Table.TryClaim(id)
		if claim != nil {
			defer claim.Release()
			if err := s.check(id); err != nil {
				return Dropped{}, err
			}
			return r.dropUnclaimed(claim, id, with) //nolint:contextcheck // what has begun goes on when the caller has gone
		}
		order, at := r.Table.OrderDrop(id, &inflight.Drop{DropOrder: with})
		if order == nil {
			if at != "" {
				at = ", at step " + at
			}
			return Dropped{}, fmt.Errorf("message %s %w%s: it was not dropped; with --force it would be", id, ErrBusy, at)
		}
		select {
		case <-released:
		case <-ctx.Done():
			s.continues(id, released, func() (Outcome, error) { return r.lateDrop(id, order) })
			return Dropped{Pending: true}, nil
		}
		if order.Result != nil {
			return *order.Result, nil
		}
		if err := r.Halted(); err != nil {
			return Dropped{}, dropInDoubt(id, err)
		}
		// The claim was released without a drop. Perhaps the message waits now.
		if err := s.check(id); err != nil {
			return Dropped{}, err
		}
	}
}

func dropInDoubt(id string, halted error) error {
	return inDoubt{fmt.Errorf("message %s: this node stopped to lead before its drop was committed, so the next master may have it: %w", id, halted)}
}

// lateDrop returns the end of a drop that was pending.
func (r *run) lateDrop(id string, order *inflight.Drop) (Outcome, error) {
	if order.Result != nil {
		return DropOutcome(*order.Result), nil
	}
	if err := r.Halted(); err != nil {
		return Outcome{}, dropInDoubt(id, err)
	}
	return Outcome{}, fmt.Errorf("message %s was not dropped: it has finished, failed or returned to its source first", id)
}

// DropOutcome returns the result of a drop as that of any other action.
func DropOutcome(dropped Dropped) Outcome {
	switch {
	case dropped.Pending:
		return Outcome{State: RetryUnderWay}
	case dropped.PossibleDuplicate:
		return Outcome{State: RetryDone, Error: "a receiver may have it"}
	}
	return Outcome{State: RetryDone}
}

// dropUnclaimed drops a message that no worker has.
func (r *run) dropUnclaimed(claim *inflight.Claim, id string, with DropOrder) (Dropped, error) {
	w, found := claim.Take(flow.Awaited, flow.OnHold, flow.InStore, flow.Leftover, flow.Undecided)
	if !found && !with.Mirrored {
		return Dropped{}, fmt.Errorf("%w: %q", ErrNoSuchInFlight, id)
	}
	absent, err := r.commitDrop(id, &w, with) // a change that is on its way to the mirror cannot be taken back
	switch {
	case err != nil:
		if found {
			r.Table.Put(w)
		}
		return Dropped{}, dropInDoubt(id, err)
	case absent && !found:
		return Dropped{}, fmt.Errorf("%w: %q; it has just come to its end, or gone back to its source", ErrNoSuchInFlight, id)
	}
	out := Dropped{Workflow: w.WorkflowID, PossibleDuplicate: w.Writes().MayHaveArrived()}
	if with.FinishedBy != "" {
		// Only a produce of this node makes a duplicate. For a stored message it is not known which node tried that.
		out.PossibleDuplicate = w.Writes().Here || w.Status == flow.InStore && w.PossibleDuplicate
	}
	if with.FinishedBy == "" && found {
		r.recordDrop(w, with.Why)
	} else {
		r.Table.EndWaiting(w.WorkflowID, id, "")
	}
	with.Log(r.Log, id, out.PossibleDuplicate, "workflow", w.WorkflowID, "step", w.Step, "reason", w.Reason)
	ctx, cancel := worker.Extended(r.Work, r.Grace)
	defer cancel()
	if err := r.forgetDropped(ctx, id, w); err != nil { // it is dropped all the same: the mirror knows that it is done
		r.Log.Warn("a message was dropped, but its source or store could not be updated", "message-id", id, "error", err)
	}
	return out, nil
}

// errRequestDropped is the result for the repeats of a dropped request. It is a refusal, so that the sender stops repeating.
var errRequestDropped = &component.ExplainedError{
	Err: component.Content(errors.New("dropped")), Reason: "an operator has dropped it, and parts of it may have been delivered",
}

// commitDrop records a drop in the mirror. A request that is held for its repeat has no result yet, which that repeat would take for a success.
func (r *run) commitDrop(id string, w *inflight.Waiting, with DropOrder) (absent bool, err error) {
	if with.FinishedBy == "" {
		r.abandon(r.Work, w.WorkflowID, id, w.Payload)
	}
	if w.AwaitsRepeat() && with.FinishedBy == "" {
		held := record.Receipt(w.Receipt)
		refused := record.NewReceipt(cmp.Or(held.Digest(), ports.AnyContent), errRequestDropped).WithSender(held.Sender()).WithTag(held.Tag())
		receipt := cluster.Op{Kind: cluster.OpReceived, MessageID: id, WorkflowID: w.WorkflowID, Payload: []byte{}, Receipt: string(refused)}
		result, err := r.writer().Try(r.Work, receipt, ports.Dropped(id))
		return err == nil && result.Err != nil, err
	}
	return r.writer().Drop(r.Work, id)
}

// forgetDropped removes a message that the mirror has recorded as done from the account, its source and the store.
func (r *run) forgetDropped(ctx context.Context, id string, w inflight.Waiting) (err error) {
	r.countLeft(w, flow.PartDropped)
	for _, part := range w.Diverted() {
		_, _ = r.writer().Done(ctx, part) // if this is halted, the next master gives the part to the on-error again
	}
	r.ForgetSplits(id)
	r.ForgetNotes(append(slices.Clone(w.Diverted()), id)...)
	if settle := r.Table.Unpark(id); settle != nil {
		err = settle(ctx, nil)
	}
	if w.Status == flow.InStore && r.Store != nil {
		err = errors.Join(err, r.Store.Remove(ctx, id))
	}
	return err
}

// countLeft counts the end of a waiting message. The parts of a stored message have left the account before.
func (r *run) countLeft(w inflight.Waiting, how flow.Fate) {
	if u := r.adapter.unit(w.WorkflowID); u != nil && w.Status != flow.InStore {
		u.stats.Count(how, w.Parts)
	}
}

// DropFailed discards a failed message permanently. A redelivery of it counts as done.
func (a *Adapter) DropFailed(ctx context.Context, id string) error {
	return a.DropFailedIf(ctx, id, nil)
}

// DropFailedIf is DropFailed with a Supervision.Check.
func (a *Adapter) DropFailedIf(ctx context.Context, id string, check func(id string) error) error {
	r := a.current.Load()
	if r == nil {
		return ErrNotRunning
	}
	m, err := r.reserveIf(ctx, id, check)
	if err != nil {
		return a.notFailed(id, err)
	}
	if _, err := r.commitDrop(id, &m.Waiting, DropOrder{}); err != nil { // a change that is on its way to the mirror cannot be taken back
		r.putBack(m)
		return dropInDoubt(id, err)
	}
	defer m.claim.Release()
	a.log.Warn("a message was dropped at an operator's request", "message-id", id, "workflow", m.WorkflowID, "reason", m.Reason)
	r.recordDrop(m.Waiting, "")
	return r.forgetDropped(ctx, id, m.Waiting)
}

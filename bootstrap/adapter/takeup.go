package adapter

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// TakeUp gives a running adapter messages in flight that turned up after its start: messages that only a returning node had, and that are
// now committed in the mirror. They are treated like those of Run.InFlight. For a message that this adapter has already, only the mark of a
// possible duplicate is taken over. TakeUp returns when each message has been decided about, not when it is done. An error names the
// messages that could not be resumed; the others are still resumed.
func (a *Adapter) TakeUp(ctx context.Context, entries []ports.Entry) error {
	r, err := a.lockRun(ctx)
	if err != nil {
		return err
	}
	defer a.unlock()
	marks := r.inheritMarks(entries) // their messages may be among those of this term, so none is released
	for _, mark := range marks.split {
		inheritSplitMark(r.Table, strings.TrimPrefix(mark.MessageID, ports.SplitPrefix), mark.Payload)
	}
	var faults []error
	awaiting := map[*worker.Loop]bool{}
	for _, e := range entries {
		if ports.IsMark(e.MessageID) {
			r.stopMarks.takeUp(ctx, e.MessageID)
			continue
		}
		if err := r.takeUp(ctx, e, marks.onTrial[e.MessageID]); err != nil {
			faults = append(faults, fmt.Errorf("resume message %s: %w", e.MessageID, err))
			if ctx.Err() != nil || r.Halted() != nil {
				break // the others would fail alike
			}
		}
		if l := r.loops.get(e.WorkflowID); l != nil && r.Table.Get(e.MessageID).Status == flow.Awaited {
			awaiting[l] = true
		}
	}
	for id := range marks.onTrial { // a trial on a node that led alone does not count here
		r.EndTrial(ctx, id)
	}
	for l := range awaiting {
		l.AwaitSource()
	}
	return errors.Join(faults...)
}

func inheritSplitMark(table *inflight.Table, id string, mark []byte) {
	table.AddPart(id, flow.ParseFailedStep(string(mark)))
	table.AddSplitMark(id)
}

// takeUp decides about one message. trialMark is the text of its trial mark, if it has one.
func (r *run) takeUp(ctx context.Context, e ports.Entry, trialMark string) error {
	r.Table.AddPart(e.MessageID, flow.FailedStepOf(&e, nil))
	if part, is := flow.ParsePartID(e.MessageID); is && r.Table.HasWorker(part.Parent) {
		r.Table.MarkSent(part.Parent) // its worker does not know that it has to leave the part out
	}
	if e.PossibleDuplicate && r.Table.MarkSent(e.MessageID) {
		return nil
	}
	claim, _ := r.Table.TryClaim(e.MessageID)
	if claim == nil {
		return nil // it is under way
	}
	if flow.IsHalfInserted(&e, trialMark) {
		defer claim.Release()
		if known := r.Table.Get(e.MessageID); known.Status != flow.NotWaiting && !known.StoreOnly {
			return nil // the mirror has kept the entry of this term
		}
		return r.writer().Release(ctx, e.MessageID)
	}
	if r.doneSince(ctx, e) {
		claim.Release()
		return nil
	}
	record := flow.Record{Entry: e}
	r.corrections.apply(&record)
	if known, found := claim.Take(flow.Awaited, flow.OnHold, flow.InStore, flow.Leftover, flow.Undecided); found {
		record.Parts = known.Parts
		record.Merge(&known.Record)
	}
	d := r.decide(record)
	if d.verdict == flow.Replay {
		r.loops.get(e.WorkflowID).ReplayLater(worker.Replay{Claim: claim, Record: d.record})
		return nil
	}
	defer claim.Release()
	return r.enact(ctx, d)
}

// doneSince reports whether a message has been finished since the mirror took it: its source may have delivered it again.
func (r *run) doneSince(ctx context.Context, e ports.Entry) bool {
	if e.State == cluster.EntryHeld {
		return false
	}
	done, err := r.Mirror.Receive(ctx, e) // changes nothing for an id that is in flight
	return done && err == nil
}

// Package route has the producers switch and fallback, which choose among other producers.
//
// Invariant: before a branch gets a part that another attempt might send elsewhere, the choice is committed to the notes of the message
// (choices.go). Which branches have accepted a part is in the ports.Writes of the message.
package route

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// router is what switch and fallback have in common.
type router struct {
	// Members has the producer of each branch of step.
	bridge.Members
	step *steptree.Step
}

// progress is the state of one part. It lasts as long as the message stays with its worker.
type progress struct {
	// chosen are the indexes of the branches that the part is bound to.
	chosen []int
	bridge.Row
	// begun is set when the notes have been read, and noted if they had the choice of an earlier attempt.
	begun, noted bool
	// notedByKey is set if that choice holds for any content.
	notedByKey bool
}

// isExposed reports whether this router may have delivered the part.
func (p *progress) isExposed() bool { return p.noted || p.Furthest() > ports.NotSent }

// isRefused reports whether a chosen branch of a failed part certainly lacks it.
func (p *progress) isRefused() bool {
	return !p.notedByKey && slices.ContainsFunc(p.chosen, func(branch int) bool { return p.State(branch) == ports.NotSent })
}

// attempt is one call of Produce. Parts are identified by their indexes in batch.
type attempt struct {
	*router
	batch    *message.Batch
	progress []*progress
	choices  *choices
	failed   map[int]error
	// unanswered is the ErrNobodyWaits of a branch. The engine would end the message at once, so it is held back until all parts are done.
	unanswered error
}

func (r *router) begin(ctx context.Context, batch ports.Batch) (*attempt, error) {
	all, err := message.Records(r, batch, func() *progress { return &progress{} })
	if err != nil {
		return nil, err
	}
	own, _ := message.Own(batch) // Records has checked the batch
	a := &attempt{router: r, batch: own, progress: all, choices: loadChoices(ports.CallOf(ctx).Notes, r.step, own), failed: map[int]error{}}
	for i, p := range all {
		if !p.begun {
			chosen, changed := a.choices.get(i)
			*p = progress{Row: r.Row(ctx, batch, i), chosen: chosen, begun: true, noted: changed || len(chosen) > 0, notedByKey: a.choices.hasKey(i)}
			if changed || a.isMarked(i) {
				p.RecordUnattributed()
			}
		} else if p.Furthest() == ports.NotSent && a.isMarked(i) { // it was marked while it waited in a group
			p.RecordUnattributed()
		}
	}
	return a, nil
}

func (a *attempt) isMarked(part int) bool {
	return message.MetaText(a.batch.View()[part], ports.MetaPossibleDuplicate) == "true"
}

// batchFor returns copies of some parts for a branch, with their duplicate marks.
func (a *attempt) batchFor(branch int, parts []int) *message.Batch {
	batch := a.batch.Select(a.router, parts)
	for at, m := range batch.MessagesFor(message.WritesNowhere) {
		if a.progress[parts[at]].Marks(branch) {
			m.MetaSetMut(ports.MetaPossibleDuplicate, "true")
		} else if a.isMarked(parts[at]) { // because of another branch
			m.MetaDelete(ports.MetaPossibleDuplicate)
		}
	}
	return batch
}

// send calls a branch. It is safe for concurrent use.
func (r *router) send(ctx context.Context, branch int, batch ports.Batch) (err error) {
	defer ports.Recover(r.step.Branches[branch].Path, &err)
	if err := cmp.Or(ctx.Err(), ports.CallOf(ctx).Leads()); err != nil {
		return err
	}
	return r.Members[branch].Produce(ctx, batch)
}

// record applies the result of send to the part that had the index at in the branch's batch, and returns the failure of that part.
func (a *attempt) record(branch, part, at int, result error) error {
	p, reason := a.progress[part], ports.FailureAt(result, at)
	if errors.Is(reason, ports.ErrNobodyWaits) {
		a.unanswered, reason = reason, nil
	}
	p.Record(branch, reason)
	return reason
}

// endsWork reports whether a failure means that this node must leave the message to another.
func endsWork(reason error) bool {
	return errors.Is(reason, component.ErrFenced) || errors.Is(reason, component.ErrNotLeading) || errors.Is(reason, component.ErrNotSent)
}

// end returns the result of the attempt. A refused part that no branch has is free to take another route when an operator retries it.
func (a *attempt) end() error {
	for i, reason := range a.failed {
		switch p := a.progress[i]; {
		case endsWork(reason):
			return reason
		case !component.IsContent(reason) && ports.StateAfter(reason) != ports.NotSent:
		case p.isExposed():
			a.failed[i] = ports.Inconclusive(reason)
			if component.IsContent(reason) && p.isRefused() { // a case with continue has it, which must not bind the corrected content to the other case
				a.choices.setByKey(i, choice{})
			}
		default:
			a.bind(i, nil)
		}
	}
	return cmp.Or(a.choices.commit(), failureOf(a.failed, len(a.progress)), a.unanswered)
}

// bind sets the branches of a part. The choice must be committed before one of them gets the part.
func (a *attempt) bind(part int, branches []int) {
	a.progress[part].chosen = branches
	a.choices.set(part, branches)
}

// failureOf returns the result of a Produce with so many parts.
func failureOf(failed map[int]error, parts int) error {
	if len(failed) == 0 || parts == 1 {
		return failed[0]
	}
	return &component.PartErrors{Failed: failed}
}

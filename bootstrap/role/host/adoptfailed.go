package host

import (
	"context"
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster/entryops"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// AdoptFailed gives this master a failed message that only another node's disk has. The message is committed to the mirror as failed and
// passed to the workload, which stores it. It is marked as a possible duplicate, because a master may have delivered it in a term whose
// mirror is lost. adopted is false if the mirror already has the message or records it as done. Calls must not overlap.
func (n *Node) AdoptFailed(ctx context.Context, failed ports.Failed) (adopted bool, err error) {
	m := n.serving.Load()
	if m == nil {
		return false, adapter.ErrNotRunning
	}
	taker, takes := m.workload.(Taker)
	if !takes || m.sealed == nil {
		return false, ErrNoMirror
	}
	if known, err := n.mirror.InFlight(ctx, failed.MessageID); err != nil || len(known.Entries) > 0 {
		return false, err
	}
	// From here on only the end of the term interrupts: the mirror must not keep an entry that is half written or that the workload lacks.
	term := m.pass.Context()
	failed.PossibleDuplicate = true
	entry := flow.RecordOf(&failed).Entry
	if adopted, err = m.sealed.addHeld(term, entry); !adopted { //nolint:contextcheck // see above
		return false, err
	}
	m.tally.adopt([]ports.Entry{entry})
	return true, taker.TakeUp(term, []ports.Entry{entry}) //nolint:contextcheck // see above
}

// addHeld writes a held entry that is a possible duplicate. A mark covers the time in which the entry is incomplete.
// added is false without an error if the message is done.
func (m *mirror) addHeld(ctx context.Context, e ports.Entry) (added bool, err error) {
	mark := flow.InsertionMark(&e)
	ops := slices.Concat(entryops.Of(&mark.Entry), entryops.Of(&e.Entry), []contract.Op{{Kind: contract.OpReleased, MessageID: mark.MessageID}})
	results := m.Commit(ctx, ops)(ctx)
	if received := results[1]; received.Err != nil || received.Done {
		return false, received.Err
	}
	for _, result := range results[2:] {
		if err := result.Err; err != nil {
			return false, errors.Join(err, m.Release(ctx, e.MessageID)) // otherwise the next master would replay it
		}
	}
	return true, nil
}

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
)

// FailedMessage is a message that waits for an operator.
type FailedMessage struct {
	ports.Failed
	// Held: it has not failed, but cannot go on; the mirror keeps it, not the store. Error says why.
	Held bool
	// Mirrored: the mirror has it, so it is not lost with this node.
	Mirrored bool
}

// FailedMessages returns the messages that wait for an operator, in the order of failing: those in this node's store, and, on a running
// node, those that the mirror holds. An error beside the list is about messages that cannot be read, or that another node may have
// finished.
func (a *Adapter) FailedMessages(ctx context.Context) ([]FailedMessage, error) {
	var list []ports.Failed
	var err error
	if a.options.Failed != nil {
		list, err = a.options.Failed.List(ctx)
	}
	out := make([]FailedMessage, 0, len(list))
	waiting := map[string]inflight.Waiting{}
	if r := a.current.Load(); r != nil {
		r.Table.Each(func(id string, w *inflight.Waiting, _ inflight.Owner) {
			if w != nil && w.Status.ForOperator() {
				waiting[id] = *w
			}
		})
		err = errors.Join(err, r.storeScan.unprovenWarning(waiting))
	}
	for _, f := range list {
		w, found := waiting[f.MessageID]
		out = append(out, FailedMessage{Failed: f, Mirrored: found && !w.StoreOnly})
		delete(waiting, f.MessageID)
	}
	for _, w := range waiting {
		m := failedMessage(w)
		m.Payload = nil
		out = append(out, m)
	}
	slices.SortStableFunc(out, func(x, y FailedMessage) int {
		return cmp.Or(x.Failed.Failed.Compare(y.Failed.Failed), cmp.Compare(x.MessageID, y.MessageID))
	})
	return out, err
}

// failedMessage returns the message as an operator sees it.
func failedMessage(r inflight.Waiting) FailedMessage {
	m := FailedMessage{Held: r.Status != flow.InStore, Mirrored: true}
	m.Failed = ports.Failed{
		MessageID: r.MessageID, Workflow: r.WorkflowID, Step: r.Step, Error: r.Reason, Received: r.Received, Failed: r.Changed,
		PossibleDuplicate: r.PossibleDuplicate, Payload: r.Payload, Bytes: int64(len(r.Payload)), Receipt: r.Receipt,
	}
	if r.Changed.IsZero() {
		m.Failed.Failed = r.Received
	}
	if f, ok := flow.ParseReason(r.Reason); ok {
		m.ErrorStep, m.Error, m.Attempts = f.Step, f.Text, f.Attempts
	}
	return m
}

// FailedMessage returns one waiting message with its payload.
func (a *Adapter) FailedMessage(ctx context.Context, id string) (FailedMessage, error) {
	var w inflight.Waiting
	if a.current.Load() != nil {
		w = a.table.Get(id)
	}
	found := w.Status.ForOperator()
	if a.options.Failed != nil {
		f, err := a.options.Failed.Get(ctx, id)
		if !errors.Is(err, ports.ErrNoSuchFailed) {
			return FailedMessage{Failed: f, Mirrored: found && !w.StoreOnly}, err
		}
	}
	if found {
		return failedMessage(w), nil
	}
	return FailedMessage{}, fmt.Errorf("%w: %q", ports.ErrNoSuchFailed, id)
}

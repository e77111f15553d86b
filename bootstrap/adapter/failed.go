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
	"github.com/understudy-ha/understudy/plugins/component"
)

// FailedMessage is a message that waits for an operator.
type FailedMessage struct {
	// Failed may be shared with the store, and must not be changed.
	*ports.Failed
	// Held is set if the message has not failed but cannot continue; it is in the mirror, not in the store. Error is the reason.
	Held bool
	// Mirrored: the mirror has it, so it is not lost with this node.
	Mirrored bool
	// Behind is how many messages with the same value of order-by wait for it. Only a list has it.
	Behind int
}

// Cause returns the error alone.
func (m FailedMessage) Cause() string { return record.Cause(m.Failed) }

// MayHaveArrived is that of ports.Writes.
func (m FailedMessage) MayHaveArrived() bool { return record.StoredWrites(m.Failed).MayHaveArrived() }

// FailedMessages returns the messages that wait for an operator, in the order of failing: those in this node's store, and, on a running
// node, those that the mirror holds. An error beside the list is about messages that cannot be read, or that another node may have
// finished.
func (a *Adapter) FailedMessages(ctx context.Context) ([]FailedMessage, error) {
	index, err := indexOf(ctx, a.options.Failed)
	out := make([]FailedMessage, len(index.Messages))
	for i, f := range index.Messages {
		out[i].Failed = f
	}
	r := a.current.Load()
	if r == nil {
		return out, err
	}
	var notStored []FailedMessage
	r.Table.Complete()
	r.Table.Each(func(id string, w *inflight.Waiting, _ inflight.Owner) {
		if w == nil || !w.Status.ForOperator() {
			return
		}
		if i, stored := index.Position[id]; stored {
			out[i] = storedMessage(out[i].Failed, w)
			return
		}
		m := failedMessage(*w)
		m.Payload = nil
		notStored = append(notStored, m)
	})
	if len(notStored) > 0 {
		out = append(out, notStored...)
		slices.SortFunc(out, func(x, y FailedMessage) int {
			return cmp.Or(x.Failed.Failed.Compare(y.Failed.Failed), cmp.Compare(x.MessageID, y.MessageID))
		})
	}
	a.countBehind(out)
	return out, errors.Join(err, r.keeper.unprovenWarning())
}

// indexOf lists a store, which may be nil.
func indexOf(ctx context.Context, store ports.FailedStore) (ports.FailedIndex, error) {
	if store == nil {
		return ports.FailedIndex{}, nil
	}
	return store.Index(ctx)
}

// storedMessage completes a message of the store with what the master knows. The store does not learn of a retry that was interrupted.
func storedMessage(f *ports.Failed, w *inflight.Waiting) FailedMessage {
	if w.Writes().MayHaveArrived() && !record.StoredWrites(f).MayHaveArrived() {
		f = new(*f)
		record.RaiseStored(f, ports.MaybeSent)
	}
	if cause, postponed := record.CutPostponed(f.Error); postponed && w.NotRetried != "" {
		f = new(*f)
		f.Error = "not retried automatically (" + w.NotRetried + "): " + cause
	}
	return FailedMessage{Failed: f, Mirrored: w.Status.ForOperator() && !w.StoreOnly}
}

// failedMessage returns the message as an operator sees it.
func failedMessage(r inflight.Waiting) FailedMessage {
	return FailedMessage{Failed: new(r.Failed()), Held: r.Status != flow.InStore, Mirrored: true}
}

// FailedMessage returns one waiting message with its payload.
func (a *Adapter) FailedMessage(ctx context.Context, id string) (FailedMessage, error) {
	var w inflight.Waiting
	if a.current.Load() != nil {
		w = a.table.Get(id)
	}
	if a.options.Failed != nil {
		f, err := a.options.Failed.Get(ctx, id)
		if !errors.Is(err, ports.ErrNoSuchFailed) {
			return storedMessage(&f, &w), err
		}
	}
	if w.Status.ForOperator() {
		return failedMessage(w), nil
	}
	return FailedMessage{}, fmt.Errorf("%w: %q", ports.ErrNoSuchFailed, id)
}

// EditFailed replaces the content of a part of a stored message, and copies the correction into the mirror. check is called with the
// payload before the edit, while nothing else can change the message; its error prevents the edit. The result is the new payload.
func (a *Adapter) EditFailed(ctx context.Context, id string, part int, content []byte, check func(payload []byte) error) ([]byte, error) {
	r := a.current.Load()
	if r == nil {
		return nil, ErrNotRunning
	}
	m, err := r.reserve(ctx, id)
	if err != nil {
		return nil, a.notFailed(id, err)
	}
	defer func() { r.putBack(m) }()
	if r.Store == nil || m.Status != flow.InStore {
		return nil, fmt.Errorf("message %s is held, and only failed messages can be edited: release it or drop it", id)
	}
	f, err := r.keeper.sync(ctx, &m.Waiting)
	if err == nil {
		err = check(f.Payload)
	}
	if err == nil {
		err = r.Store.Edit(ctx, id, part, content)
	}
	if err != nil {
		return nil, err
	}
	if f, err = r.keeper.sync(ctx, &m.Waiting); err != nil && r.Halted() != nil {
		err = inDoubt{err}
	}
	return f.Payload, err
}

// EditedPayload returns the payload of a failed message with every correction that the mirror or the store has. Early in a term,
// FailedMessage may lack those of the mirror.
func (a *Adapter) EditedPayload(ctx context.Context, id string) ([]byte, error) {
	r := a.current.Load()
	if r == nil {
		return nil, ErrNotRunning
	}
	m, err := r.reserve(ctx, id)
	if err != nil {
		return nil, err
	}
	defer func() { r.putBack(m) }()
	if r.Store == nil || m.Status != flow.InStore {
		return nil, fmt.Errorf("%w: %q", ports.ErrNoSuchFailed, id)
	}
	f, err := r.keeper.sync(ctx, &m.Waiting)
	return f.Payload, err
}

// Adopt merges another node's copy of a failed message into this master's store and the mirror, unless the message is finished. stranded
// says that it is from a standby's disk; otherwise it has just failed in a workflow on all nodes. Other content under a known id is refused.
//
// A new message is kept as a possible duplicate: another node may have delivered it, or may get it from its source again.
func (a *Adapter) Adopt(ctx context.Context, f ports.Failed, stranded bool) error {
	r, err := a.lockRun(ctx)
	if err != nil {
		return err
	}
	defer a.unlock()
	if r.Store == nil {
		return ErrNotRunning
	}
	claim, _ := r.Table.TryClaim(f.MessageID)
	if claim == nil {
		return ports.ErrTryLater
	}
	defer claim.Release()
	known := r.Table.Get(f.MessageID)
	if known.Status == flow.NotWaiting && r.Receipt != nil {
		if known.Receipt, err = r.Receipt(ctx, f.MessageID); err != nil {
			return err
		}
	}
	if record.Differ(record.Receipt(known.Receipt).Digest(), record.Receipt(f.Receipt).Digest()) {
		return component.ErrIDReused
	}
	if known.Status == flow.NotWaiting || known.Status == flow.InStore && stranded {
		f.Copied = stranded
		if f.Term = ""; known.Status == flow.NotWaiting {
			record.RaiseStored(&f, ports.MaybeSent)
		}
		if f, err = r.StoreFailed(ctx, f); err != nil {
			return err
		}
	}
	if known.Status == flow.NotWaiting {
		r.keeper.enlist(f, stranded)
	}
	// Only a stop interrupts the commits. If the caller could, the mirror would keep an entry that is not held.
	return r.keeper.settle(r.Receiving, claim, f.MessageID) //nolint:contextcheck // see above
}

package adapter

import (
	"context"
	"errors"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/plugins/component"
)

// A workflow with nodes: all is in two adapters.
//
//   - Every node runs an adapter with Options.AllNodes, which has only these workflows, and neither a term nor a mirror. The source keeps
//     each message until it is acknowledged. The store of that adapter is HandOver: a failed message is acknowledged only when the master
//     has it, so a node can be removed at any time together with its disk.
//   - The master's adapter has the workflow without its consumer. It keeps the failed messages, runs their retries, and records whether
//     an operator has stopped the workflow.

// view returns the part of a file that an adapter with these options runs.
func (o Options) view(cfg *spec.Config) *spec.Config {
	if o.AllNodes {
		return cfg.ForAllNodes()
	}
	return cfg.ForMaster()
}

// noConsumer takes the place of the consumer in the master's copy of a workflow with nodes: all.
type noConsumer struct{}

func (noConsumer) Open(context.Context) error         { return nil }
func (noConsumer) Close(context.Context) error        { return nil }
func (noConsumer) Rescanned() <-chan struct{}         { return nil }
func (noConsumer) Backlog() (component.Backlog, bool) { return component.Backlog{}, false }
func (noConsumer) Unconnected() error                 { return nil }
func (noConsumer) Redelivers() bool                   { return false }

func (noConsumer) Receive(ctx context.Context) (*ports.Delivery, error) {
	if ports.CallOf(ctx).Draining {
		return nil, ports.ErrStopping
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

// Stopped returns the workflows that an operator has stopped. It may be called at any time.
func (a *Adapter) Stopped() (ids []string) {
	for _, u := range a.units() {
		if State(u.state.Load()) == StateStopped {
			ids = append(ids, u.cfg.ID)
		}
	}
	return ids
}

// Receiving reports whether the adapter has been started, and its stop has not begun. It may be called at any time.
func (a *Adapter) Receiving() bool { return a.current.Load() != nil }

// HandOver is the ports.FailedStore of an adapter with Options.AllNodes. The function passes a message to Adopt on the master.
type HandOver func(ctx context.Context, failed ports.Failed) error

// Put calls the function.
func (h HandOver) Put(ctx context.Context, failed ports.Failed) error { return h(ctx, failed) }

// Get finds nothing.
func (HandOver) Get(context.Context, string) (ports.Failed, error) {
	return ports.Failed{}, ports.ErrNoSuchFailed
}

// List is empty.
func (HandOver) List(context.Context) ([]ports.Failed, error) { return nil, nil }

// Index is empty.
func (HandOver) Index(context.Context) (ports.FailedIndex, error) { return ports.FailedIndex{}, nil }

// Edits finds none.
func (HandOver) Edits(context.Context) map[string]time.Time { return nil }

// Edit finds nothing.
func (HandOver) Edit(context.Context, string, int, []byte) error { return ports.ErrNoSuchFailed }

// Remove does nothing.
func (HandOver) Remove(context.Context, string) error { return nil }

var errBeingRetried = errors.New("an operator is retrying an earlier delivery of the message")

// Adopt takes a message that has failed in a workflow on all nodes. Without an error the message is in this master's store and in the
// mirror, or an operator has finished it already, so its source may be acknowledged. Other content under a known id is refused.
//
// The message is kept as a possible duplicate: if that acknowledgement is lost, another node gets the message and may deliver it.
func (a *Adapter) Adopt(ctx context.Context, failed ports.Failed) error {
	r, err := a.lockRun(ctx)
	if err != nil {
		return err
	}
	defer a.unlock()
	if r.Store == nil {
		return ErrNotRunning
	}
	claim, _ := r.Table.TryClaim(failed.MessageID)
	if claim == nil {
		return errBeingRetried
	}
	defer claim.Release()
	known := r.Table.Get(failed.MessageID)
	if known.Status == flow.NotWaiting && r.Receipt != nil {
		if known.Receipt, err = r.Receipt(ctx, failed.MessageID); err != nil {
			return err
		}
	}
	if flow.Differ(flow.Receipt(known.Receipt).Digest(), flow.Receipt(failed.Receipt).Digest()) {
		return component.ErrIDReused
	}
	if known.Status == flow.NotWaiting {
		failed.PossibleDuplicate = true
		r.storeSync.noteStored(failed.MessageID)
		if _, err := r.StoreFailed(ctx, failed); err != nil {
			return err
		}
		failed.Payload = nil
		r.Table.Put(inflight.Waiting{Record: flow.RecordOf(&failed), Status: flow.InStore, StoreOnly: true})
	}
	// Only a stop interrupts the commits. If the caller could, the mirror would keep an entry that is not held.
	r.storeSync.remirror(r.Receiving, claim, failed.MessageID) //nolint:contextcheck // see above
	return r.stillRunning()
}

// stillRunning returns an error if a commit may have been interrupted.
func (r *run) stillRunning() error {
	if r.Receiving.Err() != nil {
		return ErrNotRunning
	}
	return r.Halted()
}

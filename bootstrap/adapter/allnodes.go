package adapter

import (
	"context"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/plugins/component"
)

// A workflow with nodes: all is in two adapters.
//
//   - Every node runs an adapter with Options.AllNodes, which has only these workflows, and neither a term nor a mirror. The source keeps
//     each message until it is acknowledged. Options.HandOver replaces its store: a failed message is acknowledged only when the master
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
func (noConsumer) Pending() (int64, bool)             { return 0, false }
func (noConsumer) Positioner() component.Positioner   { return nil }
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

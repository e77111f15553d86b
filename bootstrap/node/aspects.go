package node

import (
	"context"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/profiler"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// Aspects implements control.Node.
func (r *runner) Aspects(context.Context, *controlv1.AspectsRequest) (*controlv1.AspectsResponse, error) {
	out := &controlv1.AspectsResponse{WeaveFile: r.setup.weaveFile(), Aspects: r.setup.weave.Aspects()}
	out.Included, out.Excluded = r.setup.weave.Narrowed()
	for _, c := range r.components() {
		at := r.weaver.At(c.Kind, c.Path, c.Type)
		out.Components = append(out.Components, &controlv1.WovenComponent{
			Kind: c.Kind.String(), Id: c.ID, Type: c.Type, Path: c.Path, Bare: at.Bare,
			Lifecycle: at.Lifecycle, Steps: at.Steps, Messages: at.Messages,
		})
	}
	for _, p := range r.plugins.list {
		if p.exporter == nil {
			continue
		}
		s := p.exporter.Stats()
		out.Agents = append(out.Agents, &controlv1.AgentEvents{
			Name: p.name, Recorded: s.Recorded, Exported: s.Exported, Dropped: s.Dropped, Pending: s.Pending,
		})
	}
	return out, nil
}

// components returns the components of the workload, which agents can hook. A witness has none.
func (r *runner) components() []spec.Component {
	if cfg := r.engine.Config(); cfg != nil {
		return cfg.Components()
	}
	if id := r.setup.workloadID(); id != "" {
		return []spec.Component{{Kind: profiler.KindAdapter, ID: id, Type: "adapter", Path: id}}
	}
	return nil
}

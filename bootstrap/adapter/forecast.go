package adapter

import (
	"context"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

// bookmarks returns where the unfinished and the failed messages of a workflow are, by their ids.
func (r *run) bookmarks(ctx context.Context, workflow string) map[string]flow.Bookmark {
	all, payloads := map[string]flow.Bookmark{}, map[string][]byte{}
	r.Table.Complete()
	r.Table.Each(func(id string, w *inflight.Waiting, owner inflight.Owner) {
		if owner != nil {
			if p := owner.Progress(); p.Workflow == workflow {
				all[id] = flow.Bookmark{Route: p.Route, Step: p.Step}
			}
		} else if w != nil && w.WorkflowID == workflow {
			all[id], payloads[id] = flow.Bookmark{Step: w.Step, Failed: w.Status == flow.InStore}, w.Payload
		}
	})
	stored, _ := indexOf(ctx, r.Store) // the step of an unreadable message is that of its entry
	for id, payload := range payloads {
		b := all[id]
		if at, found := stored.Position[id]; found && b.Failed { // a retry begins with the store's version
			if b.Step, payload = stored.Messages[at].Step, nil; b.Step != "" {
				f, err := r.Store.Get(ctx, id)
				if err != nil { // it cannot be retried anyway
					delete(all, id)
					continue
				}
				payload = f.Payload
			}
		}
		e, _ := flow.ParseEnvelope(r.Codec.Envelope(payload)) // damage is reported when the message is loaded
		if b.Route = e.Route; r.Table.Get(id).Status == flow.OnHold {
			b.Writers = e.Writers
		}
		all[id] = b
	}
	return all
}

// forecast returns what becomes of the messages of a workflow under another policy; nil stands for its removal.
func (r *run) forecast(ctx context.Context, u *unit, after *flow.Policy) recovery.Forecast {
	before := &u.workflow.Policy
	if after != nil && after.Route.String() == before.Route.String() && sameWriters(before, after) && after.Imported == before.Imported {
		return recovery.Forecast{}
	}
	return recovery.Reload(before, after, r.bookmarks(ctx, u.cfg.ID))
}

// Forecast describes the messages that could not continue after a Reload now, with one line for each reason.
func (a *Adapter) Forecast(ctx context.Context, cfg *spec.Config, factory ports.Factory) (lines []string) {
	r, err := a.lockRun(ctx)
	if err != nil {
		return nil
	}
	defer a.unlock()
	b, workflows := a.builder.withFactory(factory), map[string]*spec.WorkflowConfig{}
	for _, c := range a.options.view(cfg).Channels {
		for i := range c.Workflows {
			workflows[c.Workflows[i].ID] = &c.Workflows[i]
		}
	}
	for _, u := range a.units() {
		var after *flow.Policy
		if w := workflows[u.cfg.ID]; w != nil {
			after = &flow.Policy{Writers: b.writers(w), Imported: cfg.Compatibility.Imported}
			for _, s := range w.Services {
				after.Services = append(after.Services, b.describeService(s))
			}
			after.Route = flow.NewRoute(after.Services)
		}
		for _, line := range r.forecast(ctx, u, after).Lines() {
			lines = append(lines, "workflow "+u.cfg.ID+": "+line)
		}
	}
	return lines
}

// writers returns flow.Policy.Writers.
func (b *builder) writers(cfg *spec.WorkflowConfig) (all [][]ports.Writer) {
	for _, s := range cfg.Services {
		all = append(all, b.factory.Inspect(s.Spec).Writers)
	}
	return append(all, b.factory.Inspect(cfg.Producer).Writers)
}

func sameWriters(a, b *flow.Policy) bool {
	return slices.Equal(slices.Concat(a.Writers...), slices.Concat(b.Writers...))
}

// refusal returns why a stopped workflow must not continue under another policy, or nil. It reads the messages only if there can be a reason.
func (r *run) refusal(ctx context.Context, u *unit, after *flow.Policy) error {
	if before := &u.workflow.Policy; !recovery.MovesIDs(before, after) && sameWriters(before, after) {
		return nil
	}
	f := r.forecast(ctx, u, after)
	if f.Refusal == nil && len(f.Rekeyed) > 0 {
		r.Log.Warn("the reload changes the keys of failed messages", "workflow", u.cfg.ID, "effects", f.Lines())
	}
	return f.Refusal
}

package adapter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/internal/logid"
)

// bookmarks returns where the unfinished and the failed messages of a workflow are, by their ids. Unless flowing is set, it omits those
// that nothing hinders, which are expected to finish while the workflow stops.
func (r *run) bookmarks(ctx context.Context, workflow string, flowing bool) map[string]flow.Bookmark {
	all, payloads := map[string]flow.Bookmark{}, map[string][]byte{}
	r.Table.Complete()
	r.Table.Each(func(id string, w *inflight.Waiting, owner inflight.Owner) {
		if owner != nil {
			if p := owner.Progress(); p.Workflow == workflow && (flowing || p.Reason != "") {
				all[id] = flow.Bookmark{Route: p.Route, Step: p.Step}
			}
		} else if w != nil && w.WorkflowID == workflow && !w.Unbegun { // such a message begins like a new one
			all[id], payloads[id] = flow.Bookmark{Step: w.Step, Failed: w.Status == flow.InStore}, w.Payload
		}
	})
	stored, _ := indexOf(ctx, r.Store) // the step of an unreadable message is that of its entry
	for _, id := range slices.Sorted(maps.Keys(payloads)) {
		b, payload := all[id], payloads[id]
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
		e, _ := record.ParseEnvelope(r.Codec.Envelope(payload)) // damage is reported when the message is loaded
		if b.Route = e.Route; r.Table.Get(id).Status == flow.OnHold {
			b.Writers = slices.Concat(e.Writers, r.NotedWriters(id))
		}
		all[id] = b
	}
	return all
}

// Forecast is a dry run of Reload. It returns the refusals, and a line for each other effect on messages.
func (a *Adapter) Forecast(ctx context.Context, cfg *spec.Config, factory ports.Factory) (lines []string, err error) {
	r, unlock, _ := a.lockWorkflows(ctx, theFile) // an adapter that does not run has no messages
	if r == nil {
		return nil, ctx.Err()
	}
	defer unlock()
	cfg = a.options.view(cfg)
	b := a.builder.withFactory(factory)
	b.imported, b.weaver = cfg.Imported, nil
	_, stay := a.compare(cfg, b)
	otherOrigin := b.imported != a.builder.imported
	if otherOrigin { // the next term builds the unchanged workflows with flow.Policy.Imported changed too
		clear(stay)
	}
	refused := map[string]bool{}
	policies, err := b.policies(ctx, a.root, cfg, stay, func(w *workflow) {
		lines = slices.Concat(lines, r.positionForecast(ctx, w), r.rememberForecast(ctx, w), r.resendForecast(w))
		refused[w.Config.ID] = a.readsNothing(w)
	})
	if err != nil {
		return nil, err
	}
	for _, s := range cfg.Stateful(factory) {
		err = errors.Join(err, r.checkCounters(s.Workflow.ID, s.Counters))
	}
	if next, concerned := a.queuesAfter(cfg, factory); concerned {
		effects, refusal := r.queues.Forecast(ctx, next)
		lines, err = append(lines, effects...), errors.Join(err, refusal)
	}
	successions, heirs := spec.Successions(a.cfg, cfg), spec.Heirs(a.cfg, cfg)
	lines = append(lines, r.changesForecast(cfg, factory, heirs)...)
	for _, u := range a.units() {
		before, after := &u.workflow.Policy, policies[u.cfg.ID]
		if stay[u.cfg.ID] != nil || !otherOrigin && u.onlyGainsOrLosesBuild(cfg) {
			continue
		}
		if refusal := r.refusal(ctx, u, after, successions); refusal != nil {
			err = errors.Join(err, fmt.Errorf("workflow %s: %w", u.cfg.ID, refusal))
			continue
		}
		lines = slices.Concat(lines, r.orderForecast(u, after), r.strandingForecast(ctx, u, heirs, policies, refused))
		if after == nil || otherOrigin || after.Route.String() != before.Route.String() || !sameWriters(before, after) {
			for _, line := range recovery.Reload(before, after, r.bookmarks(ctx, u.cfg.ID, true)).Lines() {
				lines = append(lines, "workflow "+u.cfg.ID+": "+line)
			}
		}
	}
	for _, s := range successions {
		if s.Renamed() && s.After.Consumer.Changes == nil {
			lines = append(lines, s.NewIDs()+": a repeat of an earlier message would not be recognised")
		}
	}
	return lines, err
}

// policies builds the workflows that do not stay, shows them to visit, closes them unopened, and returns their policies by their ids.
func (b *builder) policies(ctx context.Context, root *node, cfg *spec.Config, stay map[string]*unit, visit func(*workflow)) (map[string]*flow.Policy, error) {
	policies := map[string]*flow.Policy{}
	for _, c := range cfg.Channels {
		parent := b.channel(root, &spec.ChannelConfig{ID: c.ID}, nil) // on-errors do not affect where a message continues
		for i := range c.Workflows {
			if w := &c.Workflows[i]; stay[w.ID] == nil {
				built := b.workflow(parent, w, &stats.Workflow{})
				visit(built)
				policies[w.ID], b.errs = &built.Policy, append(b.errs, built.node.close(ctx))
			}
		}
	}
	return policies, errors.Join(b.errs...)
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

// refusal returns why the waiting messages of a workflow forbid its change, or nil. after is nil if no workflow has its id any more. It reads
// the messages only if there can be a reason.
func (r *run) refusal(ctx context.Context, u *unit, after *flow.Policy, successions []spec.Succession) error {
	if err := r.orderRefusal(u, after); err != nil {
		return err
	}
	before, newIDs := &u.workflow.Policy, ""
	if i := slices.IndexFunc(successions, func(s spec.Succession) bool { return s.Before.ID == u.cfg.ID }); i >= 0 {
		newIDs = successions[i].NewIDs()
	}
	if newIDs == "" && (after == nil || !recovery.MovesIDs(before, after) && sameWriters(before, after)) {
		return nil
	}
	messages := r.bookmarks(context.WithoutCancel(ctx), u.cfg.ID, false) // the stop of the workflow may have used up its time
	for id, b := range messages {
		if newIDs != "" && !b.Failed && r.Table.Get(id).Status != flow.OnHold {
			return fmt.Errorf("%s, so the unfinished message %s could be delivered again under another id; wait until the messages have "+
				"finished, or move them to the store with inflight fail", newIDs, logid.Of(id))
		}
	}
	f := recovery.Reload(before, after, messages)
	if f.Refusal == nil && len(f.Rekeyed) > 0 && u.loop.Load() == nil {
		r.Log.Warn("the reload changes the keys of failed messages", "workflow", u.cfg.ID, "effects", f.Lines())
	}
	return f.Refusal
}

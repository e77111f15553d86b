package adapter

import (
	"context"
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

// A waiting message continues after the service whose id it has recorded. Default ids are positions, so they pass to other services when
// one is added or removed. The message would then repeat or skip a service, and a reload is the one moment at which both files are known.

// movedSteps returns the service ids that name another service in after than in before: the settings under the id differ, and the old or
// the new ones are those of another id in the other file. A service that is only edited keeps its id.
func movedSteps(before, after *spec.WorkflowConfig) map[string]bool {
	old, now := serviceSettings(before), serviceSettings(after)
	moved := map[string]bool{}
	for id, was := range old {
		is, exists := now[id]
		if exists && is != was && (hasGained(now, old, was) || hasGained(old, now, is)) {
			moved[id] = true
		}
	}
	return moved
}

// serviceSettings returns the settings of each service by its id.
func serviceSettings(w *spec.WorkflowConfig) map[string]string {
	settings := make(map[string]string, len(w.Services))
	for _, s := range w.Services {
		settings[s.ID] = spec.Canonical(s.Node)
	}
	return settings
}

// hasGained reports whether an id has these settings in services, and not in others.
func hasGained(services, others map[string]string, settings string) bool {
	for id, s := range services {
		if s == settings && others[id] != settings {
			return true
		}
	}
	return false
}

// checkMovedSteps returns an error if a waiting message would continue after another service in the workflow that replaces one of retired.
// The retired workflows have stopped.
func (r *run) checkMovedSteps(ctx context.Context, retired []*unit, after *spec.WorkflowConfig) error {
	i := slices.IndexFunc(retired, func(u *unit) bool { return u.cfg.ID == after.ID })
	if i < 0 {
		return nil
	}
	moved := movedSteps(retired[i].cfg, after)
	if len(moved) == 0 {
		return nil
	}
	stored, _ := indexOf(ctx, r.Store) // the step of an unreadable message is that of its entry
	count, first, firstStep := 0, "", ""
	r.Table.Each(func(id string, w *inflight.Waiting, _ inflight.Owner) {
		if w == nil || w.WorkflowID != after.ID {
			return
		}
		step := w.Step
		if at, found := stored.Position[id]; found && w.Status == flow.InStore { // a retry begins with the store's version
			step = stored.Messages[at].Step
		}
		if moved[step] {
			if count++; first == "" || id < first {
				first, firstStep = id, step
			}
		}
	})
	if count == 0 {
		return nil
	}
	return fmt.Errorf("the id %s names another service now, so message %s would skip or repeat a service (waiting or stored messages "+
		"affected: %d); give the existing services their old ids, as in id: %[1]s, and new services other ids, or finish those messages first",
		firstStep, first, count)
}

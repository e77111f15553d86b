package adapter

import (
	"context"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/internal/cluster/idtag"
)

// IDsForgotten is the code of the reasons of ForgottenReasons.
const IDsForgotten = "ids-forgotten"

// ForgottenReasons reports the workflows with remember or aliases whose ids leave the mirror early. reach is the mirror's DedupeReach in
// nanoseconds. a may be nil or not running.
func (a *Adapter) ForgottenReasons(reach map[string]int64) (reasons []health.Reason) {
	if a == nil || a.current.Load() == nil {
		return nil
	}
	for _, u := range a.units() {
		w := u.shown.Load()
		if kept := time.Duration(reach[w.Config.ID]); kept > 0 && w.remembers() && (w.Config.Remember == 0 || kept < w.Config.Remember) {
			reasons = append(reasons, health.Reason{
				Code: IDsForgotten, Level: health.Degraded, Workflow: w.Config.ID,
				Text:   fmt.Sprintf("workflow %s has more messages than the mirror keeps ids for, so a repeat after %s is delivered again", w.Config.ID, kept.Round(time.Second)),
				Remedy: "Raise `cachesync.dedupe.count` on all nodes, or lower the workflow's `remember`.",
			})
		}
	}
	return reasons
}

// remembers reports whether the workflow puts tags on its receipts.
func (w *workflow) remembers() bool { return w.Config.Remember > 0 || w.Policy.Source.Aliases }

// checkTags returns an error if the workflow needs tags, and the mirror would ignore them.
func (r *run) checkTags(ctx context.Context, w *workflow) error {
	if !w.remembers() || r.Receipt == nil {
		return nil
	}
	answer, err := r.Receipt(ctx, idtag.Probe)
	if err == nil && answer != idtag.Supported {
		return fmt.Errorf("workflow %s: the plugin of the mirror cannot keep what message-id and remember need; put the plugin of version 0.6.0 or "+
			"later into the lib folder", w.Config.ID)
	}
	return err
}

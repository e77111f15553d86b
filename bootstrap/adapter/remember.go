package adapter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/internal/cluster/idtag"
	"github.com/understudy-ha/understudy/internal/cluster/reserve"
)

// nearLimit is the percentage of the limit of ids from which health warns.
const nearLimit = 80

// IDReasons reports the workflows with remember or message-id whose ids the mirror has no room for. reach is the mirror's DedupeReach in
// nanoseconds, and use its DedupeUse. a may be nil or not running.
func (a *Adapter) IDReasons(reach, use map[string]int64) (reasons []health.Reason) {
	if a == nil || a.current.Load() == nil {
		return nil
	}
	for _, u := range a.units() {
		w := u.shown.Load()
		if percent, waits := use[w.Config.ID]; waits {
			if percent >= nearLimit {
				reasons = append(reasons, idLimitReason(w.Config.ID, percent))
			}
			continue
		}
		switch kept := time.Duration(reach[w.Config.ID]); {
		case kept <= 0:
		case w.IDRule().Preferred:
			reasons = append(reasons, health.Reason{
				Code: health.IDsForgotten, Level: health.Degraded, Workflow: w.Config.ID,
				Text:   fmt.Sprintf("workflow %s loses ids before they expire, so a repeat after %s is delivered again", w.Config.ID, kept.Round(time.Second)),
				Remedy: "Raise `cachesync.dedupe.count` on all nodes, or set the workflow's `remember` to the time in which its senders repeat a message.",
			})
		case w.remembers() && (w.Config.Remember == 0 || kept < w.Config.Remember):
			reasons = append(reasons, health.Reason{
				Code: health.IDsForgotten, Level: health.Degraded, Workflow: w.Config.ID,
				Text:   fmt.Sprintf("workflow %s has more messages than the mirror keeps ids for, so a repeat after %s is delivered again", w.Config.ID, kept.Round(time.Second)),
				Remedy: "Raise `cachesync.dedupe.count` on all nodes, or lower the workflow's `remember`.",
			})
		}
	}
	return reasons
}

func idLimitReason(workflow string, percent int64) health.Reason {
	reason := health.Reason{
		Code: health.IDsLimit, Level: health.Degraded, Workflow: workflow,
		Text:   fmt.Sprintf("workflow %s uses %d %% of the ids that the mirror keeps, and will wait at that limit", workflow, percent),
		Remedy: "Nothing is lost. Raise `cachesync.dedupe.count`, and restart the nodes one at a time.",
	}
	if percent >= 100 {
		reason.Level, reason.Text = health.Failing, "workflow "+workflow+" has as many ids within remember as the mirror keeps, so new messages wait"
	}
	return reason
}

// remembers reports whether the workflow puts tags on its receipts.
func (w *workflow) remembers() bool { return w.Config.Remember > 0 || w.Policy.Source.Aliases }

// checkTags returns an error if the workflow needs tags, and the mirror would ignore them.
func (r *run) checkTags(ctx context.Context, w *workflow) error {
	if !w.remembers() && w.Config.Consumer.Changes == nil || r.Receipt == nil {
		return nil
	}
	answer, err := r.Receipt(ctx, idtag.Probe)
	if err == nil && answer != idtag.Supported {
		return fmt.Errorf("workflow %s: the plugin of the mirror cannot keep what message-id and remember need; put the plugin of version 0.6.0 or "+
			"later into the lib folder", w.Config.ID)
	}
	return err
}

func rulePath(w *workflow) string {
	return strings.TrimPrefix(idtag.RuleMemo, ports.MemoryPrefix) + w.Config.ID
}

// recordRule passes the setting remember on to the ids that the mirror already has.
func (r *run) recordRule(ctx context.Context, w *workflow) error {
	text, built := w.IDRule().String(), w.Config.Unbuilt == nil
	if r.memory == nil || !built || r.memory.Recall(rulePath(w)) == text {
		return nil
	}
	return r.memory.Remember(ctx, rulePath(w), text)
}

// recordReserve asks a mirror of limited size to keep a reserve for each workflow.
func (r *run) recordReserve(ctx context.Context) error {
	path, text := strings.TrimPrefix(reserve.Memo, ports.MemoryPrefix), "yes"
	if !r.adapter.options.LimitedMirror || r.memory == nil || r.memory.Recall(path) == text {
		return nil
	}
	return r.memory.Remember(ctx, path, text)
}

// recordStoppedRules is called after a reload, because the ids of a stopped workflow expire too. The others record theirs when they open.
func (a *Adapter) recordStoppedRules() (err error) {
	for _, u := range a.units() {
		if r := a.current.Load(); r != nil && State(u.state.Load()) == StateStopped {
			err = errors.Join(err, r.recordRule(r.Receiving, u.workflow))
		}
	}
	return err
}

// rememberForecast warns if a workflow of the next adapter file has a remember that will not apply to its known ids.
func (r *run) rememberForecast(ctx context.Context, w *workflow) []string {
	u := r.adapter.unit(w.Config.ID)
	if u == nil || r.Receipt == nil || u.cfg.Remember == w.Config.Remember {
		return nil
	}
	warning := "workflow " + w.Config.ID + ": the new remember applies only to later messages"
	if w.Config.Remember < u.cfg.Remember {
		return []string{warning + "; known ids are kept at least for the time with which they were received"}
	}
	if answer, _ := r.Receipt(ctx, idtag.RuleProbe); answer != idtag.Supported {
		return []string{warning + ", because the plugin of the mirror cannot extend the time of known ids"}
	}
	return nil
}

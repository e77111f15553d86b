package adapter

import (
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/health"
)

// StrayReasons reports the failed and held messages of workflows that were renamed or removed. a may be nil or not running.
func (a *Adapter) StrayReasons() (reasons []health.Reason) {
	if a == nil || a.current.Load() == nil {
		return nil
	}
	for _, workflow := range a.table.Workflows() {
		failed, held := a.table.Count(workflow, flow.InStore), a.table.Count(workflow, flow.OnHold)
		if failed+held > 0 && a.unit(workflow) == nil {
			reasons = append(reasons, health.Reason{
				Code: health.FailedMessages, Level: health.Degraded, Workflow: workflow, Count: int64(failed + held),
				Text:   fmt.Sprintf("workflow %s was renamed or removed, and has messages waiting for an operator (%d failed, %d held)", workflow, failed, held),
				Remedy: "`bootstrap failed list` shows them. Restore the workflow's id to retry or release them, or drop them.",
			})
		}
	}
	return reasons
}

package backup

import (
	"context"
	"fmt"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// HealthMemory is the name of the health monitor's state in ports.Memory. The path of a component always has a slash.
const HealthMemory = "health"

// IncidentMemory is the name of the past incidents.
const IncidentMemory = HealthMemory + "/incidents"

// UpgradeMemory is the name of the stamp that each master writes before it starts its workflows.
const UpgradeMemory = "compatibility"

// isRoutine reports whether a master writes a memo even if it has no work, as a consumer saves its state when it opens. A refresh token,
// whose name begins with a slash, is no such memo: it may have replaced the one in the backup.
func isRoutine(id string) bool {
	name, isMemory := strings.CutPrefix(id, ports.MemoryPrefix)
	if !isMemory {
		return id == ports.SurvivedMemo
	}
	isOfWorkflow := strings.Contains(name, "/") && !strings.HasPrefix(name, "/")
	return isOfWorkflow || name == HealthMemory || name == UpgradeMemory
}

// MayReplace reports whether the backup may take the place of a mirror with these entries. That mirror is empty, or it began after the
// backup and has had no work.
func (r *Restore) MayReplace(ctx context.Context, mirror contract.CacheSync, entries []contract.ListedEntry) (bool, error) {
	if len(entries) == 0 {
		return true, nil
	}
	for i := range entries {
		if !isRoutine(entries[i].MessageID) || entries[i].Received.Before(r.Created()) {
			return false, nil
		}
	}
	status, err := mirror.Status(ctx)
	if err != nil {
		return false, fmt.Errorf("ask the mirror whether it has finished messages: %w", err)
	}
	return status.DedupeIDs == 0, nil
}

// isDue reports whether a new master has to commit the backup to its mirror.
func (r *Restore) isDue(ctx context.Context, mirror contract.CacheSync, run *ports.Run) (bool, error) {
	if !r.Pending() || mirror == nil {
		return false, nil
	}
	entries := make([]contract.ListedEntry, len(run.InFlight))
	for i := range entries {
		entries[i].Entry = run.InFlight[i].Entry
	}
	return r.MayReplace(ctx, mirror, entries)
}

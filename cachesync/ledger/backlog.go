package ledger

import (
	"context"
	"strings"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// minBacklog is the number of entries up to which a takeover gains nothing from a backlog.
const minBacklog = 1000

// SplitBacklog is Entries, but returns the held messages whose reason begins with a text as a backlog, for which nothing is copied or
// sorted yet. The backlog is nil if the text is empty, or if there are few entries.
func (s *Snapshot) SplitBacklog(reason string) ([]cluster.Entry, *cluster.Backlog) {
	if reason == "" || len(s.entries) <= minBacklog {
		return s.Entries(), nil
	}
	families, active := make([]uint64, len(s.entries)), map[uint64]bool{}
	backlog := &cluster.Backlog{Families: families[:0], Counts: map[string]uint64{}, Close: func() {}}
	for i, e := range s.entries { // the only pass that reads every entry
		families[i] = cluster.Family(e.MessageID)
		backlog.Counts[e.WorkflowID]++
		if e.State != cluster.EntryHeld || e.FinishedElsewhere || !strings.HasPrefix(e.Reason, reason) {
			active[families[i]] = true
		}
	}
	var now []*cluster.Entry
	later := make([]*cluster.Entry, 0, len(s.entries))
	for i, e := range s.entries {
		if !active[families[i]] {
			later, backlog.Families = append(later, e), append(backlog.Families, families[i])
			continue
		}
		now = append(now, e)
		if backlog.Counts[e.WorkflowID]--; backlog.Counts[e.WorkflowID] == 0 {
			delete(backlog.Counts, e.WorkflowID)
		}
	}
	if sortByArrival(now); len(later) == 0 {
		return copies(now), nil
	}
	backlog.Load = func(context.Context) ([]cluster.Entry, error) { return copies(later), nil }
	return copies(now), backlog
}

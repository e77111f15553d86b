package ledger

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/internal/cluster"
)

const (
	// failedReason begins the reason for which the engine holds a failed message.
	failedReason = "failed: "
	// minBacklog is the number of failed messages up to which a takeover gains nothing from a backlog.
	minBacklog = 1000
)

// entrySet has the entries of a table, which are never changed, only replaced. Failed messages are kept apart, so that a takeover need
// not read them.
type entrySet struct {
	active map[string]*cluster.Entry
	// failed is in no order. families has the cluster.Family of each, places their indexes by id, and counts their number by workflow.
	failed   []*cluster.Entry
	families []uint64
	places   map[string]int
	counts   map[string]uint64
	members  memberSet
}

func newEntrySet() entrySet {
	return entrySet{active: map[string]*cluster.Entry{}, places: map[string]int{}, counts: map[string]uint64{}, members: newMemberSet()}
}

func (s *entrySet) len() int { return len(s.active) + len(s.failed) + len(s.members.list) }

func (s *entrySet) all() []*cluster.Entry {
	return slices.AppendSeq(append(append(make([]*cluster.Entry, 0, s.len()), s.failed...), s.members.list...), maps.Values(s.active))
}

// get returns nil for an unknown id.
func (s *entrySet) get(id string) *cluster.Entry {
	if cluster.IsMember(id) {
		return s.members.get(id)
	}
	if i, failed := s.places[id]; failed {
		return s.failed[i]
	}
	return s.active[id]
}

func (s *entrySet) put(e *cluster.Entry) {
	if cluster.IsMember(e.MessageID) {
		s.members.put(e)
		return
	}
	if e.State != cluster.EntryHeld || e.FinishedElsewhere || !strings.HasPrefix(e.Reason, failedReason) {
		s.removeFailed(e.MessageID)
		s.active[e.MessageID] = e
		return
	}
	s.remove(e.MessageID)
	s.places[e.MessageID] = len(s.failed)
	s.failed, s.families = append(s.failed, e), append(s.families, cluster.Family(e.MessageID))
	s.counts[e.WorkflowID]++
}

func (s *entrySet) remove(id string) {
	delete(s.active, id)
	s.members.remove(id)
	s.removeFailed(id)
}

func (s *entrySet) removeFailed(id string) {
	i, failed := s.places[id]
	if !failed {
		return
	}
	decrement(s.counts, s.failed[i].WorkflowID)
	last := len(s.failed) - 1
	s.places[s.failed[last].MessageID] = i
	s.failed[i], s.families[i] = s.failed[last], s.families[last]
	s.failed, s.families = slices.Delete(s.failed, last, last+1), s.families[:last]
	delete(s.places, id)
}

func decrement(counts map[string]uint64, workflow string) {
	if counts[workflow]--; counts[workflow] == 0 {
		delete(counts, workflow)
	}
}

// SplitBacklog is Entries, but returns failed messages and the members of queues as a backlog if they are many. reason is the text with
// which the caller begins the reasons of failed messages; there is no backlog unless it is "failed: ".
func (t *Table) SplitBacklog(reason string) ([]cluster.Entry, *cluster.Backlog) {
	s := &t.entries
	if reason != failedReason || len(s.failed)+len(s.members.list) <= minBacklog {
		return t.Entries(), nil
	}
	active := make(map[uint64]bool, len(s.active))
	for id := range s.active {
		active[cluster.Family(id)] = true
	}
	now, later := slices.Collect(maps.Values(s.active)), append(make([]*cluster.Entry, 0, len(s.failed)+len(s.members.list)), s.members.list...)
	backlog := &cluster.Backlog{Families: make([]uint64, 0, len(s.failed)), Counts: maps.Clone(s.counts), Close: func() {}}
	for i, e := range s.failed {
		if active[s.families[i]] || len(s.failed) <= minBacklog {
			now = append(now, e)
			decrement(backlog.Counts, e.WorkflowID)
		} else {
			later, backlog.Families = append(later, e), append(backlog.Families, s.families[i])
		}
	}
	maps.Copy(backlog.Counts, s.members.sizes)
	if sortByArrival(now); len(later) == 0 {
		return copies(now), nil
	}
	backlog.Load = func(context.Context) ([]cluster.Entry, error) { return copies(later), nil }
	return copies(now), backlog
}

package ledger

import (
	"slices"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// memberSet has the entries that are members of queues. They are kept apart, so that a takeover need not read them.
type memberSet struct {
	// list is in no order, and places has its indexes by id. sizes has the sum of cluster.MemberSize by workflow.
	list   []*cluster.Entry
	places map[string]int
	sizes  map[string]uint64
}

func newMemberSet() memberSet { return memberSet{places: map[string]int{}, sizes: map[string]uint64{}} }

// get returns nil for an unknown id.
func (s *memberSet) get(id string) *cluster.Entry {
	if i, found := s.places[id]; found {
		return s.list[i]
	}
	return nil
}

func (s *memberSet) put(e *cluster.Entry) {
	s.remove(e.MessageID)
	s.places[e.MessageID], s.list = len(s.list), append(s.list, e)
	s.sizes[e.WorkflowID] += uint64(cluster.MemberSize(e.Payload))
}

func (s *memberSet) remove(id string) {
	i, found := s.places[id]
	if !found {
		return
	}
	e, last := s.list[i], len(s.list)-1
	s.sizes[e.WorkflowID] -= uint64(cluster.MemberSize(e.Payload))
	if s.sizes[e.WorkflowID] == 0 {
		delete(s.sizes, e.WorkflowID)
	}
	s.places[s.list[last].MessageID], s.list[i] = i, s.list[last]
	s.list = slices.Delete(s.list, last, last+1)
	delete(s.places, id)
}

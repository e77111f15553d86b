package worker

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
)

// groupMember decides which writes of one message may join a group, and keeps their results until the message requests them.
type groupMember struct {
	workflow *Workflow
	payload  *payload.Payload
	// lone caches loneBatches; nil before its first call.
	lone []int
	// written are the writes that a group has made ahead of their requests, in order.
	written []*write
	// wroteAlone is set after a write outside of a group.
	wroteAlone bool
	// endedEarly is set if the end of the message is committed before the writes of its group, because a repeated lookup might not filter it again.
	endedEarly bool
}

// fits reports whether a pace holds for all branches that the message will take.
func (m *groupMember) fits(pace flow.Pace) bool { return !pace.Selective || len(m.loneBatches()) == 0 }

// loneBatches returns the indexes of the batches whose branches would not recognise the repeat of a group.
func (m *groupMember) loneBatches() []int {
	if m.lone == nil {
		m.lone = []int{}
		for i, b := range m.payload.Batches() {
			if !m.workflow.Ledger.Recognises(b) {
				m.lone = append(m.lone, i)
			}
		}
	}
	return m.lone
}

// groupable returns the most batches, beginning with that of the request, that the message may add to a group.
func (m *groupMember) groupable(request flow.Request, pace flow.Pace) int {
	if r, produces := request.(flow.Produce); produces && pace.Selective {
		lone := m.loneBatches()
		if next, _ := slices.BinarySearch(lone, r.Batch); next < len(lone) {
			return lone[next] - r.Batch
		}
	}
	return maxGroup
}

// hasWritten reports whether a group has performed the request.
func (m *groupMember) hasWritten(request flow.Request) bool {
	r, produces := request.(flow.Produce)
	return produces && len(m.written) > 0 && m.written[0].order.Batch == r.Batch
}

// takeWritten removes the first of the writes that a group has made, and returns it.
func (m *groupMember) takeWritten() *write {
	first := m.written[0]
	m.written = m.written[1:]
	return first
}

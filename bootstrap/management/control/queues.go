package control

import (
	"fmt"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/internal/cluster"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// MessageQueued is the state of the member of a queue among the messages in flight.
const MessageQueued = "queued"

// maxListedMembers is how many members of each queue a list has.
const maxListedMembers = 1000

// QueuesProto returns the state of the queues of an adapter, which may be nil.
func QueuesProto(a *adapter.Adapter) (all []*controlv1.QueueStatus) {
	for _, q := range a.Queues() {
		status := &controlv1.QueueStatus{
			Name: Text(q.Name), Workflow: Text(q.Workflow), Depth: uint64(q.Depth), OpenGroups: uint64(q.OpenGroups), Bytes: uint64(q.Bytes),
			Capacity: uint64(q.Capacity),
		}
		if q.Depth > 0 {
			status.OldestAgeNanos = int64(max(0, time.Since(q.Oldest)))
		}
		all = append(all, status)
	}
	return all
}

// members returns the oldest members of each queue, and counts the others.
func (v *inflightView) members(a *adapter.Adapter, term cluster.Term) (listed []*controlv1.InflightMessage, leftOut int) {
	counts := map[string]int{}
	for i := range v.table.Entries {
		e := &v.table.Entries[i]
		if !cluster.IsMember(e.MessageID) {
			continue
		}
		if counts[e.WorkflowID]++; counts[e.WorkflowID] > maxListedMembers {
			leftOut++
			continue
		}
		m := mirroredMessage(e)
		if m.State = MessageQueued; a != nil {
			if reason, source := a.Member(e.MessageID); reason != "" {
				m.Activity, m.Reason = activityWaiting, Text(reason+"; written by "+source)
				m.Version = flightVersion(term, adapter.Flight{MessageID: e.MessageID})
			}
		}
		listed = append(listed, m)
	}
	return listed, leftOut
}

// queuedWarning names the members that erased messages have written. Only the master has them at hand.
func queuedWarning(a *adapter.Adapter, erased []string) (warnings []string) {
	const named = 10
	if members := a.MembersOf(erased); len(members) > 0 {
		warnings = append(warnings, fmt.Sprintf("queues still have %d members of the erased messages, which will be delivered; bootstrap inflight drop "+
			"discards one: %s", len(members), strings.Join(members[:min(len(members), named)], " ")))
	}
	return warnings
}

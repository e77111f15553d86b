package cli

import (
	"fmt"
	"io"

	"github.com/understudy-ha/understudy/bootstrap/node"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// mastersQueues returns the queues of the master, which is this node or one of the others.
func mastersQueues(s *controlv1.StatusResponse) []*controlv1.QueueStatus {
	queues := s.Queues
	for _, other := range s.Others {
		if other.NodeId == s.MasterId && len(queues) == 0 {
			queues = other.GetStatus().GetQueues()
		}
	}
	return queues
}

func printQueues(w io.Writer, s *controlv1.StatusResponse) error {
	queues := mastersQueues(s)
	if len(queues) == 0 {
		return nil
	}
	t := table{titles: []string{"QUEUE", "CONSUMER", "DEPTH", "OPEN GROUPS", "OLDEST", "FULL"}, heads: 1}
	for _, q := range queues {
		oldest, full := "-", "-"
		if q.Depth > 0 {
			oldest = node.Age(q.OldestAgeNanos)
		}
		if q.Capacity > 0 {
			full = fmt.Sprintf("%d%%", 100*q.Bytes/q.Capacity)
		}
		t.add(q.Name, dashed(q.Workflow), q.Depth, q.OpenGroups, oldest, full)
	}
	fmt.Fprintln(w)
	return t.print(w, screenOf(w))
}

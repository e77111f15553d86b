package meter

import (
	"github.com/prometheus/client_golang/prometheus"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

var (
	queueDepth    = desc("queue_depth", "As master: the messages in a queue.", "queue")
	queueGroups   = desc("queue_open_groups", "As master: the groups of a queue that wait for more members.", "queue")
	queueOldest   = desc("queue_oldest_seconds", "As master: how long the first message of a queue has waited; 0 if it is empty.", "queue")
	queueBytes    = desc("queue_bytes", "As master: what the messages of a queue take of its capacity.", "queue")
	queueCapacity = desc("queue_capacity_bytes", "As master: the size from which the producers of a queue wait.", "queue")
)

func queueMetrics(s *controlv1.StatusResponse) (out []prometheus.Metric) {
	for _, q := range named(s.GetQueues(), (*controlv1.QueueStatus).GetName) {
		name := text(q.GetName())
		out = append(out, gauge(queueDepth, float64(q.GetDepth()), name), gauge(queueGroups, float64(q.GetOpenGroups()), name),
			gauge(queueOldest, seconds(q.GetOldestAgeNanos()), name), gauge(queueBytes, float64(q.GetBytes()), name),
			gauge(queueCapacity, float64(q.GetCapacity()), name))
	}
	return out
}

//go:build unix

package e2e_test

import (
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestQueueOnNATS is TestQueue with the mirror on a server.
func TestQueueOnNATS(t *testing.T) {
	t.Parallel()
	b := newBroker(t, 2*time.Minute)
	nats, err := binaries(t).WithElection(t.Context(), t.TempDir(), "nats")
	check(t, err)
	joinThroughKills(t, cluster.Options{
		Nodes: 3, Binaries: nats, Election: "nats",
		Properties: map[string]string{"nats.url": b.url, "nats.replicas": "1", "nats.mirror": "true", "failover.delay": "500"},
	}, func(c *cluster.Cluster) *cluster.Node { return atWork(t, c) })
}

//go:build unix

package e2e_test

import (
	"fmt"
	"strings"
	"testing"
)

// TestCommandsOnWorker: a worker passes the commands for the cluster on to the master.
func TestCommandsOnWorker(t *testing.T) {
	t.Parallel()
	s := newSharedCluster(t, 1)
	worker := s.Workers[0]
	s.start(worker)
	s.awaitWork("v1", s.All()...)

	s.awaitCommand(worker, "THE CLUSTER IS PAUSED", "pause")
	s.awaitCommand(worker, "no longer paused", "resume")
	s.awaitCommand(worker, "does not list", "inflight", "list")

	s.awaitAll()
	s.install(s.adapter("v2"), s.All()...)
	s.awaitCommand(worker, worker.ID, "reload", "--all")
	s.awaitWork("v2", s.All()...)

	s.awaitAll()
	eventually(t, "a stop prints the counters of all nodes", func() error {
		out, err := worker.Command(t.Context(), "workflow", "stop", "orders")
		if err != nil {
			return err
		}
		status, err := settled(t, s.Cluster).Status(t.Context())
		var produced uint64
		for _, share := range status.GetShares() {
			produced += share.Workflows[0].Produced
		}
		if words := strings.Fields(strings.Split(out, "\n")[1]); err == nil && (produced == 0 || words[3] != fmt.Sprint(produced)) {
			err = fmt.Errorf("the nodes have produced %d:\n%s", produced, out)
		}
		return err
	})

	settled(t, s.Cluster)
	s.awaitCommand(worker, " leads in term ", "handover")

	for _, node := range s.Nodes {
		node.Kill()
	}
	if _, err := worker.Command(t.Context(), "resume"); err == nil || !strings.Contains(err.Error(), "run on a node that is not a worker: bootstrap resume") {
		t.Errorf("resume without a master: %v", err)
	}
}

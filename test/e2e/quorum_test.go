package e2e_test

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// safeCluster makes the recommended cluster: three voters, a key, and mirrors on disk. It is not started.
func safeCluster(tb testing.TB, extra map[string]string) *cluster.Cluster {
	tb.Helper()
	key := filepath.Join(tb.TempDir(), "cluster.keys")
	properties := map[string]string{"failover.members": "3", "failover.key.file": key, "cachesync.store": "disk"}
	maps.Copy(properties, extra)
	c := newCluster(tb, cluster.Options{Nodes: 3, Properties: properties})
	if out, err := c.Nodes[0].Command(within(tb), "keygen", "-o", key); err != nil {
		tb.Fatal(out, err)
	}
	return c
}

// mayVote fails during the detection time after a voter's start, in which it grants no claim.
func mayVote(status *controlv1.StatusResponse) error {
	if since := status.GetRoleSinceNanos(); since <= status.GetPatienceNanos() {
		return fmt.Errorf("it has been a standby for %v", time.Duration(since))
	}
	return nil
}

// TestGainQuorumWhileWorking restarts the standbys with failover.members=3 and then hands over. While only one of them has the setting,
// a handover to it is refused and the master keeps its term.
func TestGainQuorumWhileWorking(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Options{Nodes: 3})
	first := up(t, c)
	want := feed(t, c, "before", 20)
	restart := func(node *cluster.Node) {
		t.Helper()
		if err := node.Terminate(); err != nil {
			t.Fatal(err)
		}
		if _, err := node.Wait(within(t)); err != nil {
			t.Fatal(err)
		}
		if err := node.Start("-Dfailover.members=3"); err != nil {
			t.Fatal(err)
		}
	}
	standbys := others(c, first)
	restart(standbys[0])
	eventually(t, "the master reports why the standby cannot lead", func() error {
		for _, p := range wholeStatus(t, first).GetElection().GetPeers() {
			if p.GetNodeId() == standbys[0].ID && strings.Contains(p.GetObstacle(), "have not been enrolled") {
				return nil
			}
		}
		return errors.New("it does not")
	})
	refuses(t, first, standbys[0].ID+": ", "handover", standbys[0].ID)
	restart(standbys[1])
	vote(t, standbys[0], c.Nodes...)
	vote(t, standbys[1], c.Nodes...)
	maps.Copy(want, feed(t, c, "meanwhile", 20))
	drained(t, c)
	if terms := intact(t, c, want).Takeovers(); terms != 0 {
		t.Errorf("%d takeovers before the handover", terms)
	}
	eventually(t, "the handover succeeds", func() error {
		_, err := first.Command(within(t), "handover")
		return err
	})
	restart(first)
	vote(t, first, c.Nodes...)
	maps.Copy(want, feed(t, c, "after", 20))
	drained(t, c)
	stop(t, c)
	intact(t, c, want)
}

//go:build unix

package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestMirrorOnNATS: with nats.mirror=true messages survive the loss of all nodes. Some are in flight in a service, others wherever the kills
// meet them, and no source has any of them still. The nodes that go on know nothing, and have other folders and other names.
func TestMirrorOnNATS(t *testing.T) {
	t.Parallel()
	const held = 12
	b := newBroker(t, 2*time.Minute)
	dir := t.TempDir()
	nats, err := binaries(t).WithElection(t.Context(), t.TempDir(), "nats")
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, cluster.Options{
		Nodes: 6, Dir: dir, Adapter: heldAdapter(dir), Binaries: nats, Election: "nats",
		Properties: map[string]string{"nats.url": b.url, "nats.replicas": "1", "nats.mirror": "true", "failover.delay": "500"},
	})
	hold := filepath.Join(dir, "hold")
	if err := os.WriteFile(hold, []byte("hold"), 0o600); err != nil {
		t.Fatal(err)
	}
	start := func(nodes []*cluster.Node) {
		for _, node := range nodes {
			if err := node.Start(); err != nil {
				t.Fatal(err)
			}
		}
	}
	first, elsewhere := c.Nodes[:3], c.Nodes[3:]
	start(first)
	master := atWork(t, c)
	want := feed(t, c, "held", held)
	drained(t, c)
	inflight := func(node *cluster.Node, n uint64) {
		t.Helper()
		eventually(t, fmt.Sprintf("%s has %d messages in flight", node.ID, n), func() error {
			status, err := node.Status(t.Context())
			if have := status.GetMirror().GetEntries(); err == nil && have != n {
				err = fmt.Errorf("%d are", have)
			}
			return err
		})
	}
	inflight(master, held)
	for _, standby := range first {
		inflight(standby, held)
	}

	journals := c.Journals()
	come := func() {
		t.Helper()
		eventually(t, "files come out", func() error {
			writes, err := journals.Next()
			if err == nil && len(writes) == 0 {
				err = errors.New("none so far")
			}
			return err
		})
	}
	maps.Copy(want, feed(t, c, "first", 1000))
	come()
	master.Kill()
	next := successor(t, &cluster.Cluster{Nodes: first}, master)
	if err := master.Start(); err != nil {
		t.Fatal(err)
	}

	maps.Copy(want, feed(t, c, "second", 1000))
	// Files come in until after the kill, so that it meets nodes at work however fast they are.
	ctx, cancel := context.WithCancel(t.Context())
	var feeder sync.WaitGroup
	defer feeder.Wait()
	defer cancel()
	feeder.Go(func() { keepFeeding(ctx, t, c, want) })
	atWork(t, c)
	come()
	killAll(t, first...)
	cancel()
	feeder.Wait()
	if err := os.Remove(hold); err != nil {
		t.Fatal(err)
	}

	start(elsewhere)
	last := atWork(t, c)
	line, err := last.Log.Await(within(t), 0, "the mirror has been taken over")
	if err != nil {
		t.Fatal(err)
	}
	if n, _ := line.Attrs["in_flight"].(float64); n < held {
		t.Errorf("%s has taken %v messages over, want at least %d", last.ID, line.Attrs["in_flight"], held)
	}
	drained(t, c)
	inflight(last, 0)
	stop(t, c)
	result := intact(t, c, want)
	t.Logf("%d messages; %s was killed, then %s led, then all were killed; %s found %v in flight; terms %v",
		result.Messages, master.ID, next.ID, last.ID, line.Attrs["in_flight"], result.Terms)
}

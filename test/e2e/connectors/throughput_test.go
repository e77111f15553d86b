//go:build unix

package connectors_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// throughput compares the recommended set-up with the bare client library. Each moves -messages messages of 1 KiB that wait in the
// source. Run it with -benchtime=1x.
type throughput struct {
	// Cluster has the adapter file.
	Cluster cluster.Options
	// Workflow is the id of the workflow. It is stopped while the source is filled.
	Workflow string
	// Put adds messages to the source of the workflow.
	Put func(ctx context.Context, contents []string) error
	// Arrived returns how many messages the receiver of the workflow has. It is polled, so it should be cheap.
	Arrived func(ctx context.Context) (int, error)
	// Bare fills a source of its own with the contents, and returns a function that moves them with the client library alone, with the
	// same durability and concurrency as the workflow. Only that function is timed.
	Bare func(ctx context.Context, contents []string) (move func() error, err error)
}

func (m throughput) run(b *testing.B) {
	b.Helper()
	c := newCluster(b, m.Cluster.Recommended())
	must(b, c.Start())
	master := settled(b, c)
	// The first round is not timed: Java compiles the broker's code in it, and both sides create what they need.
	sent := *messagesFlag / 5
	m.round(b, master, 0, sent)
	var moved int
	var bare, nodes time.Duration
	for b.Loop() {
		ofBare, ofNodes := m.round(b, master, sent+moved, *messagesFlag)
		moved, bare, nodes = moved+*messagesFlag, bare+ofBare, nodes+ofNodes
	}
	must(b, c.Stop(within(b)))
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(moved)/nodes.Seconds(), "msg/s")
	b.ReportMetric(float64(moved)/bare.Seconds(), "bare-msg/s")
	b.ReportMetric(bare.Seconds()/nodes.Seconds(), "of-bare")
}

// round moves n messages with the bare client, and then with the nodes, which have moved sent messages before.
func (m throughput) round(b *testing.B, master *cluster.Node, sent, n int) (bare, nodes time.Duration) {
	b.Helper()
	contents := numbered(sent, n)
	for i, content := range contents {
		contents[i] = content + "\n" + strings.Repeat("x", 1023-len(content))
	}
	_, err := master.Command(within(b), "workflow", "stop", m.Workflow)
	must(b, err)

	move, err := m.Bare(b.Context(), contents)
	must(b, err)
	begun := time.Now()
	must(b, move())
	bare = time.Since(begun)

	must(b, m.Put(b.Context(), contents))
	begun = time.Now()
	_, err = master.Command(within(b), "workflow", "start", m.Workflow)
	must(b, err)
	time.Sleep(bare / 2) // counting takes the server's time, which the bare client has had for itself
	eventually(b, "all messages have arrived", func() error {
		arrived, err := m.Arrived(b.Context())
		if err == nil && arrived < sent+n {
			time.Sleep(bare / 50)
			err = fmt.Errorf("%d of %d have", arrived, sent+n)
		}
		return err
	})
	return bare, time.Since(begun)
}

//go:build unix

package connectors_test

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// throughput compares a master that has a standby with the bare client library. Each moves -messages messages of 1 KiB that wait in the
// source. Run it with -benchtime=1x.
type throughput struct {
	// Cluster has the adapter file. Nodes is 2 by default.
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
	m.Cluster.Nodes = cmp.Or(m.Cluster.Nodes, 2)
	c := newCluster(b, m.Cluster)
	must(b, c.Start())
	master := settled(b, c)
	var sent int
	var bare, nodes time.Duration
	for b.Loop() {
		contents := numbered(sent, *messagesFlag)
		for i, content := range contents {
			contents[i] = content + "\n" + strings.Repeat("x", 1023-len(content))
		}
		sent += len(contents)
		_, err := master.Command(within(b), "workflow", "stop", m.Workflow)
		must(b, err)

		move, err := m.Bare(b.Context(), contents)
		must(b, err)
		begun := time.Now()
		must(b, move())
		bare += time.Since(begun)

		must(b, m.Put(b.Context(), contents))
		begun = time.Now()
		_, err = master.Command(within(b), "workflow", "start", m.Workflow)
		must(b, err)
		eventually(b, "all messages have arrived", func() error {
			arrived, err := m.Arrived(b.Context())
			if err == nil && arrived < sent {
				err = fmt.Errorf("%d of %d have", arrived, sent)
			}
			return err
		})
		nodes += time.Since(begun)
	}
	must(b, c.Stop(within(b)))
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(sent)/nodes.Seconds(), "msg/s")
	b.ReportMetric(float64(sent)/bare.Seconds(), "bare-msg/s")
	b.ReportMetric(bare.Seconds()/nodes.Seconds(), "of-bare")
}

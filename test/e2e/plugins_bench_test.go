package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// pluginsRound is how long a node carries messages before it is the other one's turn.
const pluginsRound = 2 * time.Second

// BenchmarkPlugins is what plugins cost a whole workflow: a node with the failover and the metrics plugin and all aspects, and one
// with none of them, real binaries, in turns, two messages in flight, no mirror. steps is what there is besides the plugins:
// generate, three mappings, drop. http has an output of users: generate, a mapping, http_client to a server on this machine.
func BenchmarkPlugins(b *testing.B) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }))
	b.Cleanup(server.Close)
	binaries(b) // or skip
	lib := library(b, true, func(lib string) error {
		return cluster.BuildCommand(b.Context(), filepath.Join(lib, "metrics"), "plugins/metrics")
	})
	with, without := pluginNode(b, lib, server.URL, true), pluginNode(b, lib, server.URL, false)
	for _, workflow := range []string{"steps", "http"} {
		b.Run(workflow, func(b *testing.B) {
			sides := []*benchNode{with, without}
			for _, side := range sides {
				side.carry(b, workflow) // the first messages wait for what is made at the first use
			}
			var ratios, rates []float64
			for b.Loop() {
				slices.Reverse(sides)
				rate := map[*benchNode]float64{}
				for _, side := range sides {
					rate[side] = side.carry(b, workflow)
				}
				ratios, rates = append(ratios, rate[with]/rate[without]), append(rates, rate[without])
			}
			slices.Sort(ratios)
			slices.Sort(rates)
			b.ReportMetric(0, "ns/op") // That of the loop, which means nothing here.
			b.ReportMetric(rates[len(rates)/2], "msgs/s-without")
			b.ReportMetric(ratios[len(ratios)/2], "with/without")
		})
	}
	for _, side := range []*benchNode{with, without} {
		_ = side.control.Close()
		stop(b, side.cluster)
	}
}

// benchNode is a running node whose workflows are stopped.
type benchNode struct {
	*cluster.Node
	cluster *cluster.Cluster
	control *cluster.Control
}

func pluginNode(b *testing.B, lib cluster.Binaries, url string, plugins bool) *benchNode {
	b.Helper()
	c := newCluster(b, cluster.Options{Nodes: 1, Binaries: lib, Properties: map[string]string{"cachesync.enabled": "false"}, Adapter: fmt.Sprintf(`adapter:
  id: bench
  channels:
    - id: c
      workflows:
        - id: steps
          pool: 2
          consumer: {generate: {interval: '', mapping: 'root = {"a": 1}'}}
          services:
            - {id: s0, mapping: 'root = this.merge({"step": "0"})'}
            - {id: s1, mapping: 'root = this.merge({"step": "1"})'}
            - {id: s2, mapping: 'root = this.merge({"step": "2"})'}
          producer: {drop: {}}
        - id: http
          pool: 2
          consumer: {generate: {interval: '', mapping: 'root = {"a": 1}'}}
          services:
            - {id: s0, mapping: 'root = this.merge({"step": "0"})'}
          producer: {http_client: {url: '%s', verb: POST}}
`, url)})
	node := &benchNode{Node: c.Nodes[0], cluster: c}
	args := []string{"-agent:metrics=listen=127.0.0.1:0"}
	if !plugins {
		args = nil
		if err := os.WriteFile(node.ConfigFile("profiler.properties"), nil, 0o644); err != nil {
			b.Fatal(err)
		}
	}
	if err := node.Start(args...); err != nil {
		b.Fatal(err)
	}
	var err error
	if node.control, err = node.Control(); err != nil {
		b.Fatal(err)
	}
	for _, workflow := range []string{"steps", "http"} {
		eventually(b, workflow+" stops", func() error {
			_, err := node.Command(within(b), "workflow", "stop", workflow)
			return err
		})
	}
	return node
}

// carry runs a workflow for a while, and returns how many messages it has produced a second.
func (n *benchNode) carry(b *testing.B, workflow string) float64 {
	b.Helper()
	ctx := within(b)
	before, err := n.produced(ctx, workflow)
	if err != nil {
		b.Fatal(err)
	}
	if _, err := n.Command(ctx, "workflow", "start", workflow); err != nil {
		b.Fatal(err)
	}
	first := before
	for first == before { // it has not begun
		time.Sleep(10 * time.Millisecond)
		if first, err = n.produced(ctx, workflow); err != nil {
			b.Fatal(err)
		}
	}
	began := time.Now()
	time.Sleep(pluginsRound) // To ask meanwhile would cost time, and most where a plugin is asked, too.
	last, err := n.produced(ctx, workflow)
	took := time.Since(began)
	if err != nil {
		b.Fatal(err)
	}
	if _, err := n.Command(ctx, "workflow", "stop", workflow); err != nil {
		b.Fatal(err)
	}
	return float64(last-first) / took.Seconds()
}

func (n *benchNode) produced(ctx context.Context, workflow string) (uint64, error) {
	status, err := n.control.Status(ctx)
	if err != nil {
		return 0, err
	}
	for _, w := range status.GetWorkflows() {
		if w.GetId() == workflow {
			return w.GetProduced(), nil
		}
	}
	return 0, errors.New("no workflow " + workflow)
}

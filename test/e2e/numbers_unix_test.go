//go:build unix

package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

func TestNumbersOnNATS(t *testing.T) {
	t.Parallel()
	b := newBroker(t, time.Minute)
	nats, err := binaries(t).WithElection(t.Context(), t.TempDir(), "nats")
	check(t, err)
	n := newNumberedLines(t, cluster.Options{
		Nodes: 1, Binaries: nats, Election: "nats",
		Properties: map[string]string{"nats.url": b.url, "nats.replicas": "1", "nats.mirror": "true", "failover.delay": "500"},
	})
	master := up(t, n.Cluster)
	n.feed("a b")
	n.await("a1 b2")
	master.Kill()
	check(t, master.Start())
	n.feed("c")
	n.await("c3")
	stop(t, n.Cluster)

	check(t, os.RemoveAll(filepath.Join(master.Dir, "data")))
	up(t, n.Cluster)
	n.feed("d")
	n.await("d4")
	stop(t, n.Cluster)

	for name := range b.js.StreamNames(within(t)).Name() {
		if !strings.HasPrefix(name, "KV_") { // the election stays
			check(t, b.js.DeleteStream(within(t), name))
		}
	}
	up(t, n.Cluster)
	awaitOutput(t, master, "health", "raise the counter invoices")
	stop(t, n.Cluster)
}

func TestCounterWaitsAfterADamagedMirror(t *testing.T) {
	t.Parallel()
	n := newNumberedLines(t, cluster.Options{}.Recommended())
	up(t, n.Cluster)
	n.feed("a")
	n.await("a1")
	stop(t, n.Cluster)

	for _, node := range n.Nodes {
		manifests, _ := filepath.Glob(filepath.Join(node.Dir, "data", "mirror", "*", "MANIFEST-*"))
		for _, manifest := range manifests {
			check(t, os.WriteFile(manifest, []byte(strings.Repeat("damaged", 100)), 0o600))
		}
		check(t, node.Start())
	}
	for _, node := range n.Nodes {
		awaitOutput(t, node, "accept-loss", "restart")
	}
	stop(t, n.Cluster)
	node := up(t, n.Cluster)
	n.feed("b")
	awaitOutput(t, node, "health", "raise the counter invoices")
	awaitOutput(t, node, "counter raise invoices --next 20", "ready")
	n.await("b20")
	stop(t, n.Cluster)
}

// TestCounterWaitsAfterAMasterThatRecordedNothing has the first master with the empty mirror run no workflows, which leaves what its crash
// before the first write would.
func TestCounterWaitsAfterAMasterThatRecordedNothing(t *testing.T) {
	t.Parallel()
	n := newNumberedLines(t, cluster.Options{Nodes: 1, Properties: map[string]string{"cachesync.store": "disk"}})
	node := up(t, n.Cluster)
	n.feed("a")
	n.await("a1")
	stop(t, n.Cluster)

	check(t, os.RemoveAll(filepath.Join(node.Dir, "data", "mirror")))
	check(t, node.Start("-Dcluster.name="+n.Name, "-Dworkload.command=sleep 600", "-Dcachesync.enabled=true"))
	awaitOutput(t, node, "takeovers -o json", "its mirror is empty")
	node.Kill()
	up(t, n.Cluster)
	n.feed("b")
	awaitOutput(t, node, "health", "raise the counter invoices, because a master has begun with an incomplete mirror")
	stop(t, n.Cluster)
}

// TestCounterWaitsAfterAnOldCopyOfTheMirror has the same stand-in for a crash, and a quorum.
func TestCounterWaitsAfterAnOldCopyOfTheMirror(t *testing.T) {
	t.Parallel()
	n := newNumberedLines(t, cluster.Options{}.Recommended())
	mirrorOf := func(node *cluster.Node) string { return filepath.Join(node.Dir, "data", "mirror") }
	up(t, n.Cluster)
	n.feed("a")
	n.await("a1")
	stop(t, n.Cluster)
	for _, node := range n.Nodes {
		check(t, os.CopyFS(filepath.Join(node.Dir, "copy"), os.DirFS(mirrorOf(node))))
	}
	up(t, n.Cluster)
	n.feed("b")
	n.await("b2")
	stop(t, n.Cluster)

	for _, node := range n.Nodes {
		check(t, os.RemoveAll(mirrorOf(node)))
		check(t, os.Rename(filepath.Join(node.Dir, "copy"), mirrorOf(node)))
		check(t, node.Start("-Dcluster.name="+n.Name, "-Dworkload.command=sleep 600", "-Dcachesync.enabled=true"))
	}
	awaitOutput(t, settled(t, n.Cluster), "takeovers -o json", "its mirror ends in term")
	stop(t, n.Cluster)
	master := up(t, n.Cluster)
	n.feed("c")
	awaitOutput(t, master, "health", "raise the counter invoices")
	awaitOutput(t, master, "counter raise invoices --next 3", "ready")
	n.await("c3")
	master.Kill()
	check(t, master.Start())
	n.feed("d")
	n.await("d4")
	stop(t, n.Cluster)
}

// handlerAdapter numbers the lines that fail. Its on-error records each attempt, and waits while the file hold exists.
const handlerAdapter = `adapter:
  id: e2e
  channels:
    - workflows:
        - id: invoices
          consumer: {fs: {directory: %[1]s/in, poll: 20ms, quiet: 0s}}
          services:
            - unarchive: {format: lines}
            - %[2]s
          producer: %[3]s
          on-error:
            services:
              - next_number: {name: rejections}
              - mapping: root = content().string() + @number
              - command: {name: sh, args_mapping: 'root = ["-c", "tee -a %[1]s/attempts; echo >> %[1]s/attempts; while [ -e %[1]s/hold ]; do sleep 0.05; done"]'}
            producer: {fs: {directory: %[1]s/out}}
`

func TestFailedPartKeepsItsNumberInAnOnError(t *testing.T) {
	t.Parallel()
	const refuses = `mapping: 'root = if content() != "good" { throw("bad") }'`
	for name, steps := range map[string][2]string{
		"service":  {refuses, "{drop: {}}"},
		"producer": {"noop: {}", `{fs: {directory: good, create: true, name: '${! if content() == "good" { "good" } else { throw("bad") } }'}}`},
	} {
		t.Run(name, func(t *testing.T) { interruptOnError(t, steps[0], steps[1]) })
	}
}

func interruptOnError(t *testing.T, service, producer string) {
	t.Parallel()
	options := cluster.Options{Dir: shortDir(t)}.Recommended()
	options.Adapter = fmt.Sprintf(handlerAdapter, filepath.ToSlash(options.Dir), service, producer)
	n := &numberedLines{resentOrders: resentOrders{newCluster(t, options), t}}
	hold := filepath.Join(n.Dir, "hold")
	check(t, os.WriteFile(hold, nil, 0o600))
	awaitAttempts := func(count int) (attempts []string) {
		check(t, cluster.Poll(within(t), func() error {
			text, _ := os.ReadFile(filepath.Join(n.Dir, "attempts"))
			if attempts = strings.Fields(string(text)); len(attempts) < count {
				return fmt.Errorf("the attempts are %q", attempts)
			}
			return nil
		}))
		return attempts
	}
	master := up(t, n.Cluster)
	n.feed("good a b")
	awaitAttempts(1)
	master.Kill()
	check(t, master.Start())
	if attempts := awaitAttempts(2); attempts[0] != "a1" || attempts[1] != "a1" && attempts[1] != "b2" {
		t.Errorf("the attempts are %q", attempts)
	}
	check(t, os.Remove(hold))
	n.await("a1 b2")
	stop(t, n.Cluster)
}

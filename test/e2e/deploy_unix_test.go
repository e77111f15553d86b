//go:build unix

package e2e_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/freeport"
)

// deployProperties are those that init --members 3 writes for deployments.
var deployProperties = map[string]string{"adapter.deploy": "true", "failover.members": "3", "cachesync.store": "disk"}

func writeConfig(t *testing.T, node *cluster.Node, name, text string) {
	t.Helper()
	if err := os.WriteFile(node.ConfigFile(name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// oneRelease waits until all nodes run the same release, and returns the master.
func oneRelease(t *testing.T, c *cluster.Cluster) *cluster.Node {
	t.Helper()
	eventually(t, "all nodes run one release", func() error {
		var digests []string
		for _, node := range c.Nodes {
			status, err := node.Status(within(t))
			if err != nil {
				return err
			}
			digests = append(digests, status.AdapterDigest)
		}
		if digests = slices.Compact(digests); len(digests) > 1 {
			return fmt.Errorf("they run %.12s", digests)
		}
		return nil
	})
	return settled(t, c)
}

// moveRoleTo hands over until a node is the master. Another standby wins if the named one misses its claim window.
func moveRoleTo(t *testing.T, c *cluster.Cluster, node *cluster.Node) {
	t.Helper()
	eventually(t, node.ID+" is the master", func() error {
		if master := settled(t, c); master != node {
			if done := handOver(t, master, node.ID); done.To != node.ID {
				return fmt.Errorf("handed over: %v", done)
			}
		}
		return nil
	})
}

// TestDeploy changes a cluster from one standby, which alone has the files.
func TestDeploy(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	adapter := func(mapping string) string {
		return fmt.Sprintf(`adapter:
  id: e2e
  variables: [site.properties]
  channels:
    - workflows:
        - id: orders
          consumer: {fs: {directory: %q, poll: 20ms}}
          services: [{id: map, mapping: '%s'}]
          producer: {fs: {directory: %q, name: '${! @fs_name }'}}
`, filepath.Join(dir, "in"), mapping, filepath.Join(dir, "out"))
	}
	c := newCluster(t, cluster.Options{Nodes: 3, Keyed: true, Dir: dir, Adapter: adapter(`root = "first"`), Properties: deployProperties})
	for _, node := range c.Nodes {
		writeConfig(t, node, "site.properties", node.ID+"=defined")
	}
	master := up(t, c)
	author, late := others(c, master)[0], others(c, master)[1]
	stamps := func(want string) {
		t.Helper()
		name := strconv.Itoa(c.Fed())
		if err := c.Feed(name, []byte(name)); err != nil {
			t.Fatal(err)
		}
		drained(t, c)
		if got, err := os.ReadFile(filepath.Join(dir, "out", name)); err != nil || string(got) != want {
			t.Fatalf("message %s is %q, want %q; %v", name, got, want, err)
		}
	}
	mapped := adapter(`from "config/order.blobl"`)
	writeAdapter(t, author, mapped)
	writeConfig(t, author, "order.blobl", `root = "draft"`)
	expectCommand(t, author, true, "is not shown because only its owner can read it", "deploy", "--dry-run")
	if err := os.Chmod(author.ConfigFile("order.blobl"), 0o644); err != nil {
		t.Fatal(err)
	}
	expectCommand(t, author, true, `+root = "draft"`, "deploy", "--dry-run")
	writeConfig(t, author, "order.blobl", `root = "second"`)
	expectCommand(t, author, true, `+root = "second"`, "deploy", "--dry-run")
	// Only the author makes the diff, and the result of each node has it.
	if report, err := author.Command(within(t), "deploy", "--dry-run", "-o", "json"); err != nil || strings.Count(report, `+root = \"second\"`) != len(c.Nodes) {
		t.Errorf("want the diff for each node; got %s, %v", report, err)
	}
	stamps("first")
	expectCommand(t, author, true, "changed: orders", "deploy")
	expectCommand(t, master, true, "nothing was changed", "reload") // its own files are older
	expectCommand(t, master, false, "may revert its changes", "deploy")
	expectCommand(t, master, true, `-root = "second"`, "deploy", "--dry-run", "--force")
	expectCommand(t, master, true, "on node "+author.ID, "status")
	stamps("second")

	// The check fails on the master alone.
	port := freeport.For(t)
	taken, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		t.Fatal(err)
	}
	const server = "        - {id: %[1]s, consumer: {http_server: {address: '%[1]s:%[2]d', path: /%[1]s}}, producer: {drop: {}}}\n"
	writeAdapter(t, author, mapped+fmt.Sprintf(server, "localhost", port)+fmt.Sprintf(server, "127.0.0.1", port))
	expectCommand(t, author, false, "nothing was changed", "deploy")
	// With the port free, only the start reveals that both workflows need it.
	_ = taken.Close()
	expectCommand(t, author, false, "the cluster goes back", "deploy")
	oneRelease(t, c)
	stamps("second")

	// A node misses a deployment, and returns with the file of another adapter.
	if err := late.Terminate(); err != nil {
		t.Fatal(err)
	}
	if _, err := late.Wait(within(t)); err != nil {
		t.Fatal(err)
	}
	writeAdapter(t, author, mapped)
	writeConfig(t, author, "order.blobl", `root = "third"`)
	expectCommand(t, author, true, "it catches up", "deploy")
	writeAdapter(t, late, strings.Replace(adapter(`root = "example"`), "id: e2e", "id: example", 1))
	if err := late.Start(); err != nil {
		t.Fatal(err)
	}
	oneRelease(t, c)
	moveRoleTo(t, c, late)
	stamps("third")

	settled(t, c)
	expectCommand(t, late, true, "changed: orders", "deploy", "--previous")
	stop(t, c)
	up(t, c)
	stamps("second")
	writeConfig(t, author, "site.properties", "PASSWORD=rotated")
	expectCommand(t, author, true, "", "reload")
	expectCommand(t, author, false, "would undo an older change", "deploy", "--previous")
	stop(t, c)
}

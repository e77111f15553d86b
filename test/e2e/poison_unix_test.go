//go:build unix

package e2e_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// A message that kills whoever works on it, here by a service that does so with SIGKILL, is held before long, and all others come out.
// Dead nodes are started again, as systemd would. Of three nodes there is always one that still has the mirror; two need it on disk.
func TestPoisonMessage(t *testing.T) {
	t.Parallel()
	t.Run("three nodes", func(t *testing.T) { poison(t, 3, nil) })
	t.Run("two nodes with disks", func(t *testing.T) { poison(t, 2, map[string]string{"cachesync.store": "disk"}) })
}

func poison(t *testing.T, nodes int, properties map[string]string) {
	t.Helper()
	dir := t.TempDir()
	// The parent of the command is the shim, and the parent of that is the node.
	text := strings.Replace(cluster.Adapter(dir, cluster.AdapterOptions{}), "          producer:\n", `            - id: deadly
              switch:
                - check: this.name == "poison"
                  processors: [{command: {name: sh, args_mapping: 'root = ["-c", "kill -9 $(cut -d\" \" -f4 /proc/$PPID/stat || ps -o ppid= -p $PPID)"]'}}]
          producer:
`, 1)
	c := newCluster(t, cluster.Options{Nodes: nodes, Dir: dir, Adapter: text, Properties: properties})
	up(t, c)
	want := feed(t, c, "before", 40)
	if err := c.Feed("poison", []byte("poison")); err != nil {
		t.Fatal(err)
	}
	for name, sum := range feed(t, c, "behind", 40) {
		want[name] = sum
	}
	deaths := 0
	eventually(t, "the message is held", func() error {
		for _, node := range c.Nodes {
			if !node.Running() {
				deaths++
				if err := node.Start(); err != nil {
					return err
				}
			}
		}
		for _, node := range c.Nodes {
			out, err := node.Command(within(t), "failed", "list")
			if err == nil && strings.Contains(out, "it may be what ends them") {
				return nil
			}
		}
		return errors.New("nobody says so")
	})
	t.Logf("%d nodes died", deaths)
	master := settled(t, c)
	list := askJSON(t, master, &controlv1.ListInflightResponse{}, "inflight", "list")
	waits := func(m *controlv1.InflightMessage) bool {
		return m.State == "held" && strings.Contains(m.Reason, "step deadly")
	}
	poison := slices.IndexFunc(list.Messages, waits)
	if poison < 0 {
		t.Fatalf("%v", list)
	}
	eventually(t, "all others are through", func() error {
		result, err := c.Verify(want)
		if err == nil && result.Lost > 0 {
			err = fmt.Errorf("%d of %d are not", result.Lost, len(want))
		}
		return err
	})
	if _, err := master.Command(within(t), "failed", "drop", list.Messages[poison].MessageId); err != nil {
		t.Error(err)
	}
	drained(t, c)
	stop(t, c)
	intact(t, c, want)
}

package e2e_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// syncBudget is the most disk syncs of a new master before its first output. A sync counts for the first row that matches it.
var syncBudget = []struct {
	what, pattern string
	most          int
}{
	{"the background", `/data(>|/\.?mirror-term|/takeovers|/probe|/history|/audit|/\.(health|incidents|activity|clock))`, 100},
	{"term and vote, in place", `fdatasync.*/data/failover/(term|vote)>`, 3},
	{"the mirror", `/data/mirror/`, 5},
	{"the input folder", `/in>`, 1},
	{"the output folder", `/out[/>]`, 7},
	{"anything else", ``, 0},
}

// TestSyncsOfATakeover guards the time of a takeover by a count, which does not depend on the machine.
func TestSyncsOfATakeover(t *testing.T) {
	t.Parallel()
	// With -D the node keeps its process id, and strace ends with it.
	strace := strings.Fields("strace -D -f -y -qq --seccomp-bpf -e signal=none -e trace=/sync|rename|^link -o")
	if out, err := exec.CommandContext(t.Context(), strace[0], append(strace[1:], os.DevNull, "true")...).CombinedOutput(); err != nil || len(out) > 0 {
		t.Skipf("it needs strace, and the permission to trace: %v %s", err, out)
	}
	c := newCluster(t, cluster.Options{
		Nodes: 3, Keyed: true, Properties: map[string]string{"failover.members": "3", "cachesync.store": "disk", "failover.delay": "1000"},
		Prefix: func(string) []string { return slices.Concat(strace, []string{"trace"}) },
	})
	var excess string
	for round := range 3 { // a stall can cost a further election, but cannot save a sync
		if excess = overSyncBudget(t, syncsOfATakeover(t, c, round)); excess == "" {
			return
		}
	}
	t.Error(excess)
}

// syncsOfATakeover kills the master, and returns a line for each sync of its successor before the first output.
func syncsOfATakeover(t *testing.T, c *cluster.Cluster, round int) string {
	t.Helper()
	trace := func(node *cluster.Node) string {
		text, err := os.ReadFile(filepath.Join(node.Dir, "trace"))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	master := up(t, c)
	feed(t, c, fmt.Sprint("before", round), 1)
	drained(t, c)
	steady(t, c, master)
	from := map[*cluster.Node]int{}
	for _, node := range c.Nodes {
		from[node] = len(trace(node))
	}
	master.Kill()
	feed(t, c, fmt.Sprint("after", round), 1)
	next := settled(t, c)
	var calls string
	eventually(t, "the new master renames a staged file", func() error {
		var found bool
		if calls, _, found = strings.Cut(trace(next)[from[next]:], `.tmp", `); !found {
			return errors.New("it has not")
		}
		return nil
	})
	return strings.Join(regexp.MustCompile(`\w*sync\w*\(.*\n`).FindAllString(calls, -1), "")
}

// overSyncBudget describes the rows of syncBudget that are exceeded.
func overSyncBudget(t *testing.T, syncs string) (excess string) {
	t.Helper()
	if !strings.Contains(syncs, "/failover/vote>") {
		t.Errorf("the vote was not synced in place:\n%s", syncs)
	}
	for _, row := range syncBudget {
		lines := regexp.MustCompile(`.*` + row.pattern + `.*\n`)
		found := lines.FindAllString(syncs, -1)
		syncs = lines.ReplaceAllString(syncs, "")
		t.Logf("%d syncs for %s", len(found), row.what)
		if len(found) > row.most {
			excess += fmt.Sprintf("more than %d syncs for %s:\n%s", row.most, row.what, strings.Join(found, ""))
		}
	}
	return excess
}

package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestSeveralProducersOverATakeover: each good line reaches both of two folders once, although the master is killed while files flow.
func TestSeveralProducersOverATakeover(t *testing.T) {
	t.Parallel()
	dir := shortDir(t)
	lines := &cluster.Lines{In: filepath.Join(dir, "in"), Out: filepath.Join(dir, "out"), Journal: "data/journal.log"}
	copies := filepath.Join(dir, "copies")
	start, producer, _ := strings.Cut(strings.TrimSuffix(lines.Workflow(), "}"), "producer: ")
	workflow := fmt.Sprintf("%sproducer: {all: [%s, {fs: {directory: %s, create: true}}]}}", start, producer, filepath.ToSlash(copies))
	c := newCluster(t, cluster.Options{Dir: dir, Nodes: 3, Adapter: "adapter:\n  id: e2e\n  channels:\n    - workflows:\n        " + workflow + "\n"})
	up(t, c)
	journals := c.Journals()
	stopFeeding := startFeeding(t, c, lines)
	node := c.Node(writer(t, journals, "", time.Now()))
	ended := time.Now()
	if err := killed(node); err != nil {
		t.Fatal(err)
	}
	writer(t, journals, node.ID, ended)
	if _, err := node.Wait(within(t)); err != nil {
		t.Fatal(err)
	}
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	settled(t, c)
	stopFeeding()
	drained(t, c)
	list, err := failedMessages(t, settled(t, c))
	if err != nil {
		t.Fatal(err)
	}
	var failures []string
	for _, m := range list {
		failures = append(failures, m.Error)
	}
	stop(t, c)
	summary, faults, err := lines.Check(c, failures)
	if t.Log(summary); err != nil || len(faults) > 0 {
		t.Fatal(faults, err)
	}
	if first, second := visibleFiles(t, lines.Out), visibleFiles(t, copies); len(first) == 0 || !slices.Equal(first, second) {
		t.Errorf("the first folder has %q, the second %q", first, second)
	}
}

// visibleFiles returns the name and content of each file in a folder that is not hidden.
func visibleFiles(t *testing.T, dir string) (files []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), ".") {
			continue
		}
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, entry.Name()+": "+string(content))
	}
	return files
}

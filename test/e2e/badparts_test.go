package e2e_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestBadPartsOverTakeovers: files of several lines flow, and one file in ten has a line that no service takes, while masters are killed
// and stopped. Each term accounts for all that it has had.
func TestBadPartsOverTakeovers(t *testing.T) {
	t.Parallel()
	dir := shortDir(t)
	lines := &cluster.Lines{In: filepath.Join(dir, "in"), Out: filepath.Join(dir, "out"), Journal: "data/journal.log"}
	c := newCluster(t, cluster.Options{
		Dir: dir, Nodes: 3, Adapter: "adapter:\n  id: e2e\n  channels:\n    - workflows:\n        " + lines.Workflow() + "\n",
	})
	up(t, c)
	journals := c.Journals()
	for i, end := range []func(*cluster.Node) error{killed, (*cluster.Node).Terminate, killed, killed} {
		stopFeeding := startFeeding(t, c, lines)
		node := c.Node(writer(t, journals, "", time.Now()))
		ended := time.Now()
		if err := end(node); err != nil {
			t.Fatal(err)
		}
		t.Logf("end %d: %s -> %s", i+1, node.ID, writer(t, journals, node.ID, ended))
		if _, err := node.Wait(within(t)); err != nil {
			t.Fatal(err)
		}
		if err := node.Start(); err != nil {
			t.Fatal(err)
		}
		settled(t, c)
		stopFeeding()
		drained(t, c)
		accounted(t, c, lines)
	}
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
	if err != nil {
		t.Fatal(err)
	}
	t.Log(summary)
	for _, fault := range faults[:min(len(faults), 20)] {
		t.Error(fault)
	}
}

// accounted waits until the master knows where each part is that it has had in its term: the last message may still have to leave. What it
// says that it has produced is held against the journal of its producer.
func accounted(t *testing.T, c *cluster.Cluster, lines *cluster.Lines) {
	t.Helper()
	master := settled(t, c)
	eventually(t, master.ID+" has counted right", func() error {
		status, err := master.Status(within(t))
		if err != nil {
			return err
		}
		if err := cluster.CheckAccounts(status, true, nil); err != nil {
			return err
		}
		writes, err := c.JournalsAt(lines.Journal).Next()
		if err != nil {
			return err
		}
		term, written := fmt.Sprintf("%d:%s", status.GetTerm().GetNumber(), status.GetTerm().GetNodeId()), uint64(0)
		for _, write := range writes {
			if write.Term == term {
				written++
			}
		}
		known := uint64(strings.Count(strings.Join(logOf(master), "\n"), `"msg":"message was produced before, nothing is written"`))
		account := status.GetWorkflows()[0].GetAccount()
		if account.GetProduced() < written || account.GetProduced() > written+known {
			return fmt.Errorf("in term %s %d lines were written, and at most %d were there before: %v", term, written, known, account)
		}
		t.Logf("term %s: %v", term, account)
		return nil
	})
}

// logOf are the lines that a node has logged.
func logOf(node *cluster.Node) (lines []string) {
	for _, line := range node.Log.Lines(0) {
		lines = append(lines, line.Raw)
	}
	return lines
}

func killed(node *cluster.Node) error {
	node.Kill()
	return nil
}

// startFeeding feeds files, never many ahead of the nodes, until the function that it returns is called.
func startFeeding(t *testing.T, c *cluster.Cluster, lines *cluster.Lines) (end func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var feeder sync.WaitGroup
	feeder.Go(func() { feedLines(ctx, t, c, lines) })
	end = func() {
		cancel()
		feeder.Wait()
	}
	t.Cleanup(end)
	return end
}

// feedLines feeds files, never many ahead of the nodes, until ctx ends.
func feedLines(ctx context.Context, t *testing.T, c *cluster.Cluster, lines *cluster.Lines) {
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for ctx.Err() == nil {
		waiting, err := c.Waiting()
		for ; err == nil && waiting < 50; waiting++ {
			err = lines.Feed(c)
		}
		if err != nil {
			t.Error(err)
			return
		}
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}

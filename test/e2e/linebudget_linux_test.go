package e2e_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestBudgetOfALine guards the speed by counts, which hardly depend on the machine. Its job is that of BenchmarkEveryday/lines.
func TestBudgetOfALine(t *testing.T) {
	const lines = 30_000
	programs := binaries(t)
	programs.Bootstrap = filepath.Join(t.TempDir(), "bootstrap")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", programs.Bootstrap, "./testdata/counting").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	j := linesJobOn(untunedWith(t, programs, linesWorkflow))
	master, standby := settled(t, j.Cluster), j.Nodes[0]
	if standby == master {
		standby = j.Nodes[1]
	}
	budget := []struct {
		what  string
		limit float64
		count func() uint64
	}{
		{"allocations of the master's host", 200, func() uint64 { return allocationsOf(t, master) }},
		{"records of a standby's log", 0.05, func() uint64 { return storeCommitsOf(t, standby) }},
		{"bytes read by a standby's mirror, which also relays the history", 600, func() uint64 { return mirrorIO(t, standby).read }},
		{"bytes written by that mirror", 1000, func() uint64 { return mirrorIO(t, standby).written }},
	}
	before := make([]uint64, len(budget))
	for i, item := range budget {
		before[i] = item.count()
	}
	j.feed(t, lines)
	awaitCount(t, j.arrived, lines)
	for i, item := range budget {
		used := float64(item.count()-before[i]) / lines
		t.Logf("%.4g %s", used, item.what)
		if used == 0 || used > item.limit {
			t.Errorf("a line costs %.4g %s; the budget is %g", used, item.what, item.limit)
		}
	}
	checkLines(t, j, lines)
}

func allocationsOf(t *testing.T, node *cluster.Node) (count uint64) {
	t.Helper()
	file := filepath.Join(node.Dir, "allocations")
	check(t, errors.Join(os.RemoveAll(file), node.Signal(syscall.SIGWINCH)))
	eventually(t, "the host reports its allocations", func() error {
		text, err := os.ReadFile(file)
		if err == nil {
			count, err = strconv.ParseUint(string(text), 10, 64)
		}
		return err
	})
	return count
}

func storeCommitsOf(t *testing.T, node *cluster.Node) uint64 {
	t.Helper()
	counter, err := os.ReadFile(filepath.Join(node.Dir, "data", "mirror", "v1", "commits"))
	check(t, err)
	return binary.BigEndian.Uint64(counter)
}

// ioCounts are the bytes that a process has passed through files and sockets.
type ioCounts struct{ read, written uint64 }

func mirrorIO(t *testing.T, node *cluster.Node) (counts ioCounts) {
	t.Helper()
	plugin, err := node.PluginProcess(t.Context(), "cachesync")
	check(t, err)
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", plugin.Pid))
	if errors.Is(err, os.ErrNotExist) {
		t.Skip("this kernel does not count the I/O of a process")
	}
	check(t, err)
	_, err = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d", &counts.read, &counts.written)
	check(t, err)
	return counts
}

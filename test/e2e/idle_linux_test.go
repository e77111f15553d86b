package e2e_test

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// BenchmarkElectionIdle is what the election costs while nothing happens, in a cluster of three at the default delay: the processor time
// of the failover plugin's process, in percent of one core.
func BenchmarkElectionIdle(b *testing.B) {
	const watched = 50 * time.Second
	c := newCluster(b, cluster.Options{Nodes: 3})
	master := up(b, c)
	steady(b, c, master)
	pids := map[*cluster.Node]int{}
	for _, node := range c.Nodes {
		pids[node] = int(pluginOf(b, node, "failover").GetPid())
	}
	var standbys, masters, took time.Duration
	for b.Loop() {
		before, begun := map[*cluster.Node]time.Duration{}, time.Now()
		for node, pid := range pids {
			before[node] = processorTime(b, pid)
		}
		await(b, watched)
		for node, pid := range pids {
			used := processorTime(b, pid) - before[node]
			if node == master {
				masters += used
				continue
			}
			standbys += used
		}
		took += time.Since(begun)
	}
	percent := func(used time.Duration) float64 { return 100 * used.Seconds() / took.Seconds() }
	b.ReportMetric(0, "ns/op") // That of the loop, which means nothing here.
	b.ReportMetric(percent(standbys)/float64(len(c.Nodes)-1), "standby-%")
	b.ReportMetric(percent(masters), "master-%")
	stop(b, c)
}

// processorTime is what a process has used so far, all of its threads, to the nanosecond.
func processorTime(b *testing.B, pid int) time.Duration {
	b.Helper()
	const scheduler = 2 // CPUCLOCK_SCHED; this is what clock_getcpuclockid makes of a process id.
	var used unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|scheduler), &used); err != nil {
		b.Fatalf("processor time of process %d: %v", pid, err)
	}
	return time.Duration(used.Nano())
}

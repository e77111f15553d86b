package peer_test

import (
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// A joiner, in a process of its own, gets 256 MiB in messages of 64 KiB, over mutual TLS.
func BenchmarkSnapshot(b *testing.B) {
	const messages, size = 4 << 10, 64 << 10
	waves := newRadio(b)
	one := startNode(b, waves, "one", with("a"))
	lead(b, one, 1)
	payload := make([]byte, size)
	pending := make(chan cluster.CommitResult, messages)
	for i := range messages {
		op := cluster.Op{Kind: cluster.OpReceived, MessageID: fmt.Sprint("m", i), Payload: payload, Time: time.UnixMilli(1).UTC()}
		one.Commit(cluster.Term{Number: 1, Node: "one"}, op, false, func(r cluster.CommitResult, _ error) { pending <- r })
	}
	for range messages {
		if r := <-pending; r != cluster.Committed {
			b.Fatal(r)
		}
	}
	b.SetBytes(messages * size)
	b.ResetTimer()
	for i := range b.N {
		b.StopTimer()
		joiner := startProcess(b, kindMirror, fmt.Sprint("joiner", i), "", waves)
		b.StartTimer()
		joiner.begin(b)
		await(b, one, "with a standby", standbys(1))
		b.StopTimer()
		joiner.stop()
		await(b, one, "alone again", standbys(0))
		b.StartTimer()
	}
}

// A joiner gets 1 GiB in messages of 64 KiB while eight writers put messages of 1 KiB, each waiting for its own, with a standby in
// sync. What a put takes meanwhile, and what the slowest one does, is reported beside what it took in the second before, and beside what
// it takes while as much goes over a bare TLS line to a process that forgets it at once, in messages as large as a snapshot's; and how late, at
// worst, a process was woken meanwhile that only sleeps: no put is quicker than a machine that stands still. Then another joiner gets only
// what the processors have no other work for, which is the best that the puts could have of any order of precedence. The writers are in the
// master's process, standby and joiner are processes of their own; all share the cores, which three machines would not.
func BenchmarkSnapshotUnderLoad(b *testing.B) {
	const messages, size = 16 << 10, 64 << 10
	waves := newRadio(b)
	one := startNode(b, waves, "one", with("a"))
	boundGarbage(b, one)
	startProcess(b, kindMirror, "two", "", waves).begin(b)
	awaitPeers(b, one, 1)
	lead(b, one, 1)
	term := cluster.Term{Number: 1, Node: "one"}
	pending := make(chan cluster.CommitResult, messages)
	for i := range messages {
		op := cluster.Op{Kind: cluster.OpReceived, MessageID: fmt.Sprint("m", i), Payload: make([]byte, size), Time: time.UnixMilli(1).UTC()}
		one.Commit(term, op, false, func(r cluster.CommitResult, _ error) { pending <- r })
	}
	for range messages {
		if r := <-pending; r != cluster.Committed {
			b.Fatal(r)
		}
	}
	line, part := startEcho(b), make([]byte, 4*size)
	debug.FreeOSMemory()
	b.SetBytes(messages * size)
	b.ResetTimer()
	for i := range b.N {
		b.StopTimer()
		joiner := startProcess(b, kindMirror, fmt.Sprint("joiner", i), "", waves)
		load := startLoad(b, one, term)
		time.Sleep(2 * time.Second) // until collected garbage makes room for the puts, in place of new memory
		load.take()
		time.Sleep(time.Second)
		before := load.take()
		begun := time.Now()
		for range messages * size / len(part) {
			line("", false, part, func() {})
		}
		b.ReportMetric(messages*size/1e6/time.Since(begun).Seconds(), "tls-MB/s")
		b.ReportMetric(percentile(load.take(), 99), "p99-tls-us")
		sleeper := startProcess(b, kindSleep, "sleeper", "", "")
		sleeper.begin(b)
		b.StartTimer()
		joiner.begin(b)
		await(b, one, "with two standbys", standbys(2))
		b.StopTimer()
		during := load.take()
		sleeper.begin(b) // the second time it ends
		var late float64
		if _, err := fmt.Fscan(sleeper.control, &late); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(late, "sleeper-max-us")
		joiner.stop()
		await(b, one, "with one standby", standbys(1))

		joiner = startProcess(b, kindMirror, fmt.Sprint("patient", i), "", waves)
		if err := joiner.yield(); err != nil {
			b.Log("no joiner that yields to everybody:", err)
		} else {
			load.take()
			begun = time.Now()
			joiner.begin(b)
			await(b, one, "with a standby that yields", standbys(2))
			b.ReportMetric(messages*size/1e6/time.Since(begun).Seconds(), "yielding-MB/s")
			b.ReportMetric(percentile(load.take(), 99), "p99-yielding-us")
		}
		load.stop()
		joiner.stop()
		await(b, one, "with one standby", standbys(1))
		for _, part := range []int{50, 99, 100} {
			name := map[int]string{50: "p50", 99: "p99", 100: "max"}[part]
			b.ReportMetric(percentile(before, part), name+"-before-us")
			b.ReportMetric(percentile(during, part), name+"-during-us")
		}
	}
}

// standbys is the state of a master with so many in sync.
func standbys(n int) func(cluster.MirrorState) bool {
	return func(s cluster.MirrorState) bool { return s.Leading && s.InSyncStandbys == n }
}

// load is writers at work.
type load struct {
	ending  atomic.Bool
	writing sync.WaitGroup
	mu      sync.Mutex // guards took
	took    []time.Duration
}

func startLoad(b *testing.B, n *node, term cluster.Term) *load {
	b.Helper()
	l := &load{}
	for w := range 8 {
		l.writing.Go(func() {
			payload, done := make([]byte, 1<<10), make(chan cluster.CommitResult, 1)
			for i := 0; !l.ending.Load(); i++ {
				op := cluster.Op{Kind: cluster.OpStepped, MessageID: fmt.Sprint("w", w, "-", i%keys), Step: "s", Payload: payload, Time: time.UnixMilli(1).UTC()}
				if i < keys {
					op.Kind, op.WorkflowID = cluster.OpReceived, "w"
				}
				begun := time.Now()
				n.Commit(term, op, false, func(r cluster.CommitResult, _ error) { done <- r })
				if r := <-done; r != cluster.Committed {
					b.Errorf("%v", r)
					return
				}
				took := time.Since(begun)
				l.mu.Lock()
				l.took = append(l.took, took)
				l.mu.Unlock()
			}
		})
	}
	return l
}

// take returns what the puts since the last call took.
func (l *load) take() []time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	took := l.took
	l.took = nil
	return took
}

func (l *load) stop() {
	l.ending.Store(true)
	l.writing.Wait()
}

// percentile is in microseconds.
func percentile(took []time.Duration, part int) float64 {
	if len(took) == 0 {
		return 0
	}
	slices.Sort(took)
	return float64(took[min(len(took)*part/100, len(took)-1)].Nanoseconds()) / 1000
}

package components_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/profiler"
)

// meteredMirror counts what is committed. A commit takes simulated time, which passes only when the consumer has read ahead as far as it
// may. So the sizes of the groups hardly vary, however busy the machine is.
type meteredMirror struct{ commits, bytes, done atomic.Int64 }

func (m *meteredMirror) Commit(_ context.Context, ops []cluster.Op) ports.Committed {
	for i := range ops {
		m.bytes.Add(int64(ops[i].Size()))
		if ops[i].Kind == cluster.OpDone {
			m.done.Add(1)
		}
	}
	m.commits.Add(1)
	count := len(ops)
	return func(context.Context) []ports.CommitResult {
		time.Sleep(time.Millisecond)
		return make([]ports.CommitResult, count)
	}
}

// movedLines is what moving the lines of a file has cost.
type movedLines struct {
	input, dir         string
	mirror             meteredMirror
	allocations, bytes uint64
}

// moveLines runs a workflow with these further settings, until it has finished the lines. DIR in them is its folder.
func moveLines(t *testing.T, lines int, settings string) *movedLines {
	t.Helper()
	var input strings.Builder
	for n := range lines {
		fmt.Fprintf(&input, "%09d%s\n", n, strings.Repeat("x", 90))
	}
	moved := &movedLines{input: input.String(), dir: t.TempDir()}
	must(t, os.Mkdir(filepath.Join(moved.dir, "in"), 0o700))
	must(t, os.WriteFile(filepath.Join(moved.dir, "in", "export"), []byte(moved.input), 0o600))
	text := "adapter: {id: a, on-error: store, channels: [{workflows: [{consumer: {fs: {directory: DIR/in, records: lines, watch: false}}, " + settings + "}]}]}"
	cfg, made, err := configure(t, moved.dir, text, components.Options{})
	must(t, err)
	failed, err := failedstore.Open(filepath.Join(moved.dir, "failed"), failedstore.Limits{MaxMessages: 100, MaxBytes: 1 << 30})
	must(t, err)
	weaver := profiler.NewWeaver(profiler.DefaultWeave(), nil)
	a, err := adapter.New(cfg, made, weaver, slog.New(slog.DiscardHandler), adapter.Options{Failed: failed, Grace: time.Minute})
	must(t, err)
	must(t, a.Init(t.Context()))

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	must(t, a.Start(t.Context(), ports.Run{Gate: &testCluster{}, Mirror: &moved.mirror, Shared: func() bool { return true }}))
	for deadline := time.Now().Add(time.Minute); moved.mirror.done.Load() < int64(lines) && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	runtime.ReadMemStats(&after)
	must(t, errors.Join(a.Stop(t.Context()), a.Close(t.Context())))
	moved.allocations, moved.bytes = after.Mallocs-before.Mallocs, after.TotalAlloc-before.TotalAlloc
	return moved
}

// TestBudgetOfALine guards the speed by counts that do not depend on the machine. Its job is that of BenchmarkEveryday/lines in test/e2e,
// where BenchmarkCostOfALine has the counts of a whole cluster.
func TestBudgetOfALine(t *testing.T) {
	if build, _ := debug.ReadBuildInfo(); build != nil && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector changes the number of allocations")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for _, budget := range []struct {
		name, settings     string
		allocations, bytes float64
	}{
		{"in runs", "", 122, 12_500},
		{"in groups", "history: payloads, ", 188, 22_700},
	} {
		t.Run(budget.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const lines = 10_000
				moved := moveLines(t, lines, budget.settings+"services: [{mapping: root = content().uppercase()}], producer: {file: {path: DIR/out, codec: lines}}")
				if readFile(t, filepath.Join(moved.dir, "out")) != strings.ToUpper(moved.input) {
					t.Fatal("the output is not each line once, in order")
				}
				for _, item := range []struct {
					what         string
					count, limit float64
				}{
					{"allocations", float64(moved.allocations), budget.allocations},
					{"allocated bytes", float64(moved.bytes), budget.bytes},
					{"commits of the mirror", float64(moved.mirror.commits.Load()), 0.015},
					{"bytes for the mirror, before it packs them", float64(moved.mirror.bytes.Load()), 2500},
				} {
					used := item.count / lines
					t.Logf("%.4g %s", used, item.what)
					if used == 0 || used > item.limit {
						t.Errorf("a line costs %.4g %s; the budget is %g", used, item.what, item.limit)
					}
				}
			})
		})
	}
}

// The engine sets the id and the term after the services, and only for the producer.
func TestProducerGetsTheMetadataOfTheEngineInARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lines = 600
		moved := moveLines(t, lines, `services: [{mapping: 'meta "message-id" = if @term == null { "own" } else { throw("it has a term") }'}], `+
			`producer: {file: {path: 'DIR/out-${! @term == "1:test" }-${! meta("message-id") != "own" }', codec: lines}}`)
		if readFile(t, filepath.Join(moved.dir, "out-true-true")) != moved.input {
			t.Error("the output is not each line once, in order")
		}
	})
}

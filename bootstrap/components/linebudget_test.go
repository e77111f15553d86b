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

// TestBudgetOfALine guards the speed by counts that do not depend on the machine. Its job is that of BenchmarkEveryday/lines in test/e2e,
// where BenchmarkCostOfALine has the counts of a whole cluster.
func TestBudgetOfALine(t *testing.T) {
	if build, _ := debug.ReadBuildInfo(); build != nil && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector changes the number of allocations")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		const lines = 10_000
		dir := t.TempDir()
		var input strings.Builder
		for n := range lines {
			fmt.Fprintf(&input, "%09d%s\n", n, strings.Repeat("x", 90))
		}
		must(t, os.Mkdir(filepath.Join(dir, "in"), 0o700))
		must(t, os.WriteFile(filepath.Join(dir, "in", "export"), []byte(input.String()), 0o600))
		text := `adapter: {id: a, on-error: store, channels: [{workflows: [{consumer: {fs: {directory: DIR/in, records: lines, watch: false}},
			services: [{mapping: root = content().uppercase()}], producer: {file: {path: DIR/out, codec: lines}}}]}]}`
		cfg, made, err := configure(t, dir, strings.ReplaceAll(text, "\t", " "), components.Options{})
		must(t, err)
		failed, err := failedstore.Open(filepath.Join(dir, "failed"), failedstore.Limits{MaxMessages: 100, MaxBytes: 1 << 30})
		must(t, err)
		a, err := adapter.New(cfg, made, nil, slog.New(slog.DiscardHandler), adapter.Options{Failed: failed, Grace: time.Minute})
		must(t, err)
		must(t, a.Init(t.Context()))

		var mirror meteredMirror
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		must(t, a.Start(t.Context(), ports.Run{Gate: &testCluster{}, Mirror: &mirror, Shared: func() bool { return true }}))
		for deadline := time.Now().Add(time.Minute); mirror.done.Load() < lines && time.Now().Before(deadline); {
			time.Sleep(10 * time.Millisecond)
		}
		runtime.ReadMemStats(&after)
		must(t, errors.Join(a.Stop(t.Context()), a.Close(t.Context())))
		if readFile(t, filepath.Join(dir, "out")) != strings.ToUpper(input.String()) {
			t.Fatal("the output is not each line once, in order")
		}

		for _, item := range []struct {
			what         string
			count, limit float64
		}{
			{"allocations", float64(after.Mallocs - before.Mallocs), 188},
			{"allocated bytes", float64(after.TotalAlloc - before.TotalAlloc), 22_700},
			{"commits of the mirror", float64(mirror.commits.Load()), 0.015},
			{"bytes for the mirror, before it packs them", float64(mirror.bytes.Load()), 2500},
		} {
			used := item.count / lines
			t.Logf("%.4g %s", used, item.what)
			if used == 0 || used > item.limit {
				t.Errorf("a line costs %.4g %s; the budget is %g", used, item.what, item.limit)
			}
		}
	})
}

package adapter_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

const singleCalls = 300

// resultCounter is a mirror that counts the commits with results of services. It loses those of the commit with the number lost.
type resultCounter struct {
	confirming
	commits *atomic.Int64
	lost    int64
}

func (m resultCounter) Commit(ctx context.Context, ops []cluster.Op) ports.Committed {
	hasResults := slices.ContainsFunc(ops, func(op cluster.Op) bool { return op.Kind == cluster.OpStepped })
	if hasResults && m.commits.Add(1) == m.lost {
		return func(context.Context) []ports.CommitResult {
			return slices.Repeat([]ports.CommitResult{{Err: context.DeadlineExceeded}}, len(ops))
		}
	}
	return m.confirming.Commit(ctx, ops)
}

// clocks builds two services that are declared pure: clock reads the time, and token a file.
type clocks struct{ tables }

func (f clocks) Inspect(spec ports.Spec) ports.Inspection {
	found := f.tables.Inspect(spec)
	switch spec.ID {
	case "clock":
		f.pure, found.Logic = true, "root.sent = now()"
	case "token":
		f.pure, found.ReadsLiveData = true, true
	}
	return found
}

// callOneByOne sends messages through a service to a receiver that cannot remove duplicates. It checks what a crash before each call would
// find in the mirror, and returns the number of commits with results.
func (w *world) callOneByOne(t *testing.T, service string, call time.Duration, lost int64) int64 {
	t.Helper()
	w.factory.services[service] = func(_ context.Context, b *batch) ([]ports.Batch, error) { return []ports.Batch{b}, nil }
	w.factory.producing = func(context.Context) { time.Sleep(call) }
	m := resultCounter{confirming{counting{mirror{w}}}, &atomic.Int64{}, lost}
	w.serveAll(t, clocks{tables{w.factory, false}}, service, m, singleCalls)

	calls, ids, previous := w.calls(), make([]string, singleCalls), 0
	for i := range ids {
		ids[i] = fmt.Sprint("small", i)
		write := slices.Index(calls, writeOf(ids[i]))
		if !slices.Contains(calls[previous:write], commitOf(cluster.OpProducing, ids[i])) {
			t.Fatalf("%s was not marked between the previous call and its own", ids[i])
		}
		if !slices.Contains(calls[:write], commitOf(cluster.OpStepped, ids[i])) {
			t.Fatalf("%s was written before the commit of its result", ids[i])
		}
		if i > 0 && !slices.Contains(calls[previous:write], commitOf(cluster.OpDone, ids[i-1])) {
			t.Fatalf("a crash could repeat %s after %s", ids[i-1], ids[i])
		}
		previous = write
	}
	if got := w.sequence(toProducer); got != strings.Join(ids, " ") {
		t.Errorf("produced %q", got)
	}
	return m.commits.Load()
}

func TestQuickCallsShareTheCommitOfTheirResults(t *testing.T) {
	scenario(t, func(t *testing.T, w *world) {
		if commits := w.callOneByOne(t, "mapping", 0, 0); commits > singleCalls/5 {
			t.Errorf("%d commits have the results of %d messages", commits, singleCalls)
		}
	})
}

func TestResultsServedAheadAreOfferedAgainAfterALostCommit(t *testing.T) {
	for lost := range int64(8) {
		scenario(t, func(t *testing.T, w *world) { w.callOneByOne(t, "mapping", 0, 1+lost) })
	}
}

func TestServicesRunInTheirTurn(t *testing.T) {
	for name, test := range map[string]struct {
		service string
		call    time.Duration
	}{
		"before a slow receiver":       {"mapping", 30 * time.Millisecond},
		"if they look something up":    {"lookup", 0},
		"if they depend on their time": {"clock", 0},
		"if they read a file again":    {"token", 0},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(t *testing.T, w *world) {
				if commits := w.callOneByOne(t, test.service, test.call, 0); commits != singleCalls {
					t.Errorf("%d commits have the results of %d messages", commits, singleCalls)
				}
			})
		})
	}
}

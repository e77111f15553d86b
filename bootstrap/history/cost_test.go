package history

import (
	"log/slog"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/history/store"
	"github.com/understudy-ha/understudy/internal/redact"
)

// recordLines records lines that are read ahead, so the writer takes each trail twice.
func recordLines(h *History, trails []ports.Trail, fates []int32) {
	for i := range trails {
		trails[i] = h.Open(ports.Subject{MessageID: "d42014c94908645e6d4a9a9504320183-000000001", Workflow: "lines", Term: "1:a"})
		trails[i].Describe(ports.Description{File: "export.txt", Source: "/srv/understudy/in/export.txt"})
		trails[i].Add(ports.Event{Kind: ports.EventReceived, Step: "consumer", Parts: 1})
	}
	h.writer.drain(0)
	for _, t := range trails {
		t.Add(ports.Event{Kind: ports.EventStarted, Step: "mapping"})
		t.Add(ports.Event{Kind: ports.EventService, Step: "mapping", Parts: 1})
		produce(t, nil)
		t.Add(ports.Event{Kind: ports.EventEnd, Outcome: ports.OutcomeDelivered, Fates: fates})
	}
	h.writer.drain(0)
}

// lineRecorder returns a function that records a thousand lines, on a node that has a secret.
func lineRecorder(tb testing.TB) func() {
	tb.Helper()
	var secrets redact.Secrets
	secrets.Add("a-long-password")
	files := store.Options{Dir: tb.TempDir(), MaxAge: time.Hour, MaxSize: 1 << 30, Log: slog.New(slog.DiscardHandler)}
	h := New(Options{Options: files, Node: "a", MaxQueued: 32 << 20, Hide: secrets.Hide})
	h.open()
	h.writer.fateNames = ports.FateNames()
	tb.Cleanup(func() { must(tb, h.store.Load().Close()) })
	trails, fates := make([]ports.Trail, 1000), []int32{1, 0, 1}
	return func() { recordLines(h, trails, fates) }
}

func TestAllocationsOfALine(t *testing.T) {
	if each := testing.AllocsPerRun(5, lineRecorder(t)) / 1000; each > 1.5 {
		t.Errorf("a line takes %.2f allocations, want one for its trail and a share of its blocks", each)
	}
}

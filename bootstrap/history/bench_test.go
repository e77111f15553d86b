//go:build unix

package history

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// reportProcessorTime returns a function that reports the processor time since this call, which other processes do not inflate.
func reportProcessorTime(b *testing.B) func() {
	b.Helper()
	used := func() int64 {
		var usage syscall.Rusage
		must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		return usage.Utime.Nano() + usage.Stime.Nano()
	}
	before := used()
	return func() { b.ReportMetric(float64(used()-before)/1e3/float64(b.N), "cpu-µs/op") }
}

// BenchmarkRecord measures all work for one message with a file name and a key, up to its index file.
func BenchmarkRecord(b *testing.B) {
	n := newNetwork(b)
	h, messages := n.start("a"), 0
	b.ReportAllocs()
	defer reportProcessorTime(b)()
	for b.Loop() {
		if deliver(h, messages); messages%1000 == 0 {
			h.writer.flush(b.Context())
		}
		messages++
	}
	h.writer.flush(b.Context())
	b.ReportMetric(float64(n.sizeOfA())/float64(messages), "disk-B/op")
}

// BenchmarkFullHistory writes 20,000 messages a second into the small histories of three nodes, beside a slow workflow.
func BenchmarkFullHistory(b *testing.B) {
	const perRound, slowEvery = 400, 10_000
	n, small := newNetwork(b), func(o *Options) { o.MaxSize, o.MaxQueued = 16<<20, 32<<20 }
	h, standby, _ := n.start("a", small), n.start("b", small), n.start("c", small)
	messages, rounds := 0, time.NewTicker(writeInterval)
	defer reportProcessorTime(b)()
	for b.Loop() {
		if messages++; messages%slowEvery == 0 {
			finish(receive(h, messages, "slow"), ports.OutcomeDelivered)
		} else {
			deliver(h, messages)
		}
		if messages%perRound == 0 {
			<-rounds.C
		}
	}
	h.writer.flush(b.Context())
	if ids, warnings := findAll(b, standby, &historyv1.SearchHistoryRequest{Workflow: "slow"}); len(ids) != messages/slowEvery || len(warnings) > 0 {
		b.Errorf("a standby has %d of %d slow messages, and warns: %q", len(ids), messages/slowEvery, warnings)
	}
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	b.ReportMetric(float64(memory.HeapAlloc)/(1<<20), "heap-MiB")
}

// BenchmarkSearch searches a million messages.
func BenchmarkSearch(b *testing.B) {
	const messages = 1_000_000
	n := newNetwork(b)
	h := n.start("a")
	var middle int64
	for number := range messages {
		trail := receive(h, number, fmt.Sprint("workflow-", number%4))
		if produce(trail, nil); number%10_000 == 7 {
			finish(trail, ports.OutcomeFailed)
		} else {
			finish(trail, ports.OutcomeDelivered)
		}
		if number%1000 == 0 {
			h.writer.flush(b.Context())
		}
		if number == messages/2 {
			middle = time.Now().UnixNano()
		}
	}
	h.writer.flush(b.Context())
	must(b, h.store.Load().Maintain())
	for _, c := range []struct {
		name    string
		request *historyv1.SearchHistoryRequest
		want    int
	}{
		{"key", &historyv1.SearchHistoryRequest{Keys: []string{"order=4711"}}, 1},
		{"file", &historyv1.SearchHistoryRequest{File: "po-654321.xml"}, 1},
		{"id", &historyv1.SearchHistoryRequest{Ids: []string{orderID(17)}}, 1},
		{"nothing", &historyv1.SearchHistoryRequest{Text: "unknown", Match: "exact"}, 0},
		{"newest", &historyv1.SearchHistoryRequest{}, defaultLimit},
		{"failed", &historyv1.SearchHistoryRequest{Outcome: "failed"}, defaultLimit},
		{"workflow-and-time", &historyv1.SearchHistoryRequest{Workflow: "workflow-2", UntilUnixNano: middle}, defaultLimit},
	} {
		b.Run(c.name, func(b *testing.B) {
			defer reportProcessorTime(b)()
			for b.Loop() {
				if found, err := h.Search(b.Context(), c.request); len(found.GetMessages()) != c.want {
					b.Fatalf("%d messages, want %d: %v", len(found.GetMessages()), c.want, err)
				}
			}
		})
	}
	searchWords(b, h)
}

// BenchmarkSearchSingles searches a million messages that arrived singly. Each has a block for its reception, and one for the rest.
func BenchmarkSearchSingles(b *testing.B) {
	h := newNetwork(b).start("a")
	for number := range 1_000_000 {
		trail := receive(h, number, "orders")
		h.writer.flush(b.Context())
		produce(trail, nil)
		finish(trail, ports.OutcomeDelivered)
		h.writer.flush(b.Context())
	}
	must(b, h.store.Load().Maintain())
	searchWords(b, h)
}

func searchWords(b *testing.B, h *History) {
	b.Helper()
	for _, match := range []string{"words", "substring"} {
		b.Run(match, func(b *testing.B) {
			defer reportProcessorTime(b)()
			for number := 4711; b.Loop(); number++ { // the result of the last scan is kept
				if found, _ := findAll(b, h, &historyv1.SearchHistoryRequest{Text: fmt.Sprintf("PO-%d.", number), Match: match}); len(found) != 1 {
					b.Fatal(found)
				}
			}
		})
	}
}

func BenchmarkThousandLines(b *testing.B) {
	record := lineRecorder(b)
	b.ReportAllocs()
	defer reportProcessorTime(b)()
	for b.Loop() {
		record()
	}
}

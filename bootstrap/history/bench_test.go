package history

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// BenchmarkRecord measures all work for one message with a file name and a key, up to its index file. Run it with -cpu 1.
func BenchmarkRecord(b *testing.B) {
	n := newNetwork(b)
	h, messages := n.start("a"), 0
	b.ReportAllocs()
	for b.Loop() {
		if deliver(h, messages); messages%1000 == 0 {
			h.writer.flush(b.Context())
		}
		messages++
	}
	h.writer.flush(b.Context())
	b.ReportMetric(float64(n.size("a"))/float64(messages), "disk-B/op")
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
		{"nothing", &historyv1.SearchHistoryRequest{Text: "unknown"}, 0},
		{"newest", &historyv1.SearchHistoryRequest{}, defaultLimit},
		{"failed", &historyv1.SearchHistoryRequest{Outcome: "failed"}, defaultLimit},
		{"workflow-and-time", &historyv1.SearchHistoryRequest{Workflow: "workflow-2", UntilUnixNano: middle}, defaultLimit},
	} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				if found, err := h.Search(b.Context(), c.request); len(found.GetMessages()) != c.want {
					b.Fatalf("%d messages, want %d: %v", len(found.GetMessages()), c.want, err)
				}
			}
		})
	}
}

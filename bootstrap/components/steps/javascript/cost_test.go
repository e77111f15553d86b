package javascript

import (
	"errors"
	"io"
	"log/slog"
	"runtime"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

func smallScript() (*service, *component.Message) {
	const code = `const r = JSON.parse(message.getContent()); message.setContent(JSON.stringify([r].flat().map(r => ({code: r.sku, count: r.quantity + 1}))))`
	s := &service{code: []byte(code), limits: limits{time.Minute, 1 << 28}, strict: true, log: slog.New(slog.DiscardHandler), workers: newWorkers()}
	return s, &component.Message{
		Content:  []byte(`{"id": 7, "sku": "SKU-055433", "customer": "c7", "price": 1.07, "quantity": 8, "day": "2026-08-08"}`),
		Metadata: map[string]any{"fs_name": "orders.json", "fs_record": 7},
	}
}

func TestShortScriptsLeaveLittleWork(t *testing.T) {
	const runs, cycles = 1000, "/gc/cycles/total:gc-cycles"
	s, part := smallScript()
	frame, err := s.request(t.Context(), part)
	w := newWorker(endless{}, io.Discard)
	runtime.GC()
	collections := metric(cycles)
	allocations := testing.AllocsPerRun(runs, func() { err = errors.Join(err, w.answer(frame)) })
	if collections = metric(cycles) - collections; err != nil || allocations > 615 || collections > runs/200 {
		t.Errorf("%v allocations for a script, and %d collections for %d scripts: %v", allocations, collections, runs, err)
	}
}

func TestLongNumberInTheMetadataIsReadOnce(t *testing.T) {
	s, part := smallScript()
	allocations := func(name string) float64 {
		part.Metadata["fs_name"] = name
		return testing.AllocsPerRun(10, func() { _ = s.checkNumbers(part, part) })
	}
	if added := allocations("1799431887123456789") - allocations("orders"); added > 20 {
		t.Errorf("a file name of 19 digits adds %v allocations to the check of the numbers", added)
	}
}

// BenchmarkAnswer is the work of a worker.
func BenchmarkAnswer(b *testing.B) {
	s, part := smallScript()
	frame, err := s.request(b.Context(), part)
	w := newWorker(endless{}, io.Discard)
	for err == nil && b.Loop() {
		err = w.answer(frame)
	}
	if err != nil {
		b.Fatal(err)
	}
}

// endless stands for a node that always has another request.
type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

// BenchmarkProcess includes the round trip to the worker.
func BenchmarkProcess(b *testing.B) {
	s, part := smallScript()
	defer s.workers.StopIdle()
	for b.Loop() {
		if parts, err := s.Process(b.Context(), []*component.Message{part}); err != nil || parts[0].Err != nil {
			b.Fatal(parts, err)
		}
	}
}

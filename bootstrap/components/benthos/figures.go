package benthos

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// Figure is a value that a metric processor keeps.
type Figure struct {
	Name string
	// Kind is counter, gauge or timer.
	Kind   string
	Labels map[string]string
	// Value is that of the counter or gauge, or the sum of the timer in seconds; Count is the timer's number of samples.
	Value float64
	Count uint64
}

// The kinds of figures.
const (
	FigureCounter = "counter"
	FigureGauge   = "gauge"
	FigureTimer   = "timer"
)

// figures are the values that the metric processors of a file keep. They survive reloads. Every stream has them as its metrics
// exporter.
type figures struct {
	mu    sync.Mutex
	known map[string]*figure // by name and labels; guarded by mu
}

// figure is one value. It can be set from several goroutines. A nil figure ignores all changes.
type figure struct {
	Figure
	bits  atomic.Uint64 // of the value
	count atomic.Uint64
}

// maxFigures bounds how many figures are kept: labels may come from messages.
const maxFigures = 1000

// builtinFigures are the metrics that Benthos's components keep about themselves (v4.60.0). They are ignored: the node has its own.
var builtinFigures = []string{
	"batch_created", "buffer_batch_received", "buffer_batch_sent", "buffer_latency_ns", "buffer_received", "buffer_sent", "cache_duplicate",
	"cache_error", "cache_latency_ns", "cache_not_found", "cache_success", "input_connection_failed", "input_connection_lost",
	"input_connection_up", "input_latency_ns", "input_received", "output_batch_sent", "output_connection_failed", "output_connection_lost",
	"output_connection_up", "output_error", "output_latency_ns", "output_sent", "processor_batch_received", "processor_batch_sent",
	"processor_error", "processor_latency_ns", "processor_received", "processor_sent", "rate_limit_checked", "rate_limit_error",
	"rate_limit_triggered",
}

// maker returns a function that finds or makes the figure of this name for a list of label values.
func (f *figures) maker(kind string, name string, keys []string) func(values ...string) *figure {
	if slices.Contains(builtinFigures, name) {
		return func(...string) *figure { return nil }
	}
	return func(values ...string) *figure {
		labels := map[string]string{}
		for i, key := range keys {
			if i < len(values) && key != "path" && (key != "label" || values[i] != "") { // path is a place in our stream, which means nothing to users
				labels[key] = values[i]
			}
		}
		var id strings.Builder
		id.WriteString(name)
		for _, key := range slices.Sorted(maps.Keys(labels)) {
			id.WriteString("\x00" + key + "\x00" + labels[key])
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.known[id.String()] == nil {
			if len(f.known) == maxFigures {
				return nil
			}
			f.known[id.String()] = &figure{Figure: Figure{Name: name, Kind: kind, Labels: labels}}
		}
		return f.known[id.String()]
	}
}

func (f *figures) list() []Figure {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []Figure
	for _, id := range slices.Sorted(maps.Keys(f.known)) {
		now := f.known[id]
		one := now.Figure
		one.Value, one.Count = math.Float64frombits(now.bits.Load()), now.count.Load()
		all = append(all, one)
	}
	return all
}

// Figures are the values of all metric processors.
func (r *Runtime) Figures() []Figure { return r.shared.figures.list() }

func (f *figure) add(value float64) {
	for f != nil {
		before := f.bits.Load()
		if f.bits.CompareAndSwap(before, math.Float64bits(math.Float64frombits(before)+value)) {
			f.count.Add(1)
			return
		}
	}
}

// Incr counts up.
func (f *figure) Incr(by int64) { f.add(float64(by)) }

// IncrFloat64 counts up by a fraction.
func (f *figure) IncrFloat64(by float64) { f.add(by) }

// Timing adds a time in nanoseconds.
func (f *figure) Timing(nanos int64) { f.add(float64(nanos) / float64(time.Second)) }

// Set changes a gauge.
func (f *figure) Set(value int64) { f.SetFloat64(float64(value)) }

// SetFloat64 changes a gauge.
func (f *figure) SetFloat64(value float64) {
	if f != nil {
		f.bits.Store(math.Float64bits(value))
	}
}

// NewCounterCtor makes counters.
func (f *figures) NewCounterCtor(name string, keys ...string) service.MetricsExporterCounterCtor {
	next := f.maker(FigureCounter, name, keys)
	return func(values ...string) service.MetricsExporterCounter { return next(values...) }
}

// NewTimerCtor makes sums of times.
func (f *figures) NewTimerCtor(name string, keys ...string) service.MetricsExporterTimerCtor {
	next := f.maker(FigureTimer, name, keys)
	return func(values ...string) service.MetricsExporterTimer { return next(values...) }
}

// NewGaugeCtor makes gauges.
func (f *figures) NewGaugeCtor(name string, keys ...string) service.MetricsExporterGaugeCtor {
	next := f.maker(FigureGauge, name, keys)
	return func(values ...string) service.MetricsExporterGauge { return next(values...) }
}

// Close leaves the figures as they are, for the next stream.
func (*figures) Close(context.Context) error { return nil }

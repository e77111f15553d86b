package tracer

import (
	"context"
	"log/slog"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc/credentials"

	"github.com/understudy-ha/understudy/profiler"
)

const (
	// queued is how many batches, of up to a few hundred events each, may wait for a slow collector. Further batches are dropped.
	queued = 128
	// exportSize is the size at which no more batches are merged into one request. linger is how long a batch waits for others.
	exportSize = 2048
	linger     = 200 * time.Millisecond
	// exportTimeout is how long a request may take with all its repetitions, flushTimeout all that is left at the end.
	exportTimeout = 10 * time.Second
	flushTimeout  = 3 * time.Second
	// logCrowdedEvery is how often a full queue is logged.
	logCrowdedEvery = time.Minute
)

// partly is the text of the exporters' error when the collector has accepted only some spans. The error's type is not exported.
var partly = regexp.MustCompile(`(?s)OTLP partial success: .* \((\d+) spans rejected\)`)

// spanExporter is the common interface of the OTLP exporters.
type spanExporter interface {
	ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error
	Shutdown(ctx context.Context) error
}

// newExporter connects when it has something to send.
func newExporter(ctx context.Context, cfg config) (spanExporter, error) {
	if cfg.protocol == protocolHTTP {
		path := cfg.endpoint.Path
		if path == "" || path == "/" {
			path = "/v1/traces"
		}
		options := []otlptracehttp.Option{
			otlptracehttp.WithEndpoint(cfg.endpoint.Host), otlptracehttp.WithURLPath(path), otlptracehttp.WithTimeout(exportTimeout),
			otlptracehttp.WithHeaders(cfg.headers),
			otlptracehttp.WithRetry(otlptracehttp.RetryConfig{
				Enabled: true, InitialInterval: 250 * time.Millisecond, MaxInterval: 2 * time.Second, MaxElapsedTime: exportTimeout,
			}),
			otlptracehttp.WithCompression(otlptracehttp.GzipCompression),
		}
		if cfg.tls == nil {
			options = append(options, otlptracehttp.WithInsecure())
		} else {
			options = append(options, otlptracehttp.WithTLSClientConfig(cfg.tls))
		}
		return otlptrace.New(ctx, otlptracehttp.NewClient(options...))
	}
	return otlptrace.New(ctx, otlptracegrpc.NewClient(grpcOptions(cfg)...))
}

// outbox sends spans to a collector without blocking its callers. Spans that do not fit into the queue, or that the collector refuses, are
// dropped and counted.
type outbox struct {
	log      *slog.Logger
	spans    *spans
	exporter spanExporter
	// timeout bounds one request with its repetitions, flush all that is left at the end.
	timeout, flush time.Duration
	queue          chan []profiler.StepEvent

	exported, dropped atomic.Uint64
	// crowded is set if the queue has been full since that was last logged.
	crowded atomic.Bool
	// failing: the last request failed; crowdedLogged is when a full queue was last logged. Only run uses them, as warned.
	failing       bool
	crowdedLogged time.Time
	// warned is the collector's last warning.
	warned string

	end     chan struct{}
	ending  sync.Once
	working sync.WaitGroup
}

func newOutbox(spans *spans, exporter spanExporter, log *slog.Logger) *outbox {
	o := &outbox{
		log: log, spans: spans, exporter: exporter, timeout: exportTimeout, flush: flushTimeout, queue: make(chan []profiler.StepEvent, queued),
		end: make(chan struct{}),
	}
	o.working.Go(o.run)
	return o
}

// put takes a batch, or drops it. It does not block.
func (o *outbox) put(events []profiler.StepEvent) {
	select {
	case o.queue <- events:
	default:
		o.dropped.Add(uint64(len(events)))
		o.crowded.Store(true)
	}
}

// close sends what is there, for at most three seconds, and ends.
func (o *outbox) close() error {
	o.ending.Do(func() { close(o.end) })
	o.working.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	return o.exporter.Shutdown(ctx)
}

func (o *outbox) run() {
	life, cancel := context.WithCancel(context.Background())
	defer cancel()
	o.working.Go(func() {
		<-o.end
		select {
		case <-life.Done():
		case <-time.After(o.flush):
			cancel() // a request that is under way ends as well
		}
	})
	for {
		select {
		case events := <-o.queue:
			o.send(life, o.gather(events))
		case <-o.end:
			for {
				select {
				case events := <-o.queue:
					o.send(life, events)
				default:
					return
				}
			}
		}
	}
}

// gather puts batches together that come within a moment.
func (o *outbox) gather(events []profiler.StepEvent) []profiler.StepEvent {
	late := time.NewTimer(linger)
	defer late.Stop()
	for len(events) < exportSize {
		select {
		case more := <-o.queue:
			events = append(events, more...)
		case <-late.C:
			return events
		case <-o.end:
			return events
		}
	}
	return events
}

func (o *outbox) send(ctx context.Context, events []profiler.StepEvent) {
	made := o.spans.of(events)
	if len(made) == 0 {
		return
	}
	bounded, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	err := o.exporter.ExportSpans(bounded, made)
	lost := refused(err, uint64(len(made)))
	o.dropped.Add(lost)
	o.exported.Add(uint64(len(made)) - lost)
	if err != nil && lost == 0 {
		o.warn(err.Error())
		err = nil
	}
	o.note(err)
}

// warn logs the warning of a collector that has accepted all spans. The same warning is not logged twice in a row.
func (o *outbox) warn(text string) {
	if o.warned != text {
		o.log.Warn("the collector has accepted the spans, with a warning", "warning", text)
	}
	o.warned = text
}

// refused is how many of the spans of a request the collector does not have.
func refused(err error, sent uint64) uint64 {
	if err == nil {
		return 0
	}
	if said := partly.FindStringSubmatch(err.Error()); said != nil {
		if n, err := strconv.ParseUint(said[1], 10, 64); err == nil {
			return min(n, sent)
		}
	}
	return sent
}

// note logs once when the collector starts refusing spans, and once when it recovers. It logs a full queue once a minute.
func (o *outbox) note(err error) {
	switch {
	case err != nil && !o.failing:
		o.log.Warn("spans cannot be exported; they are dropped and counted until the collector takes them again", "error", err)
	case err == nil && o.failing:
		o.log.Warn("spans are exported again", "dropped", o.dropped.Load())
	}
	o.failing = err != nil
	if now := time.Now(); now.Sub(o.crowdedLogged) >= logCrowdedEvery && o.crowded.Swap(false) {
		o.crowdedLogged = now
		o.log.Warn("more spans come than are exported, and some are dropped; trace.sample=0.1 exports those of each tenth message",
			"dropped", o.dropped.Load())
	}
}

func grpcOptions(cfg config) []otlptracegrpc.Option {
	options := []otlptracegrpc.Option{
		otlptracegrpc.WithEndpoint(cfg.endpoint.Host), otlptracegrpc.WithTimeout(exportTimeout), otlptracegrpc.WithCompressor("gzip"),
		otlptracegrpc.WithHeaders(cfg.headers),
		otlptracegrpc.WithRetry(otlptracegrpc.RetryConfig{
			Enabled: true, InitialInterval: 250 * time.Millisecond, MaxInterval: 2 * time.Second, MaxElapsedTime: exportTimeout,
		}),
	}
	if cfg.tls == nil {
		return append(options, otlptracegrpc.WithInsecure())
	}
	return append(options, otlptracegrpc.WithTLSCredentials(credentials.NewTLS(cfg.tls)))
}

package tracer

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"log/slog"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	collectorv1 "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonv1 "go.opentelemetry.io/proto/otlp/common/v1"
	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip" // the collector reads it
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/internal/logid"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/contract/contracttest"
	"github.com/understudy-ha/understudy/profiler"
	"github.com/understudy-ha/understudy/test/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// nobody is an address where no collector is.
const nobody = "endpoint=http://127.0.0.1:1"

func TestSuite(t *testing.T) {
	contracttest.Run(t, func(t testing.TB) contract.Plugin {
		p := newPlugin(slog.New(slog.DiscardHandler))
		t.Cleanup(func() { // not all tests of the suite do
			_ = p.Shutdown(context.Background())
		})
		return contract.Plugin{Name: name, Version: "test", Agent: contract.AgentOf(p)}
	}, contracttest.Config{Options: nobody})
}

func TestSuiteOfTheBinary(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a binary")
	}
	path := filepath.Join(t.TempDir(), name)
	if runtime.GOOS == "windows" {
		path += ".exe"
	}
	if out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", path, "..").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	contracttest.RunBinary(t, path, contracttest.Config{Options: nobody})
}

// collector is an OTLP receiver: over gRPC, and over HTTP.
type collector struct {
	collectorv1.UnimplementedTraceServiceServer

	mu    sync.Mutex
	spans []*tracev1.Span
	// resources are those of the spans, as text.
	resources []string
	// keys are the values of the header api-key that came last.
	keys []string
	// refused are the spans of each request that it says it did not take.
	refused int64
}

// Export implements the receiver's service.
func (c *collector) Export(ctx context.Context, r *collectorv1.ExportTraceServiceRequest) (*collectorv1.ExportTraceServiceResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if md, ok := metadata.FromIncomingContext(ctx); ok {
		c.keys = md.Get("api-key")
	}
	for _, resource := range r.GetResourceSpans() {
		for _, scope := range resource.GetScopeSpans() {
			c.spans = append(c.spans, scope.GetSpans()...)
			for range scope.GetSpans() {
				c.resources = append(c.resources, flat(resource.GetResource().GetAttributes()))
			}
		}
	}
	return &collectorv1.ExportTraceServiceResponse{
		PartialSuccess: &collectorv1.ExportTracePartialSuccess{RejectedSpans: c.refused},
	}, nil
}

// ServeHTTP is the same in a POST.
func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	unzipped, err := gzip.NewReader(r.Body)
	if err != nil || r.URL.Path != "/v1/traces" {
		http.Error(w, "no", http.StatusBadRequest)
		return
	}
	body, err := io.ReadAll(unzipped)
	var request collectorv1.ExportTraceServiceRequest
	if err != nil || proto.Unmarshal(body, &request) != nil {
		http.Error(w, "no", http.StatusBadRequest)
		return
	}
	response, _ := c.Export(metadata.NewIncomingContext(r.Context(), metadata.MD{"api-key": r.Header["Api-Key"]}), &request)
	answer, _ := proto.Marshal(response)
	w.Header().Set("Content-Type", "application/x-protobuf")
	_, _ = w.Write(answer)
}

// flat shows attributes as key=value, in order.
func flat(attributes []*commonv1.KeyValue) string {
	var out []string
	for _, a := range attributes {
		value := a.GetValue().GetStringValue()
		if i, is := a.GetValue().GetValue().(*commonv1.AnyValue_IntValue); is {
			value = strconv.FormatInt(i.IntValue, 10)
		}
		out = append(out, a.GetKey()+"="+value)
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

// receive starts a collector for a protocol, and gives what it is called by.
func receive(t *testing.T, protocol string) (c *collector, endpoint string) {
	t.Helper()
	c = &collector{}
	if protocol == protocolHTTP {
		server := httptest.NewServer(c)
		t.Cleanup(server.Close)
		return c, server.URL
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	collectorv1.RegisterTraceServiceServer(server, c)
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	t.Cleanup(func() {
		server.Stop()
		if err := <-served; err != nil && !errors.Is(err, grpc.ErrServerStopped) {
			t.Error(err)
		}
	})
	return c, "http://" + listener.Addr().String()
}

func start(t *testing.T, premain contract.Premain) *plugin {
	t.Helper()
	p := newPlugin(slog.New(slog.DiscardHandler))
	if _, err := p.Premain(t.Context(), premain); err != nil {
		t.Fatal(err)
	}
	return p
}

// journey are the steps of one message, in the order in which they come.
func journey(message, term string) []profiler.StepEvent {
	const begun = 1_800_000_000_000_000_000
	at := func(kind profiler.Kind, typ, id string, order int, start, took int64, failed bool) profiler.StepEvent {
		return profiler.StepEvent{
			MessageID: message, StepName: typ, StepInstanceID: id, WorkflowID: "in-to-out", StepType: kind, Order: order,
			StartUnixNano: begun + start, DurationNanos: took, Failed: failed, Term: term,
		}
	}
	return []profiler.StepEvent{
		at(profiler.KindService, "mapping", "stamp", 2, 10, 100, false),
		at(profiler.KindService, "http", "ask", 3, 110, 1000, true),
		at(profiler.KindProducer, "fs", "on-error", 5, 1110, 50, false),
		at(profiler.KindWorkflow, "StandardWorkflow", "in-to-out", 1, 0, 1200, true),
	}
}

func TestSpansReachACollector(t *testing.T) {
	for _, protocol := range []string{protocolGRPC, protocolHTTP} {
		t.Run(protocol, func(t *testing.T) {
			c, endpoint := receive(t, protocol)
			headers := filepath.Join(t.TempDir(), "headers")
			if err := os.WriteFile(headers, []byte("# of the collector\n\nApi-Key: s3cret:x\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			p := start(t, contract.Premain{
				NodeID: "n1", Cluster: "orders", Properties: map[string]string{"trace.headers.file": headers},
				Options: "protocol=" + protocol + ",endpoint=" + endpoint + ",service=billing",
			})
			p.outbox.flush = time.Minute // a busy machine may take longer than a collector should
			if err := p.Steps(t.Context(), journey("m1", "7:n1"), 0); err != nil {
				t.Fatal(err)
			}
			if err := p.Shutdown(t.Context()); err != nil { // exports what is there
				t.Fatal(err)
			}
			if got := p.outbox.exported.Load(); got != 4 || p.outbox.dropped.Load() != 0 {
				t.Errorf("%d exported, %d dropped", got, p.outbox.dropped.Load())
			}
			checkJourney(t, c)
			if !slices.Equal(c.keys, []string{"s3cret:x"}) {
				t.Errorf("the header is %q", c.keys)
			}
		})
	}
}

func checkJourney(t *testing.T, c *collector) {
	t.Helper()
	if len(c.spans) != 4 {
		t.Fatalf("%d spans", len(c.spans))
	}
	whole := c.spans[3]
	for i, want := range []struct {
		name       string
		kind       tracev1.Span_SpanKind
		start, end uint64
		status     tracev1.Status_StatusCode
		attributes string
	}{
		{
			"service stamp", tracev1.Span_SPAN_KIND_INTERNAL, 10, 110, tracev1.Status_STATUS_CODE_UNSET,
			"understudy.component.kind=service understudy.component.type=mapping understudy.component=stamp understudy.role=master understudy.step.order=2",
		},
		{
			"service ask", tracev1.Span_SPAN_KIND_INTERNAL, 110, 1110, tracev1.Status_STATUS_CODE_ERROR,
			"understudy.component.kind=service understudy.component.type=http understudy.component=ask understudy.role=master understudy.step.order=3",
		},
		{
			"producer on-error", tracev1.Span_SPAN_KIND_PRODUCER, 1110, 1160, tracev1.Status_STATUS_CODE_UNSET,
			"understudy.component.kind=producer understudy.component.type=fs understudy.component=on-error understudy.role=master understudy.step.order=5",
		},
		{
			"message in-to-out", tracev1.Span_SPAN_KIND_CONSUMER, 0, 1200, tracev1.Status_STATUS_CODE_ERROR,
			"understudy.component.kind=workflow understudy.component.type=StandardWorkflow understudy.component=in-to-out understudy.role=master understudy.step.order=1",
		},
	} {
		got := c.spans[i]
		const begun = 1_800_000_000_000_000_000
		attributes := "messaging.message.id=" + logid.Of("m1") + " " + want.attributes + " understudy.term=7:n1 understudy.workflow=in-to-out"
		if got.GetName() != want.name || got.GetKind() != want.kind || got.GetStartTimeUnixNano() != begun+want.start ||
			got.GetEndTimeUnixNano() != begun+want.end || got.GetStatus().GetCode() != want.status || flat(got.GetAttributes()) != attributes {
			t.Errorf("span %d is %v\nwant %+v\nwith %s", i, got, want, attributes)
		}
		if !bytes.Equal(got.GetTraceId(), whole.GetTraceId()) || i < 3 && !bytes.Equal(got.GetParentSpanId(), whole.GetSpanId()) {
			t.Errorf("span %d is not part of the message's: %v, %v", i, got, whole)
		}
		if c.resources[i] != "service.instance.id=n1 service.name=billing service.namespace=orders" {
			t.Errorf("span %d has the resource %s", i, c.resources[i])
		}
	}
	if len(whole.GetParentSpanId()) != 0 {
		t.Errorf("the message's span has a parent: %v", whole)
	}
}

func made(t *testing.T, cluster string, options string, events []profiler.StepEvent) []sdktrace.ReadOnlySpan {
	t.Helper()
	premain := contract.Premain{Cluster: cluster, Options: options}
	cfg, err := parseConfig(premain)
	if err != nil {
		t.Fatal(err)
	}
	return newSpans(cfg, premain, "test").of(events)
}

// What two nodes did with a message is one trace, of two spans with their steps.
func TestOneTraceOverATakeover(t *testing.T) {
	first := made(t, "orders", "", journey("m1", "7:n1"))
	second := made(t, "orders", "", journey("m1", "8:n2"))
	elsewhere := made(t, "another", "", journey("m1", "8:n2"))
	id := func(s sdktrace.ReadOnlySpan) string { x := s.SpanContext().TraceID(); return hex.EncodeToString(x[:]) }
	if id(first[0]) != id(second[3]) || id(first[0]) == id(elsewhere[0]) {
		t.Errorf("traces %s and %s, of another cluster %s", id(first[0]), id(second[3]), id(elsewhere[0]))
	}
	if first[3].SpanContext().SpanID() == second[3].SpanContext().SpanID() {
		t.Error("two runs of a message have one span")
	}
}

// A message that comes again on the same node is another span.
func TestMessageThatComesAgain(t *testing.T) {
	got := made(t, "c", "", append(journey("m1", ""), journey("m1", "")...))
	if len(got) != 8 {
		t.Fatalf("%d spans", len(got))
	}
	for i, s := range got {
		whole := got[3+i/4*4].SpanContext()
		if i%4 < 3 && s.Parent().SpanID() != whole.SpanID() {
			t.Errorf("span %d has the parent %s, want %s", i, s.Parent().SpanID(), whole.SpanID())
		}
	}
	if got[3].SpanContext().SpanID() == got[7].SpanContext().SpanID() {
		t.Error("both have one span")
	}
}

func TestWithoutAnElection(t *testing.T) {
	got := made(t, "c", "", journey("m1", ""))
	for _, a := range got[0].Attributes() {
		if a.Key == attrTerm || a.Key == attrRole && a.Value.AsString() != "alone" {
			t.Errorf("%s=%s", a.Key, a.Value.AsString())
		}
	}
}

// All spans of a message are sampled, or none.
func TestSampling(t *testing.T) {
	var events []profiler.StepEvent
	for i := range 4000 {
		events = append(events, journey(strconv.Itoa(i), "")...)
	}
	for sample, most := range map[string][2]int{"0": {0, 0}, "1": {16000, 16000}, "0.5": {7000, 9000}} {
		got := made(t, "c", "sample="+sample, events)
		if n := len(got); n < most[0] || n > most[1] || n%4 != 0 {
			t.Errorf("sample=%s: %d of 16000 spans", sample, n)
		}
	}
}

// Numbers and text that make no sense are spans all the same: a broken one would cost the whole batch.
func TestStrangeEvents(t *testing.T) {
	c, endpoint := receive(t, protocolGRPC)
	p := start(t, contract.Premain{Options: "endpoint=" + endpoint})
	p.outbox.flush = time.Minute
	events := []profiler.StepEvent{
		{}, {MessageID: "a\xff", StepInstanceID: "\xfe", WorkflowID: "\xfd", StepName: "\xfc", Term: "\xfb", StepType: 99},
		{StartUnixNano: math.MaxInt64, DurationNanos: math.MaxInt64}, {StartUnixNano: math.MinInt64, DurationNanos: math.MinInt64},
	}
	if err := errors.Join(p.Steps(t.Context(), events, 0), p.Shutdown(t.Context())); err != nil {
		t.Fatal(err)
	}
	if len(c.spans) != len(events) {
		t.Errorf("%d spans", len(c.spans))
	}
}

// Where the message's own span never comes what is remembered of messages is bounded.
func TestOpenMessagesAreBounded(t *testing.T) {
	cfg, err := parseConfig(contract.Premain{})
	if err != nil {
		t.Fatal(err)
	}
	s := newSpans(cfg, contract.Premain{}, "test")
	for i := range 3*maxOpen + 5 {
		s.message(messageKey{"w", strconv.Itoa(i)})
	}
	if len(s.open) > 2*maxOpen || len(s.order) > 2*maxOpen {
		t.Errorf("%d open, %d in order", len(s.open), len(s.order))
	}
	last := messageKey{"w", strconv.Itoa(3*maxOpen + 4)}
	if id := s.open[last]; s.message(last) != id {
		t.Error("the youngest was forgotten")
	}
}

func TestFaultsOfTheConfiguration(t *testing.T) {
	for options, want := range map[string]string{
		"url=x":                                    `option "url" is not known; the known ones are endpoint, protocol, service, sample, ca.file, headers.file`,
		"endpoint=127.0.0.1:4317":                  "is not a URL; want one such as http://127.0.0.1:4317",
		"endpoint=ftp://h:1":                       "trace.endpoint: is not a URL",
		"endpoint=http://h:1/v1/traces":            "has a path, which gRPC does not support",
		"protocol=udp":                             `trace.protocol: "udp" is not allowed; want grpc or http`,
		"sample=2":                                 `trace.sample: "2" is not allowed; want a number from 0 to 1`,
		"sample=NaN":                               `trace.sample: "NaN" is not allowed; want a number from 0 to 1`,
		"endpoint=https://h:1,ca.file=/none":       "ca.file: open /none",
		"endpoint=https://h:1,ca.file=config.go":   "ca.file: config.go: there is no certificate in it",
		"headers.file=/none":                       "headers.file: open /none",
		"headers.file=main.go":                     "headers.file: main.go:1: want Name: value",
		"endpoint=http://name:secret@h:1,sample=x": `trace.sample: "x" is not`,
		"endpoint=http://name:secret@h:1":          `endpoint: "http://name:***@h:1" has a login`,
		"endpoint=http://name:secret@h:x":          "trace.endpoint: is not a URL",
	} {
		p := newPlugin(slog.New(slog.DiscardHandler))
		if _, err := p.Premain(t.Context(), contract.Premain{Options: options}); err == nil || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v; want %q", options, err, want)
		}
	}
}

func TestEndpoints(t *testing.T) {
	for options, want := range map[string]string{
		"": "http://127.0.0.1:4317", "protocol=http": "http://127.0.0.1:4318", "endpoint=http://collector": "http://collector:4317",
		"protocol=http,endpoint=https://collector/x": "https://collector:443/x", "endpoint=https://[::1]": "https://[::1]:4317",
	} {
		cfg, err := parseConfig(contract.Premain{Options: options, Properties: map[string]string{"trace.sample": "0.25"}})
		if err != nil || cfg.endpoint.String() != want || cfg.sample != 0.25 || (cfg.tls != nil) != strings.HasPrefix(want, "https") {
			t.Errorf("%q: got %+v, %v; want %s", options, cfg, err, want)
		}
	}
}

// tray is an exporter that does what the test says.
type tray struct {
	export func(ctx context.Context, spans []sdktrace.ReadOnlySpan) error
}

func (e tray) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	return e.export(ctx, spans)
}
func (tray) Shutdown(context.Context) error { return nil }

func filled(t *testing.T, export func(context.Context, []sdktrace.ReadOnlySpan) error, log *slog.Logger) *outbox {
	cfg, err := parseConfig(contract.Premain{})
	if err != nil {
		t.Fatal(err)
	}
	return newOutbox(newSpans(cfg, contract.Premain{}, "test"), tray{export}, log)
}

// A collector that hangs holds nobody up, and every event is accounted for.
func TestCollectorThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := filled(t, func(ctx context.Context, _ []sdktrace.ReadOnlySpan) error {
			<-ctx.Done()
			return ctx.Err()
		}, slog.New(slog.DiscardHandler))
		const batches = 10 * queued
		begun := time.Now()
		for range batches {
			o.put(journey("m", ""))
		}
		if waited := time.Since(begun); waited != 0 {
			t.Errorf("the giver waited %s", waited)
		}
		if err := o.close(); err != nil {
			t.Fatal(err)
		}
		if got := o.dropped.Load() + o.exported.Load(); got != 4*batches || o.exported.Load() != 0 {
			t.Errorf("%d events of %d are accounted for, %d of them as exported", got, 4*batches, o.exported.Load())
		}
		if waited := time.Since(begun); waited > flushTimeout {
			t.Errorf("the end took %s", waited)
		}
	})
}

// A collector that is down is one line in the log, and its return is one.
func TestCollectorThatIsDownForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines bytes.Buffer
		down := true
		o := filled(t, func(context.Context, []sdktrace.ReadOnlySpan) error {
			if down {
				return errors.New("connection refused")
			}
			return nil
		}, slog.New(slog.NewTextHandler(&lines, nil)))
		for range 3 {
			o.put(journey("m", ""))
			time.Sleep(linger + time.Millisecond)
			synctest.Wait()
		}
		down = false
		for range 2 {
			o.put(journey("m", ""))
			time.Sleep(linger + time.Millisecond)
			synctest.Wait()
		}
		if err := o.close(); err != nil {
			t.Fatal(err)
		}
		if o.dropped.Load() != 12 || o.exported.Load() != 8 {
			t.Errorf("%d dropped, %d exported", o.dropped.Load(), o.exported.Load())
		}
		log := lines.String()
		if strings.Count(log, "\n") != 2 || !strings.Contains(log, "connection refused") || !strings.Contains(log, "exported again\" dropped=12") {
			t.Errorf("the log says\n%s", log)
		}
	})
}

// A collector may take all spans and say something all the same: that is a warning, once, and no loss.
func TestCollectorThatWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines bytes.Buffer
		o := filled(t, func(context.Context, []sdktrace.ReadOnlySpan) error {
			return errors.New("OTLP partial success: an attribute is outdated (0 spans rejected)")
		}, slog.New(slog.NewTextHandler(&lines, nil)))
		for range 3 {
			o.put(journey("m", ""))
			time.Sleep(linger + time.Millisecond)
			synctest.Wait()
		}
		if err := o.close(); err != nil {
			t.Fatal(err)
		}
		if log := lines.String(); o.dropped.Load() != 0 || o.exported.Load() != 12 || strings.Count(log, "\n") != 1 || !strings.Contains(log, "has accepted the spans") {
			t.Errorf("%d dropped, %d exported; the log says\n%s", o.dropped.Load(), o.exported.Load(), log)
		}
	})
}

// A collector that is slow, and takes all it gets, loses spans as well: that is said, and not for each batch.
func TestCollectorThatIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines bytes.Buffer
		o := filled(t, func(context.Context, []sdktrace.ReadOnlySpan) error {
			time.Sleep(time.Second)
			return nil
		}, slog.New(slog.NewTextHandler(&lines, nil)))
		for range 90 {
			for range 10 * queued {
				o.put(journey("m", ""))
			}
			time.Sleep(time.Second)
		}
		synctest.Wait()
		log := lines.String()
		if err := o.close(); err != nil {
			t.Fatal(err)
		}
		if strings.Count(log, "more spans come than are exported") != 2 || strings.Count(log, "\n") != 2 {
			t.Errorf("the log of one and a half minutes says\n%s", log)
		}
	})
}

// What a collector takes of a request is exported.
func TestCollectorThatRefusesSome(t *testing.T) {
	for _, protocol := range []string{protocolGRPC, protocolHTTP} {
		t.Run(protocol, func(t *testing.T) {
			c, endpoint := receive(t, protocol)
			c.refused = 1
			p := start(t, contract.Premain{Options: "protocol=" + protocol + ",endpoint=" + endpoint})
			p.outbox.flush = time.Minute // as above
			if err := errors.Join(p.Steps(t.Context(), journey("m", ""), 0), p.Shutdown(t.Context())); err != nil {
				t.Fatal(err)
			}
			if p.outbox.dropped.Load() != 1 || p.outbox.exported.Load() != 3 {
				t.Errorf("%d dropped, %d exported", p.outbox.dropped.Load(), p.outbox.exported.Load())
			}
		})
	}
}

// The real exporters give up as well.
func TestNoCollector(t *testing.T) {
	for _, protocol := range []string{protocolGRPC, protocolHTTP} {
		t.Run(protocol, func(t *testing.T) {
			p := start(t, contract.Premain{Options: nobody + ",protocol=" + protocol})
			for range 20 {
				if err := p.Steps(t.Context(), journey("m", ""), 0); err != nil {
					t.Fatal(err)
				}
			}
			if err := p.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
			if p.outbox.dropped.Load() != 80 || p.outbox.exported.Load() != 0 {
				t.Errorf("%d dropped, %d exported", p.outbox.dropped.Load(), p.outbox.exported.Load())
			}
		})
	}
}

// BenchmarkSpans is what an event costs until it is a span; encoding comes on top.
func BenchmarkSpans(b *testing.B) {
	cfg, err := parseConfig(contract.Premain{})
	if err != nil {
		b.Fatal(err)
	}
	s := newSpans(cfg, contract.Premain{}, "test")
	events := journey("9f1c2f0e-6d2e-4b0c-8c7e-0d6e3a1b2c3d", "7:n1")
	b.ReportAllocs()
	for b.Loop() {
		s.of(events)
	}
	b.ReportMetric(float64(b.N*len(events))/b.Elapsed().Seconds(), "events/s")
}

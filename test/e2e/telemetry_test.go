package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	collectorv1 "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonv1 "go.opentelemetry.io/proto/otlp/common/v1"
	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip" // the trace plugin sends it

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// receiver is an OTLP collector that keeps what it gets.
type receiver struct {
	collectorv1.UnimplementedTraceServiceServer

	mu    sync.Mutex
	spans []receivedSpan // guarded by mu
}

// receivedSpan is a span with the texts among its attributes, those of its resource included.
type receivedSpan struct {
	*tracev1.Span
	with map[string]string
}

// Export implements the collector's service.
func (r *receiver) Export(_ context.Context, request *collectorv1.ExportTraceServiceRequest) (*collectorv1.ExportTraceServiceResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, resource := range request.GetResourceSpans() {
		for _, scope := range resource.GetScopeSpans() {
			for _, span := range scope.GetSpans() {
				with := texts(resource.GetResource().GetAttributes())
				maps.Copy(with, texts(span.GetAttributes()))
				r.spans = append(r.spans, receivedSpan{span, with})
			}
		}
	}
	return &collectorv1.ExportTraceServiceResponse{}, nil
}

func texts(attributes []*commonv1.KeyValue) map[string]string {
	out := map[string]string{}
	for _, a := range attributes {
		out[a.GetKey()] = a.GetValue().GetStringValue()
	}
	return out
}

func (r *receiver) all() []receivedSpan {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.spans)
}

// receive starts a collector on loopback, and returns its URL.
func receive(t *testing.T) (*receiver, string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r, server := &receiver{}, grpc.NewServer()
	collectorv1.RegisterTraceServiceServer(server, r)
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	t.Cleanup(func() {
		server.Stop()
		if err := <-served; err != nil && !errors.Is(err, grpc.ErrServerStopped) {
			t.Error(err)
		}
	})
	return r, "http://" + listener.Addr().String()
}

// scrape asks a node's metrics plugin, as Prometheus does, and returns the values of its series by their names with labels.
func scrape(ctx context.Context, url string) (map[string]string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s, %w", url, answer.Status, err)
	}
	series := map[string]string{}
	for line := range strings.Lines(string(body)) {
		if i := strings.LastIndexByte(strings.TrimSpace(line), ' '); i > 0 && line[0] != '#' {
			series[line[:i]] = strings.TrimSpace(line[i:])
		}
	}
	return series, nil
}

// measures waits until a node's metrics have these values.
func measures(t *testing.T, node *cluster.Node, want map[string]string) {
	t.Helper()
	url := logged(t, node, "url", "metrics are served")
	eventually(t, node.ID+" shows what it has done", func() error {
		series, err := scrape(t.Context(), url)
		for name, value := range want {
			if err == nil && series[name] != value {
				err = fmt.Errorf("%s is %q, want %s, of %q", name, series[name], value, slices.Sorted(maps.Keys(series)))
			}
		}
		return err
	})
}

// worked are the metrics of a node that has done so many messages, and leads or does not.
func worked(messages int, leads bool) map[string]string {
	n, active, role := fmt.Sprint(messages), "0", "standby"
	if leads {
		active, role = "1", "master"
	}
	want := map[string]string{
		"understudy_status_up": "1", "understudy_active": active, `understudy_role{role="` + role + `"}`: "1",
		"understudy_step_events_dropped_total": "0", "understudy_step_events_delivered_total": fmt.Sprint(3 * messages),
		`understudy_plugin_up{plugin="metrics"}`: "1", `understudy_plugin_up{plugin="trace"}`: "1",
	}
	if messages == 0 {
		return want
	}
	for _, labels := range []string{
		`component="wrap",name="mapping",type="service",workflow="in-to-out"`,
		`component="producer",name="fs",type="producer",workflow="in-to-out"`,
		`component="in-to-out",name="PoolingWorkflow",type="workflow",workflow="in-to-out"`,
	} {
		want["understudy_steps_total{"+labels+"}"], want["understudy_steps_failed_total{"+labels+"}"] = n, "0"
		want["understudy_step_duration_seconds_count{"+labels+"}"] = n
		want["understudy_step_duration_seconds_bucket{"+labels+`,le="+Inf"}`] = n
	}
	if leads {
		want[`understudy_messages_produced_total{channel="files",workflow="in-to-out"}`] = n
	}
	return want
}

// TestTelemetry runs the metrics and the trace plugin as users do, beside the cluster's own, over a handover: the page of
// each node counts exactly the messages that it has done, and a collector gets a span for each step of each message, with the role
// and the term under which it was done.
func TestTelemetry(t *testing.T) {
	t.Parallel()
	collector, endpoint := receive(t)
	binaries(t) // or skip
	lib := library(t, true, func(lib string) error {
		return errors.Join(
			cluster.BuildCommand(t.Context(), filepath.Join(lib, "metrics"), "plugins/metrics"),
			cluster.BuildCommand(t.Context(), filepath.Join(lib, "trace"), "plugins/trace"))
	})
	c := newCluster(t, cluster.Options{Nodes: 2, Binaries: lib})
	for _, node := range c.Nodes {
		if err := node.Start("-agent:metrics=listen=127.0.0.1:0", "-agent:trace=endpoint="+endpoint); err != nil {
			t.Fatal(err)
		}
	}
	first := settled(t, c)
	steady(t, c, first)
	second := others(c, first)[0]
	want := feed(t, c, "first", 300)
	drained(t, c)
	measures(t, first, worked(300, true))
	measures(t, second, worked(0, false))

	handOver(t, first)
	if now := settled(t, c); now != second {
		t.Fatalf("%s leads after the handover", now.ID)
	}
	for name, sum := range feed(t, c, "second", 200) {
		want[name] = sum
	}
	drained(t, c)
	measures(t, first, worked(300, false))
	measures(t, second, worked(200, true))

	eventually(t, "all spans have come", func() error {
		if n := len(collector.all()); n < 3*500 {
			return fmt.Errorf("%d of %d", n, 3*500)
		}
		return nil
	})
	http.DefaultClient.CloseIdleConnections()
	stop(t, c)
	intact(t, c, want)
	spansTell(t, collector.all(), written(t, c))
}

// spansTell compares the spans with the journals: one for each step of each message, under its term, in its message's trace.
func spansTell(t *testing.T, spans []receivedSpan, writes []cluster.Write) {
	t.Helper()
	byMessage := map[string]map[string]receivedSpan{}
	for _, span := range spans {
		id, kind := span.with["messaging.message.id"], span.with["understudy.component.kind"]
		if byMessage[id] == nil {
			byMessage[id] = map[string]receivedSpan{}
		}
		if _, twice := byMessage[id][kind]; twice {
			t.Errorf("message %s has two spans of its %s", id, kind)
		}
		byMessage[id][kind] = span
	}
	if len(byMessage) != len(writes) || len(spans) != 3*len(writes) {
		t.Errorf("%d spans of %d messages, want 3 of each of %d", len(spans), len(byMessage), len(writes))
	}
	for _, w := range writes {
		steps := byMessage[w.MessageID]
		whole := steps["workflow"]
		for _, kind := range []string{"workflow", "service", "producer"} {
			span, ok := steps[kind]
			switch {
			case !ok:
				t.Errorf("message %s has no span of its %s", w.MessageID, kind)
				return // as have others
			case span.with["understudy.role"] != "master" || span.with["understudy.term"] != w.Term || span.with["service.instance.id"] != w.Node:
				t.Errorf("written by %s in term %s, and its %s says %v", w.Node, w.Term, kind, span.with)
			case string(span.GetTraceId()) != string(whole.GetTraceId()):
				t.Errorf("message %s: its %s is in another trace", w.MessageID, kind)
			case kind != "workflow" && string(span.GetParentSpanId()) != string(whole.GetSpanId()):
				t.Errorf("message %s: its %s is not below the message", w.MessageID, kind)
			case span.GetEndTimeUnixNano() < span.GetStartTimeUnixNano() || span.GetStartTimeUnixNano() < whole.GetStartTimeUnixNano():
				t.Errorf("message %s: its %s begins at %d, the message at %d", w.MessageID, kind, span.GetStartTimeUnixNano(), whole.GetStartTimeUnixNano())
			}
		}
	}
}

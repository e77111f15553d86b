package components_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/profiler"
)

// tracing is an agent and a receiver. It keeps the last event of each step, and the last headers for each path.
type tracing struct {
	mu      sync.Mutex
	events  map[string]profiler.StepEvent
	headers map[string]http.Header
}

func (r *tracing) Record(e profiler.StepEvent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events[e.StepInstanceID] = e
}

func (r *tracing) ServeHTTP(_ http.ResponseWriter, request *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.headers[request.URL.Path] = request.Header
}

const senderSpan = "00-5d1c0a7be2f94c3688aa01b2c3d4e5f6-00c1d2e3f4a5b6c7-01"

// traceOne passes a message with this traceparent through nested services and branches.
func traceOne(t *testing.T, parent string, traces bool) *tracing {
	t.Helper()
	r := &tracing{events: map[string]profiler.StepEvent{}, headers: map[string]http.Header{}}
	receiver := httptest.NewServer(r)
	defer receiver.Close()
	cfg, made, err := configure(t, t.TempDir(), fmt.Sprintf(`adapter:
  id: a
  channels:
    - id: c
      workflows:
        - id: w
          consumer: {generate: {count: 1, interval: "", mapping: 'meta = {"traceparent": "%s", "tracestate": "a=b"}'}}
          services:
            - mapping: meta = deleted()
            - id: check
              processors:
                - {label: broken, mapping: 'root = throw("no")'}
                - catch: [{label: mend, mapping: 'root = {}'}]
                - branch:
                    processors:
                      # step: Credit-Check
                      - http: {url: "%[2]s/credit"}
          producer:
            switch:
              cases:
                - {check: "false", output: {label: never, drop: {}}}
                - output: {fallback: [{label: erp, http: {url: "%[2]s/erp"}}, {label: spare, drop: {}}]}
`, parent, receiver.URL), components.Options{})
	must(t, err)
	weaver := profiler.NewWeaver(profiler.DefaultWeave(), []profiler.WovenAgent{{Sink: r, Interests: []profiler.Interest{
		{Kind: profiler.KindWorkflow, Steps: true, Traces: traces, Sample: 1}, {Kind: profiler.KindService, Steps: true}, {Kind: profiler.KindProducer, Steps: true},
	}}})
	w := &work{cluster: &testCluster{}, log: &logBuffer{}}
	w.Adapter, err = adapter.New(cfg, made, weaver, w.log.logger(), adapter.Options{Tracer: weaver.Tracer("test")})
	must(t, err)
	must(t, w.Init(t.Context()))
	must(t, w.Start(t.Context(), ports.Run{Gate: w.cluster, Mirror: w.cluster}))
	w.eventually(t, "the message is done", func() bool { return w.cluster.done() == 1 })
	must(t, errors.Join(w.Stop(within(t)), w.Close(context.WithoutCancel(t.Context()))))
	return r
}

func TestNestedStepsFormOneTrace(t *testing.T) {
	for _, parent := range []string{senderSpan, "", "nonsense"} {
		r := traceOne(t, parent, true)
		root, sender := r.events["w"].Span, profiler.ParseTraceParent(parent)
		if root.ID == 0 || root.Parent != sender.ID || sender.ID != 0 && root.TraceID != sender.TraceID {
			t.Errorf("after %q the message has the span %+v", parent, root)
		}
		parents := map[string]string{
			"service-1": "w", "check": "w", "check/broken": "check", "check/catch": "check", "check/mend": "check/catch", "check/branch": "check",
			"check/Credit-Check": "check/branch", "producer": "w", "producer.fallback": "producer", "producer.erp": "producer.fallback",
		}
		for id, outer := range parents {
			e := r.events[id]
			if e.Span.Parent != r.events[outer].Span.ID || e.Span.TraceID != root.TraceID || e.ParentID != strings.TrimPrefix(outer, "w") || e.Failed != (id == "check/broken") {
				t.Errorf("%s inside %s: %+v", id, outer, e)
			}
		}
		if len(r.events) != len(parents)+1 {
			t.Errorf("events: %+v", r.events)
		}
		for path, id := range map[string]string{"/credit": "check/Credit-Check", "/erp": "producer.erp"} {
			if got, want := r.headers[path].Get("traceparent"), r.events[id].Span.TraceParent(); got != want {
				t.Errorf("%s got %q, want %q", path, got, want)
			}
		}
	}
}

func TestTraceContextPassesWithoutAnAgent(t *testing.T) {
	for parent, want := range map[string]string{senderSpan: senderSpan + "a=b", "": "", "nonsense": ""} {
		r := traceOne(t, parent, false)
		for _, path := range []string{"/credit", "/erp"} {
			if h := r.headers[path]; h == nil || h.Get("traceparent")+h.Get("tracestate") != want {
				t.Errorf("after %q, %s got %v", parent, path, h)
			}
		}
	}
}

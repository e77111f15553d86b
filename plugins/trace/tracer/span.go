package tracer

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/instrumentation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/understudy-ha/understudy/internal/logid"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

// The attributes of a span that have no name in OpenTelemetry's conventions.
const (
	attrWorkflow  = attribute.Key("understudy.workflow")
	attrComponent = attribute.Key("understudy.component")
	attrKind      = attribute.Key("understudy.component.kind")
	attrType      = attribute.Key("understudy.component.type")
	attrOrder     = attribute.Key("understudy.step.order")
	attrRole      = attribute.Key("understudy.role")
	attrTerm      = attribute.Key("understudy.term")
	// attrMessage is in the conventions.
	attrMessage = attribute.Key("messaging.message.id")
)

// maxOpen limits the messages whose steps have been seen but whose own span has not ended. It is far above the number in flight, but
// without the workflow's aspect that span never arrives.
const maxOpen = 100_000

// spans makes spans of step events. It is used by one goroutine.
type spans struct {
	tracer   profiler.Tracer
	resource *resource.Resource
	scope    instrumentation.Scope
	// open holds the span ids of unfinished messages, which their steps need as parent ids. order lists them by age.
	open  map[messageKey]uint64
	order []messageKey
}

type messageKey struct{ workflow, message string }

func newSpans(cfg config, premain contract.Premain, version string) *spans {
	return &spans{
		tracer: profiler.Tracer{Cluster: premain.Cluster, Sample: cfg.sample},
		scope:  instrumentation.Scope{Name: "github.com/understudy-ha/understudy/plugins/trace", Version: version},
		open:   map[messageKey]uint64{},
		resource: resource.NewSchemaless(
			attribute.String("service.name", cfg.service), attribute.String("service.namespace", premain.Cluster),
			// The instance id stays the same across restarts, unlike the role and the term.
			attribute.String("service.instance.id", premain.NodeID),
		),
	}
}

// of makes the spans of a batch. A message that is not sampled has none.
func (s *spans) of(events []profiler.StepEvent) []sdktrace.ReadOnlySpan {
	out := make([]sdktrace.ReadOnlySpan, 0, len(events))
	for i := range events {
		e := &events[i]
		at := e.Span
		if at.ID == 0 {
			at = s.place(e)
		}
		if at.Sampled {
			out = append(out, s.span(e, at))
		}
	}
	return out
}

// place makes up the span of an event that has none, because its message began before this agent was attached.
func (s *spans) place(e *profiler.StepEvent) profiler.Span {
	at, key := s.tracer.Trace(e.MessageID), messageKey{e.WorkflowID, e.MessageID}
	if !at.Sampled {
		return at
	}
	if at.ID = s.message(key); e.StepType != profiler.KindWorkflow {
		return at.Child()
	}
	s.forget(key)
	return at
}

func (s *spans) span(e *profiler.StepEvent, at profiler.Span) sdktrace.ReadOnlySpan {
	stub := tracetest.SpanStub{
		StartTime: time.Unix(0, e.StartUnixNano), EndTime: time.Unix(0, end(e)),
		Resource: s.resource, InstrumentationScope: s.scope, Attributes: attributes(e),
	}
	if e.Failed {
		stub.Status = sdktrace.Status{Code: codes.Error, Description: cmp.Or(text(e.Cause), "the step failed; the node's log has the error")}
	}
	if stub.SpanContext = spanContext(at.TraceID, at.ID); at.Parent != 0 {
		stub.Parent = spanContext(at.TraceID, at.Parent).WithRemote(e.StepType == profiler.KindWorkflow)
	}
	if e.StepType == profiler.KindWorkflow {
		stub.Name, stub.SpanKind = "message "+text(e.WorkflowID), trace.SpanKindConsumer
		return stub.Snapshot()
	}
	stub.Name = e.StepType.String() + " " + text(cmp.Or(e.Alias, e.StepInstanceID))
	stub.SpanKind = trace.SpanKindInternal
	if e.StepType == profiler.KindProducer {
		stub.SpanKind = trace.SpanKindProducer
	}
	return stub.Snapshot()
}

// end returns a step's end time, without overflowing for any clock value.
func end(e *profiler.StepEvent) int64 {
	took := max(e.DurationNanos, 0)
	if e.StartUnixNano > math.MaxInt64-took {
		return math.MaxInt64
	}
	return e.StartUnixNano + took
}

// message is the id of the message's span, which is drawn at its first step: a redelivered message gets a new one.
func (s *spans) message(key messageKey) uint64 {
	if id, known := s.open[key]; known {
		return id
	}
	if len(s.order) >= 2*maxOpen {
		s.tidy()
	}
	id := rand.Uint64() | 1
	// An event's strings are pieces of its whole batch, which must not be kept for one id.
	key.workflow, key.message = strings.Clone(key.workflow), strings.Clone(key.message)
	s.open[key], s.order = id, append(s.order, key)
	return id
}

func (s *spans) forget(key messageKey) { delete(s.open, key) }

// tidy forgets the oldest open messages, down to maxOpen. order may still list messages that have finished.
func (s *spans) tidy() {
	kept := s.order[:0]
	seen := make(map[messageKey]bool, len(s.open))
	for _, key := range s.order {
		if _, is := s.open[key]; is && !seen[key] {
			seen[key] = true
			kept = append(kept, key)
		}
	}
	for len(kept) > maxOpen {
		delete(s.open, kept[0])
		kept = kept[1:]
	}
	s.order = append(make([]messageKey, 0, 2*maxOpen), kept...)
}

func attributes(e *profiler.StepEvent) []attribute.KeyValue {
	out := []attribute.KeyValue{
		attrMessage.String(text(logid.Of(e.MessageID))), attrWorkflow.String(text(e.WorkflowID)), attrComponent.String(text(e.StepInstanceID)),
		attrKind.String(e.StepType.String()), attrType.String(text(e.StepName)), attrOrder.Int(e.Order),
	}
	// Steps run on the master only, or on a node without an election.
	if e.Term == "" {
		return append(out, attrRole.String("alone"))
	}
	return append(out, attrRole.String(contract.RoleMaster.String()), attrTerm.String(text(e.Term)))
}

func spanContext(id trace.TraceID, number uint64) trace.SpanContext {
	var span trace.SpanID
	binary.BigEndian.PutUint64(span[:], number)
	return trace.NewSpanContext(trace.SpanContextConfig{TraceID: id, SpanID: span, TraceFlags: trace.FlagsSampled})
}

// text returns valid UTF-8, because one invalid string would fail the whole batch.
func text(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

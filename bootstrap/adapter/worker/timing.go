package worker

import (
	"cmp"
	"context"
	"errors"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/bootstrap/adapter/watch"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// timing measures the pass of one message through its workflow, and places its steps in a trace.
type timing struct {
	loop *Loop
	id   string
	// trace is the trace context in the envelope of the message. It is empty until the message is loaded.
	trace *component.TraceContext

	work  stats.Work
	watch stats.Stopwatch
	// These are the starts of the whole pass, of the latest service and of the open flow.SpanProduce.
	workStart, serveStart, produceStart stats.Lap
	// These are the latest errors of the whole pass and of the open flow.SpanProduce.
	workFailure, produceFailure error
	// forHistory is set if the history records the message. nested then has the times of the steps inside the current component.
	forHistory bool
	nested     *nestedTimes
}

// startWork is called when the first worker takes the task. fromRun is that of the task.
func (t *timing) startWork(fromRun *runRecord) {
	w := t.loop.Workflow
	t.workStart = t.watch.Start(&w.Step.Probe)
	if fromRun != nil && fromRun.stage >= recordBegun {
		t.work, t.workStart = fromRun.work, t.workStart.Including(stats.Now()-fromRun.workStart)
		return
	}
	t.work = w.Stats.Begin()
}

// joinTrace gives a message that has its envelope a span, if an agent traces.
func (t *timing) joinTrace() {
	w := t.loop.Workflow
	if tracer := w.Tracer.Get(); tracer != nil && t.watch.Span == (profiler.Span{}) {
		t.watch.Span = w.Step.Probe.Within(cmp.Or(profiler.ParseTraceParent(t.trace.Parent), tracer.Trace(t.id)))
	}
}

// stopWork reports the pass of the message through its workflow.
func (t *timing) stopWork(failed bool) {
	t.workStart.Span = t.watch.Span // it was not known at the start
	t.watch.Stop(&t.loop.Workflow.Step.Probe, t.workStart, spanFailure(failed, t.workFailure))
}

// stopProduce reports all attempts of a producer as one step.
func (t *timing) stopProduce(producer *stats.Probe, failed bool) {
	t.watch.Stop(producer, t.produceStart, spanFailure(failed, t.produceFailure))
	t.produceFailure = nil
}

var errUnfinished = errors.New("the message is not finished")

// spanFailure returns nil for a span that has succeeded in the end. A span also fails without an error, as when its workflow stops.
func spanFailure(failed bool, latest error) error {
	if !failed {
		return nil
	}
	return cmp.Or(latest, errUnfinished)
}

// observe takes a note about the message.
func (t *timing) observe(n *flow.Note) {
	t.work.Observe(n)
	if n.Kind == flow.NoteError {
		t.workFailure = n.Err
	}
}

// observed returns the context for a call of a service or a producer. attempt is nil unless the call is watched.
func (t *timing) observed(ctx context.Context, step *Step, lap stats.Lap, attempt *watch.Attempt) context.Context {
	if step.Nested != nil && t.forHistory && t.nested == nil {
		t.nested = &nestedTimes{}
	}
	if step.HookedInside {
		ctx = ports.WithApprover(ctx, t.loop.approver(ctx, step, t.id))
	}
	return observer{watch: t.watch, steps: step.Nested, trace: *t.trace, times: t.nested, attempt: attempt}.within(ctx, lap.Span)
}

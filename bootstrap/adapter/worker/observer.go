package worker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/bootstrap/adapter/watch"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// This file times the nested steps of a message and the waits of a worker.

// NestedStep is a service or a branch inside a component.
type NestedStep struct {
	Probe stats.Probe
	// Label is its name in the history. It is empty for a step that has others inside it.
	Label string
	// Hook and Agents are those of Step.
	Hook   profiler.MessageHook
	Agents profiler.MessageAgents
}

// receivedTrace returns the trace context of a delivery's sender.
func receivedTrace(d *ports.Delivery) component.TraceContext {
	return cmp.Or(ports.ValidTrace(d.Trace), ports.TraceInMetadata(d.Batch.Meta))
}

// observer implements ports.Observer for the steps inside one span. It does not refer to its task, which it may outlive.
type observer struct {
	watch stats.Stopwatch
	steps map[string]*NestedStep
	trace component.TraceContext
	times *nestedTimes
	// attempt is nil unless the workflow is watched.
	attempt *watch.Attempt
}

// within returns the context of a step. Without a span, its receiver gets the trace context of the sender.
func (o observer) within(ctx context.Context, span profiler.Span) context.Context {
	if o.watch.Span = span; span.ID != 0 {
		o.trace.Parent = span.TraceParent()
	}
	if o.steps != nil {
		ctx = ports.WithObserver(ctx, new(o))
	}
	return ports.WithTrace(ctx, o.trace)
}

// Enter implements ports.Observer.
func (o *observer) Enter(ctx context.Context, id string, in ports.Batch) (context.Context, func([]ports.Batch, error)) {
	step := o.steps[id]
	if step == nil {
		return ctx, func([]ports.Batch, error) {}
	}
	attempt := o.watchInner(step, in)
	lap := o.watch.Start(&step.Probe)
	if lap.Span != o.watch.Span {
		ctx = o.within(ctx, lap.Span)
	}
	return ctx, func(out []ports.Batch, failure error) {
		o.times.add(step.Label, o.watch.Stop(&step.Probe, lap, failure), failure != nil)
		endInner(attempt, step, out, failure)
	}
}

// nestedTimes sums up the nested steps of one call for the history, because a split may pass a step thousands of times. It may be nil.
type nestedTimes struct {
	mu    sync.Mutex
	steps []nestedTime // guarded by mu
}

type nestedTime struct {
	label  string
	took   time.Duration
	calls  int
	failed bool
}

func (n *nestedTimes) add(label string, took time.Duration, failed bool) {
	if n == nil || label == "" {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.IndexFunc(n.steps, func(s nestedTime) bool { return s.label == label })
	if i < 0 {
		i, n.steps = len(n.steps), append(n.steps, nestedTime{label: label})
	}
	s := &n.steps[i]
	s.took, s.calls, s.failed = s.took+took, s.calls+1, s.failed || failed
}

// maxNestedTimes is how many nested steps the history lists for one call.
const maxNestedTimes = 8

// appendTo moves the slowest steps to the detail of an event.
func (n *nestedTimes) appendTo(detail string) string {
	if n == nil {
		return detail
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	slices.SortStableFunc(n.steps, func(a, b nestedTime) int { return cmp.Compare(b.took, a.took) })
	separator := "; steps: "
	for _, s := range n.steps[:min(len(n.steps), maxNestedTimes)] {
		detail, separator = detail+separator+s.label+" "+s.took.Round(time.Microsecond).String(), ", "
		if s.calls > 1 {
			detail += fmt.Sprintf(" in %d calls", s.calls)
		}
		if s.failed {
			detail += " (failed)"
		}
	}
	n.steps = n.steps[:0]
	return strings.TrimPrefix(detail, "; ")
}

// waitedFor records that a worker was idle until it got a message. If that has a place, the worker has last waited for its reception.
func (l *Loop) waitedFor(place *place, since time.Duration) {
	l.Workflow.Stats.Idle.Add(-1, since)
	if place != nil && !l.term.Unmirrored {
		reception := min(time.Since(place.since), stats.Now()-since)
		l.Workflow.Stats.Waits[stats.WaitMirror].Add(reception, false)
		since += reception
	}
	l.Workflow.Stats.Waited(stats.WaitSource, since)
}

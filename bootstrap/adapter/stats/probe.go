package stats

import (
	"time"

	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/profiler"
)

// Probe reports the steps of one component to the profile and to the agents. Timing and Sink may be nil.
type Probe struct {
	Timing *Timing
	Sink   *profiler.Point[profiler.Sink]
	// Event has the fields that are the same for every message.
	Event profiler.StepEvent
}

// Stopwatch times the steps of one message.
type Stopwatch struct {
	MessageID, Term string
	// Span is the parent of the steps. It is zero unless an agent traces.
	Span profiler.Span
	// origin is the wall clock at which Now was zero, in Unix nanoseconds. All steps of a message share it, and so keep their order. Two
	// readings can differ, because the clock is set or a thread is preempted inside time.Now.
	origin int64
}

// NewStopwatch returns the stopwatch of a message.
func NewStopwatch(messageID, term string) Stopwatch {
	now := time.Now()
	return Stopwatch{MessageID: messageID, Term: term, origin: now.UnixNano() - int64(now.Sub(epoch))}
}

// Inherit places the steps of a part in the trace and on the timeline of the message that it was split from.
func (w *Stopwatch) Inherit(parent *Stopwatch) { w.Span, w.origin = parent.Span, parent.origin }

// Lap is a step that has begun.
type Lap struct {
	start time.Duration
	// Span is that of the step or, if no agent gets its event, of its parent.
	Span profiler.Span
}

// Including returns the lap of a step for which work of this duration was done beforehand.
func (l Lap) Including(d time.Duration) Lap {
	l.start -= d
	return l
}

// Start begins a step.
func (w *Stopwatch) Start(p *Probe) Lap { return Lap{start: Now(), Span: p.Within(w.Span)} }

// Within returns the Lap.Span of a step with this parent.
func (p *Probe) Within(parent profiler.Span) profiler.Span {
	if p.Sink.Get() == nil {
		return parent
	}
	return parent.Child()
}

// Stop reports a step, and returns its duration. failure is nil if the step has succeeded.
func (w *Stopwatch) Stop(p *Probe, lap Lap, failure error) time.Duration {
	took := Now() - lap.start
	w.report(p, lap, took, failure)
	return took
}

// Report is Start and Stop for an untraced step that has succeeded. start and end are values of Now.
func (w *Stopwatch) Report(p *Probe, start, end time.Duration) {
	w.report(p, Lap{start: start}, end-start, nil)
}

func (w *Stopwatch) report(p *Probe, lap Lap, took time.Duration, failure error) {
	p.Timing.Add(took, failure != nil)
	if sink := p.Sink.Get(); sink != nil {
		w.record(sink, p.Event, lap, took, failure)
	}
}

func (w *Stopwatch) record(sink profiler.Sink, event profiler.StepEvent, lap Lap, took time.Duration, failure error) {
	defer func() { _ = recover() }() // a sink that panics must not stop the message
	event.MessageID, event.Term, event.Failed, event.Span = w.MessageID, w.Term, failure != nil, lap.Span
	event.StartUnixNano, event.DurationNanos = w.origin+int64(lap.start), int64(took)
	if failure != nil && lap.Span.Sampled { // like a notification, a trace goes to another service
		event.Cause = redact.CauseAndField(redact.ErrorText(failure))
	}
	sink.Record(event)
}

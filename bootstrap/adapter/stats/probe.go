package stats

import (
	"time"

	"github.com/understudy-ha/understudy/profiler"
)

// Probe reports the steps of one component to the agents. Without a sink it costs a comparison.
type Probe struct {
	Sink profiler.Sink
	// Event has the fields that are the same for every message.
	Event profiler.StepEvent
}

// Stopwatch times the steps of one message. It reads the date once, and after that the monotonic clock alone, which takes half as long.
type Stopwatch struct {
	MessageID, Term string
	base            time.Time
}

// Start returns the time at which a step begins, for Stop.
func (w *Stopwatch) Start(p *Probe) time.Duration {
	switch {
	case p.Sink == nil:
		return 0
	case w.base.IsZero():
		w.base = time.Now()
		return 0
	}
	return time.Since(w.base)
}

// Stop reports a step.
func (w *Stopwatch) Stop(p *Probe, start time.Duration, failed bool) {
	if p.Sink != nil {
		w.record(p, start, failed)
	}
}

func (w *Stopwatch) record(p *Probe, start time.Duration, failed bool) {
	defer func() { _ = recover() }() // a sink that panics must not stop the message
	event := p.Event
	event.MessageID, event.Term, event.Failed = w.MessageID, w.Term, failed
	event.StartUnixNano, event.DurationNanos = w.base.UnixNano()+int64(start), int64(time.Since(w.base)-start)
	p.Sink.Record(event)
}

package gate

import (
	"context"
	"log/slog"
	"time"
)

const (
	// stallLogInterval limits the log lines about short stalls, which are frequent on a busy machine. State counts all stalls.
	stallLogInterval = time.Minute
	// maxQueuedEvents is how many events can wait for a slow log.
	maxQueuedEvents = 32
)

// EventLog writes the events of a gate to a log, without ever blocking the gate.
type EventLog struct {
	log       *slog.Logger
	clock     Clock
	longStall time.Duration
	events    chan Event
}

// NewEventLog returns an EventLog. Stalls of at least longStall are always logged, shorter ones once a minute.
func NewEventLog(log *slog.Logger, clock Clock, longStall time.Duration) *EventLog {
	return &EventLog{log: log, clock: clock, longStall: longStall, events: make(chan Event, maxQueuedEvents)}
}

// Add queues an event, or discards it if the queue is full. Use it as Config.OnEvent.
func (l *EventLog) Add(e Event) {
	select {
	case l.events <- e:
	default:
	}
}

// Run logs the queued events until ctx ends.
func (l *EventLog) Run(ctx context.Context) {
	lapsed, stalled := l.clock(), l.clock()-stallLogInterval
	for {
		var e Event
		select {
		case e = <-l.events:
		case <-ctx.Done():
			return
		}
		switch e.Kind {
		case Stalled:
			if e.For < l.longStall && l.clock()-stalled < stallLogInterval {
				continue
			}
			stalled = l.clock()
			l.log.Warn("this process did not run for a while: nothing passes the gate before the election has been asked", "for", e.For.String())
		case Lapsed:
			lapsed = l.clock()
			l.log.Warn("the lease has lapsed: the gate is shut and the work waits; it continues if the lease is renewed in this term",
				"gate_term", e.Term.String())
		case Reopened:
			l.log.Info("the lease came back: the gate is open again in the same term, and the work continues",
				"gate_term", e.Term.String(), "shut_for", (l.clock() - lapsed).String())
		}
	}
}

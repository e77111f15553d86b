// Package stall measures how long the work of a workflow has been due without progress. It is pure: a [Clock] takes samples, and each
// sample has the time since the previous one.
package stall

import "time"

const (
	// Redelivery is how long work that has failed may be absent before it counts as gone. A message that went back to its source is
	// not visible until the source delivers it again.
	Redelivery = time.Minute
	// Reopening is how long work may be absent while a consumer has not measured its source yet.
	Reopening = 10 * time.Second
)

// Mode is whether a workflow runs.
type Mode uint8

// The modes.
const (
	Running Mode = iota
	// Down means that the workflow has failed, or cannot open.
	Down
	// Stopped means that an operator has stopped it. Nothing is due then.
	Stopped
)

// Work is the most urgent work that a workflow has.
type Work uint8

// The kinds of work.
const (
	// None means that nothing is in flight, and that the source has nothing due.
	None Work = iota
	// Unknown is None for a source that is not measured.
	Unknown
	// Planned means that all messages are in a planned wait, or behind one.
	Planned
	// Due means that a message should be moving.
	Due
)

// Sample is the state of a workflow, and what has happened to it since the previous sample.
type Sample struct {
	Elapsed time.Duration
	Mode    Mode
	Work    Work
	// Progress is set if a part was delivered or a message has ended, and Repeat if a message was dropped as a duplicate.
	Progress, Repeat bool
	// Failure is set if the consumer has failed, or a message has gone back to its source. Restart is set if the workflow was rebuilt.
	Failure, Restart bool
	// WaitBegun is set if a message has begun a planned wait. DueFor is then the longest time for which one that a step has is due.
	WaitBegun bool
	DueFor    time.Duration
}

// Clock is the measure of one workflow. The zero value has seen no work.
//
// Only progress, or the absence of due work, resets it. After a failure or an alarm a planned wait only suspends it, because each attempt
// may pass the same wait again.
type Clock struct {
	// Stalled is how long work has been due without progress.
	Stalled time.Duration `json:"stalled"`
	// Failed is set if the work has failed in that time, and WasDown if the workflow was also seen down.
	Failed  bool `json:"failed,omitempty"`
	WasDown bool `json:"wasDown,omitempty"`

	// running is set if work was due in the previous sample. reopening is set after the workflow did not run, and after a takeover.
	running, reopening bool
	// suspended is the time in which no work was due since the last failure. It counts if the work fails again. absent is the time since
	// work was last seen.
	suspended, absent time.Duration
}

// Resume returns the clock with which another node, or another term, continues some time later.
func (c *Clock) Resume(later time.Duration) Clock {
	if c.IsZero() {
		return Clock{}
	}
	return Clock{Stalled: c.Stalled + later, Failed: c.Failed, WasDown: c.WasDown, reopening: true}
}

// IsZero reports whether the clock has measured nothing.
func (c *Clock) IsZero() bool { return c.Stalled == 0 && !c.Failed }

// Alarm reports whether the workflow has stalled. It has if it failed and was down, whatever the time: the restart alone is no recovery. A limit of
// 0 is off.
func (c *Clock) Alarm(limit time.Duration) bool {
	return limit > 0 && (c.Stalled >= limit || c.WasDown)
}

// Observe advances the clock. limit is that of Alarm.
func (c *Clock) Observe(s Sample, limit time.Duration) {
	hasWork := s.Work == Due || c.running || !c.IsZero()
	c.Failed = c.Failed || s.Failure || s.Restart && hasWork
	troubled := c.Failed || c.Alarm(limit)
	switch {
	case s.Progress, s.Repeat && !troubled:
		*c = Clock{running: s.Work == Due && s.Mode == Running}
	case s.Mode == Stopped:
		c.running, c.reopening, c.suspended, c.absent = false, true, 0, 0
	case s.Mode == Down && (hasWork || s.Failure):
		c.WasDown, c.reopening = c.Failed, true
		c.count(s)
	case s.Failure:
		c.count(s)
	case s.Work == Due:
		c.observeDue(s, troubled)
	case s.Work == Planned && troubled:
		c.running, c.suspended, c.absent = false, c.suspended+s.Elapsed, 0
	default:
		c.running, c.suspended, c.absent = false, c.suspended+s.Elapsed, c.absent+s.Elapsed
		if c.absent >= c.patience(s.Work) {
			*c = Clock{}
		}
	}
}

// count adds the time since the previous sample, unless the work has only just become due.
func (c *Clock) count(s Sample) {
	switch {
	case c.running:
		c.Stalled += s.Elapsed
	case c.suspended > 0:
		c.suspended += s.Elapsed
	}
	if s.Failure {
		c.Stalled, c.suspended = c.Stalled+c.suspended, 0
	}
	c.running, c.absent = true, 0
}

// observeDue allows for a steady flow into a planned wait: some message is always due then, but none for long.
func (c *Clock) observeDue(s Sample, troubled bool) {
	before := c.Stalled
	c.count(s)
	switch {
	case !s.WaitBegun || s.DueFor >= c.Stalled:
	case troubled:
		c.Stalled = before
	default:
		c.Stalled = s.DueFor
	}
}

// patience returns how long the clock outlasts the work.
func (c *Clock) patience(work Work) time.Duration {
	switch {
	case c.Failed:
		return Redelivery
	case work == Unknown, work == None && c.reopening:
		return Reopening
	}
	return 0
}

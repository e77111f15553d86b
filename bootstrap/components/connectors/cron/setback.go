package cron

import (
	"strconv"
	"time"
)

// When the clock is behind the last tick, the schedule either waits for it or continues by the new time. Waiting keeps a daily job from running
// twice, and continuing keeps a frequent one from falling silent.
const (
	// clockSkew is always waited for: the clocks of two nodes may differ by so much.
	clockSkew = 10 * time.Second
	// longestWait and mostSilentTicks bound the wait.
	longestWait     = time.Hour
	mostSilentTicks = 2
)

// checkClock makes the schedule continue from now if the clock is too far behind the last tick.
func (c *Consumer) checkClock(t *ticks, now time.Time) {
	last := t.after
	behind := last.Sub(now)
	if behind <= clockSkew {
		return
	}
	if behind <= longestWait && !c.hasMoreTicks(now, last, mostSilentTicks) {
		if !t.warnedOf.Equal(last) {
			c.config.Logger.Warn("the clock is behind the last tick; the ticks up to that one are not repeated",
				"last", last, "behind", behind.Round(time.Second).String(), "next", c.config.Schedule.Next(last))
		}
		t.warnedOf = last
		return
	}
	c.config.Logger.Warn("the clock was set back, or is behind that of the last master; the schedule continues by the new time",
		"last", last, "behind", behind.Round(time.Second).String())
	t.mu.Lock()
	defer t.mu.Unlock()
	// Each set-back gets a later mark than the one before, and so its own ids.
	t.after, t.state = now, state{setBackFrom: later(last, t.state.setBackFrom.Add(time.Second)).Truncate(time.Second)}
}

// hasMoreTicks reports whether more than count ticks lie after from, up to and including to.
func (c *Consumer) hasMoreTicks(from, to time.Time, count int) bool {
	for range count + 1 {
		if from = c.config.Schedule.Next(from); from.IsZero() || from.After(to) {
			return false
		}
	}
	return true
}

// repeats reports whether a tick may have been delivered before the clock was set back. That includes the tick after the last known one, which
// a master may have finished just before it crashed.
func (c *Consumer) repeats(due, setBackFrom time.Time) bool {
	return !setBackFrom.IsZero() && !due.After(c.config.Schedule.Next(setBackFrom))
}

// tickID is the id of a tick's message. A tick that repeats needs a new one: the mirror and the receivers would drop it as a duplicate.
func (c *Consumer) tickID(due, setBackFrom time.Time) string {
	id := c.config.Path + "@" + due.UTC().Format(time.RFC3339)
	if c.repeats(due, setBackFrom) {
		id += "-" + strconv.FormatInt(setBackFrom.Unix(), 10)
	}
	return id
}

// passedBefore reports whether a missed tick is from before a set-back that is over. It is not done late: a clock that was behind and is
// corrected skips ticks that were done already.
func passedBefore(due, now, setBackFrom time.Time) bool {
	return !due.After(setBackFrom) && now.After(setBackFrom)
}

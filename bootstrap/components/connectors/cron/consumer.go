package cron

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/replicated"
	"github.com/understudy-ha/understudy/plugins/component"
)

// lateness is by how much a tick may be late without being missed: timers are, and so is a worker that comes back.
const lateness = time.Second

// longestSleep bounds the wait for a tick, after which the clock is looked at again: it may have been set.
const longestSleep = time.Minute

// errNotOpen is returned when a component is used before Open or after Close.
var errNotOpen = errors.New("not open")

// clock is the time of day alone. Without Round a clock that was set meanwhile would compare as if it had gone on.
func clock() time.Time { return time.Now().Round(0) }

// Consumer delivers a message at each tick of its schedule.
type Consumer struct {
	config Config
	// clock is the function of that name, except in tests.
	clock func() time.Time

	mu sync.Mutex
	// open is nil when not open; guarded by mu.
	open *ticks
	// vacancy is the beginning of the takeover whose ticks have been looked at; guarded by mu.
	vacancy time.Time
}

// ticks is a consumer between Open and Close.
type ticks struct {
	// after is the last tick that was delivered or missed. Only the receiving goroutine uses it.
	after time.Time
	// unchecked is the tick after which checkDowntime continues, or zero.
	unchecked time.Time
	// takeover is the time in which no node has certainly worked; its ticks are not missed.
	takeover struct{ from, to time.Time }
	// awaited is the tick that the receiving goroutine has slept for.
	awaited time.Time
	// warnedOf is the last tick for which a clock that is behind was logged.
	warnedOf time.Time
	// host has what the cluster remembers.
	host component.Host

	mu sync.Mutex
	// state is guarded by mu. Only the receiving goroutine changes its setBackFrom, and may read that without the lock.
	state state
	// text is the state as stored keeps it.
	text   atomic.Pointer[string]
	stored replicated.Value
}

var _ component.Consumer = (*Consumer)(nil)

// NewConsumer touches nothing yet.
func NewConsumer(config Config) *Consumer {
	config.Logger = config.Logger.With("component", config.Path)
	c := &Consumer{config: config, clock: clock}
	if config.Once {
		config.Values.Declare(replicated.Standby{File: config.StateFile, Memo: config.Path, Ahead: c.isAhead})
	}
	return c
}

// Open looks which ticks were missed.
func (c *Consumer) Open(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open != nil {
		return fmt.Errorf("%s: already open", c.config.Path)
	}
	now := c.clock()
	t := &ticks{host: component.HostFrom(ctx), after: now.Add(-lateness)}
	var err error
	if t.state, err = c.recall(ctx, t); err != nil {
		return fmt.Errorf("%s: %w", c.config.Path, err)
	}
	// A schedule that is new, or has changed, counts from now: no tick of it was missed.
	if done := t.state.done; !done.IsZero() {
		if c.config.Once {
			t.after = now.Add(-c.config.MissedWithin)
		}
		if done.After(t.after) {
			t.after = done
		}
	}
	c.checkClock(t, now)
	c.lookAtTakeover(t, t.host.Takeover(), now)
	c.open, t.unchecked = t, t.state.done
	return nil
}

// lookAtTakeover runs the last tick that was due during the takeover. If the old master had started that tick, the mirror recognises its
// id. Without a mirror there is no such record, so the tick is only logged.
func (c *Consumer) lookAtTakeover(t *ticks, vacancy component.Takeover, now time.Time) {
	if vacancy.Since.IsZero() || vacancy.Since.Equal(c.vacancy) || now.Sub(vacancy.Since) > c.config.MissedWithin {
		return
	}
	// The host reports the takeover for the whole term. A schedule that the mirror lacks was deployed later, or with the takeover.
	since, isNew := later(vacancy.Since, t.state.done), vacancy.Mirrored && t.state.done.IsZero()
	c.vacancy = vacancy.Since
	if isNew || !since.Before(t.after) {
		return
	}
	due := c.config.Schedule.Next(since)
	switch {
	case due.IsZero() || due.After(t.after): // What is later is done anyway.
	case vacancy.Mirrored:
		t.after, t.takeover.from, t.takeover.to = since, since, now
	default:
		c.config.Logger.Warn("a tick was due while another node took over, and is skipped: without a mirror there is no record of whether it was done", "due", due)
	}
}

// Receive waits for the next tick.
func (c *Consumer) Receive(ctx context.Context) (*component.Delivery, error) {
	c.mu.Lock()
	t := c.open
	c.mu.Unlock()
	if t == nil {
		return nil, fmt.Errorf("%s: %w", c.config.Path, errNotOpen)
	}
	if component.HostFrom(ctx).Draining() {
		return nil, errNotOpen // nothing is read ahead
	}
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		now := c.clock()
		c.checkClock(t, now)
		if err := errors.Join(c.noteSince(ctx, t), c.checkDowntime(ctx, t, now)); err != nil {
			return nil, err
		}
		due, wait := c.next(t, now)
		if wait <= 0 {
			t.after = due
			return c.delivery(t, due), nil
		}
		t.awaited = due
		timer := time.NewTimer(min(wait, longestSleep))
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return nil, ctx.Err()
		}
	}
}

// next returns the tick that is to be delivered next, and how long it is until then. Those that were missed are passed over, but for
// the last one if that is wanted. A tick that was waited for is not missed if a busy machine, or a clock that was set forward, lets it
// be seen late.
func (c *Consumer) next(t *ticks, now time.Time) (due time.Time, wait time.Duration) {
	due = c.config.Schedule.Next(t.after)
	if due.IsZero() {
		return due, longestSleep // there is none within years
	}
	first, missed := due, 0
	for due.Before(now.Add(-lateness)) {
		if due.Equal(t.awaited) && now.Sub(due) <= longestSleep+lateness {
			return due, 0
		}
		following := c.config.Schedule.Next(due)
		wanted := c.config.Once || due.After(t.takeover.from) && !due.After(t.takeover.to)
		if wanted && !passedBefore(due, now, t.state.setBackFrom) && (following.IsZero() || following.After(now)) {
			c.config.Logger.Info("a tick was missed here, and is done late unless another node has done it", "due", due, "missed", missed)
			return due, 0
		}
		t.after, due = due, following
		missed++
	}
	if missed > 0 && !c.config.Once {
		c.reportSkipped(first, due, now)
	}
	return due, due.Sub(now)
}

// content of a message whose content the file does not set.
type content struct {
	Scheduled time.Time `json:"scheduled"`
	Fired     time.Time `json:"fired"`
}

func (c *Consumer) local(t time.Time) time.Time { return t.In(cmp.Or(c.config.Zone, time.Local)) }

// NextTick returns the message of the next tick, as if it were due now. The consumer need not be open.
func (c *Consumer) NextTick() *component.Message {
	due := c.config.Schedule.Next(c.clock())
	return c.message(due, due)
}

func (c *Consumer) message(due, now time.Time) *component.Message {
	due, now = c.local(due), c.local(now)
	text := []byte(c.config.Content)
	if len(text) == 0 {
		// Two times: they can be written.
		text, _ = json.Marshal(content{Scheduled: due, Fired: now})
	}
	part := component.NewMessage(text)
	part.Metadata["cron_scheduled"] = due.Format(time.RFC3339)
	part.Metadata["cron_fired"] = now.Format(time.RFC3339)
	part.Metadata["cron_late"] = fmt.Sprint(now.Sub(due) > lateness)
	return part
}

func (c *Consumer) delivery(t *ticks, due time.Time) *component.Delivery {
	setBackFrom := t.state.setBackFrom
	return &component.Delivery{
		ID:    c.tickID(due, setBackFrom),
		Parts: []*component.Message{c.message(due, c.clock())},
		Settle: func(ctx context.Context, failure error) error {
			if failure != nil {
				return nil //nolint:nilerr // the next master continues with the message
			}
			return c.noteDone(ctx, t, state{done: due, setBackFrom: setBackFrom})
		},
	}
}

// Close ends it.
func (c *Consumer) Close(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open != nil {
		c.open.stored.Stop()
		_ = c.open.stored.SaveFile() // it writes only after a failure, which has been reported
	}
	c.open = nil
	return nil
}

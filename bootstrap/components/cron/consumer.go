package cron

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/plugins/component"
)

// lateness is by how much a tick may be late without being missed: timers are, and so is a worker that comes back.
const lateness = time.Second

// longestSleep bounds the wait for a tick, after which the clock is looked at again: it may have been set.
const longestSleep = time.Minute

// setBack is by how much a clock must have gone back to count as having been wrong before: its ticks are not waited for then.
const setBack = time.Hour

// errNotOpen is returned by what is used before Open or after Close.
var errNotOpen = errors.New("not open")

// clock is the time of day alone. Without Round a clock that was set meanwhile would compare as if it had gone on.
func clock() time.Time { return time.Now().Round(0) }

// Consumer delivers a message at each tick of its schedule.
type Consumer struct {
	config Config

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
	// takeover is the time in which no node has certainly worked; its ticks are not missed.
	takeover struct{ from, to time.Time }
	// awaited is the tick that the receiving goroutine has slept for.
	awaited time.Time
	// host has what the cluster remembers.
	host component.Host

	mu sync.Mutex
	// done is the last tick that was done, or since when the schedule counts; zero if that is not remembered yet. Guarded by mu.
	done time.Time
}

var _ component.Consumer = (*Consumer)(nil)

// NewConsumer touches nothing yet.
func NewConsumer(config Config) *Consumer {
	config.Logger = config.Logger.With("component", config.Path)
	return &Consumer{config: config}
}

// Open looks which ticks were missed.
func (c *Consumer) Open(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open != nil {
		return fmt.Errorf("%s: already open", c.config.Path)
	}
	now := clock()
	t := &ticks{host: component.HostFrom(ctx), after: now.Add(-lateness)}
	if c.config.Once {
		done, err := c.recall(ctx, t.host)
		if err != nil {
			return fmt.Errorf("%s: %w", c.config.Path, err)
		}
		// A schedule that is new, or has changed, counts from now: nobody has missed what it would have done before.
		if !done.IsZero() && !done.After(now.Add(setBack)) { // else the clock was wrong then
			t.done = done
			if t.after = now.Add(-c.config.MissedWithin); done.After(t.after) {
				t.after = done
			}
		}
	}
	c.lookAtTakeover(t, t.host.Takeover(), now)
	c.open = t
	return nil
}

// lookAtTakeover has the last tick done that was due while the master had gone and this one did not work yet. If the old master has begun with
// it, the mirror knows it by its id. Without a mirror nobody knows, so that it is only named.
func (c *Consumer) lookAtTakeover(t *ticks, vacancy component.Takeover, now time.Time) {
	since := vacancy.Since
	if since.IsZero() || since.Equal(c.vacancy) || !since.Before(t.after) || now.Sub(since) > c.config.MissedWithin {
		return
	}
	c.vacancy = since
	due := c.config.Schedule.Next(since)
	switch {
	case due.IsZero() || due.After(t.after): // What is later is done anyway.
	case vacancy.Mirrored:
		t.after, t.takeover.from, t.takeover.to = since, since, now
	default:
		c.config.Logger.Warn("a tick was due while another node took over, and is skipped: without a mirror nobody knows whether it was done", "due", due)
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
	if c.config.Once {
		if err := c.noteSince(ctx, t); err != nil {
			return nil, err
		}
	}
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		due, wait := c.next(t, clock())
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
	if t.after.After(now.Add(setBack)) {
		c.config.Logger.Warn("the clock was set back: ticks are done by the new time", "now", now, "last", t.after)
		t.restart(now)
	}
	due = c.config.Schedule.Next(t.after)
	if due.IsZero() {
		return due, longestSleep // there is none within years
	}
	missed := 0
	for due.Before(now.Add(-lateness)) {
		if due.Equal(t.awaited) && now.Sub(due) <= longestSleep+lateness {
			return due, 0
		}
		following := c.config.Schedule.Next(due)
		wanted := c.config.Once || due.After(t.takeover.from) && !due.After(t.takeover.to)
		if wanted && (following.IsZero() || following.After(now)) {
			c.config.Logger.Info("a tick was missed here, and is done late unless another node has done it", "due", due, "missed", missed)
			return due, 0
		}
		t.after, due = due, following
		missed++
	}
	if missed > 0 && !c.config.Once {
		c.config.Logger.Warn("ticks were missed, and are skipped", "count", missed, "next", due)
	}
	return due, due.Sub(now)
}

// restart forgets what was done by a clock that was wrong.
func (t *ticks) restart(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.after, t.done = now, time.Time{}
}

// content of a message whose content the file does not set.
type content struct {
	Scheduled time.Time `json:"scheduled"`
	Fired     time.Time `json:"fired"`
}

func (c *Consumer) delivery(t *ticks, due time.Time) *component.Delivery {
	now := time.Now()
	text := []byte(c.config.Content)
	if len(text) == 0 {
		// Two times: they can be written.
		text, _ = json.Marshal(content{Scheduled: due, Fired: now})
	}
	part := component.NewMessage(text)
	part.Metadata["cron_scheduled"] = due.Format(time.RFC3339)
	part.Metadata["cron_fired"] = now.Format(time.RFC3339)
	part.Metadata["cron_late"] = fmt.Sprint(now.Sub(due) > lateness)
	return &component.Delivery{
		ID:    c.config.Path + "@" + due.UTC().Format(time.RFC3339),
		Parts: []*component.Message{part},
		Settle: func(ctx context.Context, failure error) error {
			if failure != nil {
				return nil //nolint:nilerr // the next master continues with the message
			}
			return c.noteDone(ctx, t, due)
		},
	}
}

// noteSince remembers since when a schedule counts of which nothing is known.
func (c *Consumer) noteSince(ctx context.Context, t *ticks) error {
	t.mu.Lock()
	known := !t.done.IsZero()
	t.mu.Unlock()
	if known {
		return nil
	}
	return c.noteDone(ctx, t, t.after)
}

// noteDone remembers the last tick that was done: on this node, and for the next master.
func (c *Consumer) noteDone(ctx context.Context, t *ticks, due time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !c.config.Once || !due.After(t.done) {
		return nil
	}
	t.done = due // also if it cannot be written: the next one is due all the same
	text := due.UTC().Format(time.RFC3339) + " " + c.config.Text + "\n"
	if err := errors.Join(t.host.SaveState(ctx, text), c.keep(text)); err != nil {
		return fmt.Errorf("%s: remember the last tick: %w", c.config.Path, err)
	}
	return nil
}

// keep writes what this node knows by itself.
func (c *Consumer) keep(text string) error {
	if c.config.StateFile == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(c.config.StateFile), 0o700); err != nil {
		return err
	}
	return durable.WriteFile(c.config.StateFile, []byte(text))
}

// recall returns the last tick of this schedule that is known to be done, zero if there is none. What others have done is known here
// from then on, too.
func (c *Consumer) recall(ctx context.Context, host component.Host) (time.Time, error) {
	var text []byte
	if c.config.StateFile != "" {
		var err error
		if text, err = os.ReadFile(c.config.StateFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return time.Time{}, fmt.Errorf("the last tick: %w", err)
		}
	}
	done, schedule := c.read(string(text), c.config.StateFile)
	saved, err := host.LoadState(ctx)
	if err != nil {
		return time.Time{}, fmt.Errorf("the last tick: %w", err)
	}
	if there, of := c.read(saved, "the mirror"); there.After(done) {
		if err := c.keep(saved); err != nil {
			c.config.Logger.Warn("this node does not remember the last tick: it may do it again if it is the first to start after a stop of all", "error", err)
		}
		done, schedule = there, of
	}
	if schedule != "" && schedule != c.config.Text {
		c.config.Logger.Info("the schedule has changed, and counts from now", "before", schedule, "now", c.config.Text)
		return time.Time{}, nil
	}
	return done, nil
}

// read returns what a text of noteDone says, nothing if it is not readable.
func (c *Consumer) read(text, from string) (done time.Time, schedule string) {
	if text == "" {
		return time.Time{}, ""
	}
	first, schedule, _ := strings.Cut(strings.TrimSuffix(text, "\n"), " ")
	done, err := time.Parse(time.RFC3339, first)
	if err != nil { // not worth a standstill
		c.config.Logger.Warn("the last tick that was done cannot be read, and is taken for unknown", "from", from, "error", err)
		return time.Time{}, ""
	}
	return done, schedule
}

// Close ends it.
func (c *Consumer) Close(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open = nil
	return nil
}

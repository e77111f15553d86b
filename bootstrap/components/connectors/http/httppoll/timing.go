package httppoll

import (
	"context"
	"log/slog"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/cron"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/schedule"
	"github.com/understudy-ha/understudy/plugins/component"
)

// memoTimeout bounds the write of the memo. Without the memo a takeover costs one more poll, or waits for the next tick.
const memoTimeout = 5 * time.Second

// timing decides when to poll. With a schedule it keeps the time of the last complete poll in the mirror, so that a tick is not skipped
// if it falls into a takeover, a stop or a poll that crashes.
type timing struct {
	pause time.Duration
	// written is the schedule of the options, and schedule that of the current term. They are nil if pause applies.
	written, schedule component.Schedule
	path              string
	log               *slog.Logger
	// memory is that of the current term. It is nil outside of a node.
	memory *ports.Memory
}

func readTiming(options *component.Config, env component.Env) timing {
	t := timing{pause: options.Duration("poll"), path: env.Path, log: env.Logger.With("component", env.Path)}
	if options.String("schedule") != "" && options.Has("poll") {
		options.Errorf("schedule", "want either poll or schedule, not both")
	}
	t.written = cron.ReadSchedule(options, cron.ParseCrontab)
	t.schedule = t.written
	return t
}

// open begins a new or changed schedule now.
func (t *timing) open(ctx context.Context) {
	t.memory = ports.CallOf(ctx).Memory
	t.schedule = schedule.Resume(ctx, t.path, t.written)
	if _, known := t.polled(); !known {
		t.remember(ctx, time.Now())
	}
}

// first is poll.Config.First.
func (t *timing) first(opened time.Time) time.Time {
	if t.schedule == nil {
		return opened
	}
	if polled, known := t.polled(); known && polled.Before(opened) {
		return t.schedule.Next(polled)
	}
	return t.schedule.Next(opened)
}

// next is poll.Config.Next.
//
//nolint:contextcheck // the poller has no context for it
func (t *timing) next(ended time.Time) time.Time {
	if t.schedule == nil {
		return ended.Add(t.pause)
	}
	t.remember(context.Background(), ended)
	return t.schedule.Next(ended)
}

func (t *timing) memo() string { return t.path + "/polled" }

func (t *timing) polled() (time.Time, bool) {
	if t.memory == nil {
		return time.Time{}, false
	}
	at, err := time.Parse(time.RFC3339Nano, t.memory.Recall(t.memo()))
	return at, err == nil
}

func (t *timing) remember(ctx context.Context, polled time.Time) {
	if t.memory == nil || t.schedule == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, memoTimeout)
	defer cancel()
	if err := t.memory.Remember(ctx, t.memo(), polled.UTC().Format(time.RFC3339Nano)); err != nil {
		t.log.Debug("the time of the last poll is not in the mirror", "reason", err)
	}
}

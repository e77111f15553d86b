package poll

import (
	"context"
	"errors"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/poll/floor"
	"github.com/understudy-ha/understudy/plugins/component"
)

// reader is a poller between Open and Close. Only the goroutine that receives uses it, except for mirror and status.
type reader struct {
	*Poller
	host   component.Host
	mirror mirror
	status status

	// tracker is nil until the state has been loaded, and while it is refused. replaced is closed when it has to be loaded again.
	tracker  *floor.Tracker
	replaced <-chan struct{}
	// unsaved is set while the mirror lacks a change of the state. Nothing is delivered or read then.
	unsaved bool
	// scan is nil between two scans, and the next one begins at due. handout is nil between two batches.
	scan    *scan
	due     time.Time
	handout *handout
}

// step does the next piece of work. Only some return a delivery.
func (r *reader) step(ctx context.Context) (*component.Delivery, error) {
	switch {
	case r.unsaved:
		return nil, r.save(ctx)
	case r.handout != nil:
		delivery, err := r.handout.next(ctx, r.replaced)
		if delivery == nil && err == nil {
			r.endBatch()
		}
		return delivery, err
	case r.replaced == nil || isClosed(r.replaced):
		return nil, r.load(ctx)
	case r.tracker == nil:
		return nil, r.await(ctx, nil)
	case r.scan == nil && time.Now().Before(r.due):
		return nil, r.await(ctx, time.After(min(time.Until(r.due), time.Minute))) // a schedule follows the wall clock, which may be set
	}
	return nil, r.readBatch(ctx)
}

func (r *reader) await(ctx context.Context, due <-chan time.Time) error {
	select {
	case <-due:
	case <-r.replaced:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

func (r *reader) load(ctx context.Context) error {
	saved, replaced, err := r.store.load(ctx, r.mirror)
	if err != nil {
		return err
	}
	var tracker *floor.Tracker
	if saved.refusal == nil {
		tracker = floor.NewTracker(saved.state, r.config.Overlap, r.limits.remembered)
		if err := r.acceptFinished(ctx, tracker); err != nil {
			return err
		}
	}
	if r.replaced != nil { // an operator has set the position, and expects a poll
		r.due = time.Now()
	}
	r.tracker, r.replaced, r.scan = tracker, replaced, nil
	if saved.refusal != nil {
		r.config.Env.Logger.Error("the consumer reads nothing until its position is set", "component", r.config.Env.Path, "reason", saved.refusal)
	}
	r.status.loaded(r.describe(saved), replaced, r.due)
	return nil
}

// acceptFinished records which messages of the last batch before a crash are done. The save before the next delivery keeps that.
func (r *reader) acceptFinished(ctx context.Context, tracker *floor.Tracker) error {
	for _, m := range tracker.Offered() {
		finished, err := r.host.Finished(ctx, m.ID)
		if err != nil {
			return err
		}
		if finished {
			tracker.Accept(m)
		}
	}
	return nil
}

func (r *reader) save(ctx context.Context) error {
	if err := r.store.save(ctx, r.mirror, &r.tracker.State, r.replaced); err != nil {
		return err
	}
	r.unsaved = false
	r.status.saved(&r.tracker.State)
	return nil
}

func (r *reader) readBatch(ctx context.Context) error {
	if r.scan == nil {
		r.scan = beginScan(&r.config, r.limits, r.tracker)
	}
	batch, err := r.scan.next(ctx)
	var messages []floor.Message
	if err == nil {
		r.checkClock(batch.Clock)
		messages, err = r.tracker.Take(batch, time.Now())
	}
	if ctx.Err() == nil {
		r.status.read(r.tracker.Cursor().Highest(), err)
	}
	if err != nil {
		r.scan = nil
		if retry, is := errors.AsType[*component.RetryError](err); is {
			r.due = time.Now().Add(retry.After)
		}
		return err
	}
	r.handout, r.unsaved = newHandout(messages), len(messages) > 0
	return nil
}

// endBatch is called when no delivery of the batch is unsettled.
func (r *reader) endBatch() {
	handout := r.handout
	r.handout = nil
	if isClosed(r.replaced) {
		return
	}
	accepted := handout.record(r.tracker)
	progress, moved := r.tracker.Advance()
	r.unsaved = accepted || moved
	switch now := time.Now(); {
	case progress == floor.Complete:
		r.due = r.config.Next(now)
		r.status.completed(r.scan.began, r.due)
	case progress == floor.Full:
		r.due = r.config.Next(now)
		if settles, waits := r.tracker.NextSettled(); waits && settles.Before(r.due) {
			r.due = settles
		}
		if r.status.waits(r.scan.began, r.config.Overlap) {
			r.config.Env.Logger.Info("the consumer remembers as many items as it can, and newer ones wait until the overlap has passed",
				"component", r.config.Env.Path, "limit", r.limits.remembered, "overlap", r.config.Overlap)
		}
	case !r.scan.exhausted():
		return
	}
	r.scan = nil
}

// close saves which messages have been accepted, so that the next start does not depend on the ids that the mirror remembers.
func (r *reader) close(ctx context.Context) error {
	if r.handout != nil && r.handout.record(r.tracker) || r.unsaved {
		return r.save(ctx)
	}
	return nil
}

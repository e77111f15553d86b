package adapter

import (
	"context"
	"errors"
	"log/slog"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// release takes an entry out of the mirror, which may not have it at all.
func (r *run) release(ctx context.Context, id string) error {
	if err := r.Mirror.Release(ctx, id); !errors.Is(err, ErrRefused) {
		return err
	}
	return nil
}

// done records in the mirror that a message is finished. A refusal means that an earlier call has recorded it, and only its answer was
// lost.
func (r *run) done(ctx context.Context, id string) error {
	if err := r.Mirror.Done(ctx, id); !errors.Is(err, ErrRefused) {
		return err
	}
	return nil
}

// resume ends the hold of a message in the mirror, so that any master continues with it. It returns ErrRefused if the mirror is no
// Resumer.
func (r *run) resume(ctx context.Context, id string) error {
	if resumer, able := r.Mirror.(Resumer); able {
		return resumer.Resume(ctx, id)
	}
	return ErrRefused
}

// write changes the mirror on behalf of the run: the stop of a single workflow does not end it.
func (r *run) write(ctx context.Context, log *slog.Logger, id, change string, op func(context.Context) error) error {
	return write(ctx, r.halted, log, id, change, op)
}

// write changes the mirror, and repeats op until it succeeds. It returns an errLeft if the mirror refuses, or if halted ends the
// attempts: the mirror of a term is written only while the gate of that term is open.
func write(
	ctx context.Context, halted func() error, log *slog.Logger, id, change string, op func(context.Context) error,
) error {
	for wait := newBackOff(); ; {
		if err := halted(); err != nil {
			return err
		}
		err := op(ctx)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, ErrNotLeading):
			return left(err)
		case errors.Is(err, ErrRefused):
			log.Error("the mirror refused a change", "message-id", id, "change", change, "error", err)
			return left(err)
		}
		if err := halted(); err != nil {
			return err
		}
		log.Warn("the mirror could not be written, trying again", "message-id", id, "change", change, "error", err)
		if !sleep(ctx, wait.NextBackOff()) {
			if err := halted(); err != nil {
				return err
			}
			return left(context.Cause(ctx))
		}
	}
}

// intoMirror puts an entry into the mirror with its step and its marks. The changes travel together: a takeover in between must not
// find half of the entry, which would go through services again, or lack the mark of a duplicate.
func (l *loop) intoMirror(ctx context.Context, e Entry) (done bool, err error) {
	mirror := l.run.Mirror
	introducer, able := mirror.(Introducer)
	first := e
	first.State, first.Step = cluster.EntryReceived, ""
	if e.PossibleDuplicate && e.Step != "" {
		first.State = cluster.EntryProducing
	}
	progress := func(ctx context.Context) error {
		switch {
		case e.Step != "":
			return mirror.Step(ctx, e.MessageID, e.Step, nil, true)
		case e.PossibleDuplicate:
			return mirror.Producing(ctx, e.MessageID)
		}
		return nil
	}
	err = l.run.write(ctx, l.workflow.log, e.MessageID, "received", func(ctx context.Context) error {
		var err, changed error
		if able && (e.Step != "" || e.PossibleDuplicate) {
			answer := introducer.Introduce(ctx, first)
			changed = progress(ctx)
			done, err = answer(ctx)
		} else if done, err = mirror.Receive(ctx, first); err == nil && !done {
			changed = progress(ctx)
		}
		if err != nil || done {
			return err
		}
		if changed == nil && e.Released {
			if changed = l.run.resume(ctx, e.MessageID); errors.Is(changed, ErrRefused) {
				return nil
			}
		}
		return changed
	})
	return done, err
}

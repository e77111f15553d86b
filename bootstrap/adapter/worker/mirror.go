package worker

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/entryops"
	"github.com/understudy-ha/understudy/internal/wait"
)

// Writer changes the mirror. Each method repeats its change until that succeeds. It returns a *flow.HaltError if the mirror refuses, or
// if the writer is halted: the mirror of a term is written only while the gate of that term is open.
type Writer struct {
	mirror ports.Mirror
	halted func() error
	log    *slog.Logger
}

// Writer returns a Writer that the stop of a single workflow does not halt.
func (t *Term) Writer(log *slog.Logger) Writer {
	return Writer{mirror: t.Mirror, halted: t.Halted, log: log}
}

// lastWriter returns a Writer that only the gate halts, for what must be written after the time for a stop is over.
func (t *Term) lastWriter() Writer { return Writer{mirror: t.Mirror, halted: t.Gate.Check, log: t.Log} }

// Write repeats op. change names it in the log.
func (w Writer) Write(ctx context.Context, id, change string, op func(context.Context) error) error {
	for try := 0; ; try++ {
		if err := w.halted(); err != nil {
			return err
		}
		err := op(ctx)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, ports.ErrNotLeading):
			return flow.Halt(err)
		case errors.Is(err, ports.ErrRefused):
			w.log.Error("the mirror refused a change", "message-id", id, "change", change, "error", err)
			return flow.Halt(err)
		}
		if err := w.halted(); err != nil {
			return err
		}
		w.log.Warn("the mirror could not be written, trying again", "message-id", id, "change", change, "error", err)
		if !wait.Sleep(ctx, failurePauses.After(try)) {
			return cmp.Or(w.halted(), flow.Halt(context.Cause(ctx)))
		}
	}
}

// Try is Write for a change whose refusal is no error, but the result refused.
func (w Writer) Try(ctx context.Context, id, change string, op func(context.Context) error) (refused, err error) {
	err = w.Write(ctx, id, change, func(ctx context.Context) error {
		err := op(ctx)
		if errors.Is(err, ports.ErrRefused) {
			refused = err
			return nil
		}
		return err
	})
	return refused, err
}

// Done records that a message is finished. absent says that the mirror does not have it, for example because an earlier call has recorded
// the end and only its answer was lost.
func (w Writer) Done(ctx context.Context, id string) (absent bool, err error) {
	refused, err := w.Try(ctx, id, "done", func(ctx context.Context) error { return w.mirror.Done(ctx, id) })
	return refused != nil, err
}

// Release takes an entry out of the mirror, which may not have it at all.
func (w Writer) Release(ctx context.Context, id string) error {
	_, err := w.Try(ctx, id, "released", func(ctx context.Context) error { return w.mirror.Release(ctx, id) })
	return err
}

// Hold keeps a message for an operator.
func (w Writer) Hold(ctx context.Context, id, reason string) error {
	return w.Write(ctx, id, "held", func(ctx context.Context) error { return w.mirror.Hold(ctx, id, reason) })
}

func (w Writer) tryHold(ctx context.Context, id, reason string) (refused, err error) {
	return w.Try(ctx, id, "failed", func(ctx context.Context) error { return w.mirror.Hold(ctx, id, reason) })
}

// HoldFailed holds a message that the store has, so that no master replays it. If the mirror refuses, or keeps nothing, the entry is
// released, and mirrored is false.
func (w Writer) HoldFailed(ctx context.Context, id, reason string) (mirrored bool, err error) {
	refused, err := w.tryHold(ctx, id, reason)
	if refused != nil {
		return false, w.Release(ctx, id)
	}
	return err == nil, err
}

// Insert puts an entry into the mirror with its step and its marks. The changes travel together: a takeover in between must not find half
// of the entry, which would go through services again, or lack the mark of a duplicate. done says that the id was finished before.
//
// If the mirror has the id in flight already, it keeps its payload, unless the entry has a step and replace is set.
func (w Writer) Insert(ctx context.Context, e ports.Entry, replace bool) (done bool, err error) {
	var payload []byte
	if replace {
		payload = e.Payload
	}
	first := e
	first.State, first.Step = cluster.EntryReceived, ""
	begun := e.Entry
	begun.State, begun.Released, begun.FinishedElsewhere = cluster.EntryReceived, false, false
	ops := entryops.Of(&begun)
	if e.Step != "" {
		ops[len(ops)-1].Payload = payload
	}
	progress := func(ctx context.Context) error {
		switch {
		case e.Step != "":
			return w.mirror.Step(ctx, e.MessageID, e.Step, payload, true)
		case e.PossibleDuplicate:
			return w.mirror.Producing(ctx, e.MessageID)
		}
		return nil
	}
	err = w.Write(ctx, e.MessageID, "received", func(ctx context.Context) error {
		var err, changed error
		if w.mirror.Pipelines() && len(ops) > 1 {
			results := w.mirror.Commit(ctx, ops)(ctx)
			done, err, changed = results[0].Done, results[0].Err, firstError(results[1:])
		} else if done, err = w.mirror.Receive(ctx, first); err == nil && !done {
			changed = progress(ctx)
		}
		if err != nil || done {
			return err
		}
		if changed == nil && e.Released {
			if changed = w.mirror.Resume(ctx, e.MessageID); errors.Is(changed, ports.ErrRefused) {
				return nil
			}
		}
		return changed
	})
	return done, err
}

// InsertFailed is Insert and HoldFailed for a message that only the store has. After an error other than a refusal, the entry may be
// incomplete, and its mark stays for the next master.
func (w Writer) InsertFailed(ctx context.Context, e ports.Entry) (done, mirrored bool, err error) {
	mark := flow.InsertionMark(&e)
	if _, err := w.Insert(ctx, mark, false); err != nil {
		return false, false, err
	}
	if done, err = w.Insert(ctx, e, false); err == nil && !done {
		mirrored, err = w.HoldFailed(ctx, e.MessageID, e.Reason)
	}
	if err == nil || errors.Is(err, ports.ErrRefused) {
		err = cmp.Or(w.Release(ctx, mark.MessageID), err)
	}
	return done, mirrored, err
}

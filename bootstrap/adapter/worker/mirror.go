package worker

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/entryops"
	"github.com/understudy-ha/understudy/internal/redact"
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

// repeat makes attempts until the mirror has accepted or refused a change, which is only for the log.
func (w Writer) repeat(ctx context.Context, change *cluster.Op, attempt func() ports.CommitResult) (r ports.CommitResult, _ error) {
	for try := 0; ; try++ {
		if err := w.halted(); err != nil {
			return r, err
		}
		if r = attempt(); r.Err == nil || errors.Is(r.Err, ports.ErrRefused) {
			return r, nil
		} else if errors.Is(r.Err, ports.ErrNotLeading) {
			return r, flow.Halt(r.Err)
		}
		if err := w.halted(); err != nil {
			return r, err
		}
		w.log.Warn("the mirror could not be written, trying again", "message-id", change.MessageID, "change", change.Kind, "error", redact.Verbatim(r.Err))
		if !wait.Sleep(ctx, failurePauses.After(try)) {
			return r, cmp.Or(w.halted(), flow.Halt(context.Cause(ctx)))
		}
	}
}

// Try commits changes whose refusal is no error. The result is that of the last attempt.
func (w Writer) Try(ctx context.Context, ops ...cluster.Op) (ports.CommitResult, error) {
	return w.repeat(ctx, &ops[len(ops)-1], func() ports.CommitResult { return ports.Commit(ctx, w.mirror, ops...) })
}

// Write commits changes.
func (w Writer) Write(ctx context.Context, ops ...cluster.Op) (ports.CommitResult, error) {
	r, err := w.Try(ctx, ops...)
	if err == nil && r.Err != nil {
		err = flow.Halt(w.refused(&ops[len(ops)-1], r.Err))
	}
	return r, err
}

// refused logs and returns a refusal.
func (w Writer) refused(change *cluster.Op, err error) error {
	w.log.Error("the mirror refused a change", "message-id", change.MessageID, "change", change.Kind, "error", redact.Verbatim(err))
	return err
}

// Send does not wait for its changes, or repeat them. The next commit covers them.
func (w Writer) Send(ctx context.Context, ops ...cluster.Op) error {
	err := w.halted()
	if err == nil {
		w.mirror.Commit(ctx, ops)
	}
	return err
}

// WriteMemo creates a memo, or replaces its text.
func (w Writer) WriteMemo(ctx context.Context, id, text string) (refused, err error) {
	r, err := w.repeat(ctx, new(ports.NewMemo(id, "")), func() ports.CommitResult {
		return ports.CommitResult{Err: ports.WriteMemo(ctx, w.mirror, id, text)}
	})
	return r.Err, err
}

// Done records that a message is finished. absent says that the mirror does not have it, for example because an earlier call has recorded
// the end and only its answer was lost.
func (w Writer) Done(ctx context.Context, id string) (absent bool, err error) {
	r, err := w.Try(ctx, ports.Change(cluster.OpDone, id))
	return err == nil && r.Err != nil, err
}

// Drop is Done for a message that an operator or on-takeover has dropped.
func (w Writer) Drop(ctx context.Context, id string) (absent bool, err error) {
	r, err := w.Try(ctx, ports.Dropped(id))
	return err == nil && r.Err != nil, err
}

// Release takes an entry out of the mirror, which may not have it at all.
func (w Writer) Release(ctx context.Context, id string) error {
	_, err := w.Try(ctx, ports.Change(cluster.OpReleased, id))
	return err
}

// Hold keeps a message for an operator.
func (w Writer) Hold(ctx context.Context, id, reason string) error {
	_, err := w.Write(ctx, ports.Held(id, reason))
	return err
}

// HoldFailed holds a message that the store has, so that no master replays it. If the mirror refuses, or keeps nothing, the entry is
// released, and mirrored is false.
func (w Writer) HoldFailed(ctx context.Context, id string, hold flow.HoldFailed) (mirrored bool, err error) {
	op := ports.Held(id, hold.Reason)
	if hold.NotDelivered {
		op.Step = cluster.NotDelivered
	}
	if r, err := w.Try(ctx, op); err != nil || r.Err == nil {
		return err == nil, err
	}
	return false, w.Release(ctx, id)
}

// Insert puts an entry into the mirror with its step and its marks. The changes travel together: a takeover in between must not find half
// of the entry, which would go through services again, or lack the mark of a duplicate. done says that the id was finished before.
//
// If the mirror has the id in flight already, it keeps its payload, unless the entry has a step and replace is set.
func (w Writer) Insert(ctx context.Context, e ports.Entry, replace bool) (done bool, err error) {
	begun := e.Entry
	begun.State, begun.Released, begun.FinishedElsewhere = cluster.EntryReceived, false, false
	ops := entryops.Of(&begun)
	if ops[0] = ports.Received(e); replace && e.Step != "" {
		ops[len(ops)-1].Payload = e.Payload
	}
	r, err := w.Write(ctx, ops...)
	if err == nil && !r.Done && e.Released {
		_, err = w.Try(ctx, ports.Change(cluster.OpResumed, e.MessageID)) // an older plugin refuses it
	}
	return r.Done, err
}

// InsertFailed is Insert and HoldFailed for a message that only the store has. After an error other than a refusal, the entry may be
// incomplete, and its memo stays for the next master.
func (w Writer) InsertFailed(ctx context.Context, e ports.Entry) (done, mirrored bool, err error) {
	memo := record.InsertionMemo(&e)
	if _, err := w.Insert(ctx, memo, false); err != nil {
		return false, false, err
	}
	if done, err = w.Insert(ctx, e, false); err == nil && !done {
		mirrored, err = w.HoldFailed(ctx, e.MessageID, flow.HoldFailed{Reason: e.Reason})
	}
	if err == nil || errors.Is(err, ports.ErrRefused) {
		err = cmp.Or(w.Release(ctx, memo.MessageID), err)
	}
	return done, mirrored, err
}

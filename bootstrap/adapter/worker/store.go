package worker

import (
	"context"
	"errors"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
)

// This file is the one way into the failed-message store. recovery.Merge decides what is written.

// StoreFailed merges a copy of a failed message into the store. A copy without a payload changes nothing. The result is what a retry begins
// with, even if it could not be written; it has no payload if the store has the only one and cannot read it.
func (t *Term) StoreFailed(ctx context.Context, f ports.Failed) (ports.Failed, error) {
	stored, put, err := ports.Failed{}, t.HandOver, ports.ErrNoSuchFailed
	if t.Store != nil {
		put = t.Store.Put
		stored, err = t.Store.Get(ctx, f.MessageID)
	}
	if f.Payload == nil {
		return stored, err
	}
	other := t.copyOf(t.asOriginal(f))
	result, change := recovery.Merge(t.copyOf(stored), other)
	if change == recovery.Unchanged {
		return result, nil
	}
	if change == recovery.Update || err != nil && !errors.Is(err, ports.ErrNoSuchFailed) { // unreadable files may be half edited
		put = t.Store.Update
	}
	if f = result; !other.Edited.IsZero() {
		other.Payload = recovery.Stamp(t.Codec, other.Payload, other.Revision())
	}
	f.Step, f.Edited, f.Payload = other.Step, time.Time{}, other.Payload
	if f.Payload, err = payload.Seal(t.Codec, f); err == nil {
		err = put(ctx, f)
	}
	if err != nil || change == recovery.Update {
		return result, err
	}
	return f, nil
}

// StoreWaiting is StoreFailed for a message whose claim the caller has. It keeps its payload exactly as long as the store lacks that.
func (t *Term) StoreWaiting(ctx context.Context, w *inflight.Waiting, channel string) (ports.Failed, error) {
	f := w.Failed()
	f.Channel, f.Copied = channel, true
	f, err := t.StoreFailed(ctx, f)
	if err == nil {
		w.Payload = nil
	}
	return f, err
}

func (t *Term) copyOf(f ports.Failed) *recovery.Copy {
	c := recovery.CopyOf(t.Codec, f)
	c.HasSplits, _ = t.Table.HasSplits(f.MessageID)
	return c
}

// asOriginal returns a message as it was received, if flow.RetryPoint.Entry has put that into its payload.
func (t *Term) asOriginal(f ports.Failed) ports.Failed {
	if original := t.Codec.Original(f.Payload); original != nil && t.copyOf(f).StartsOver() {
		f.Payload, f.Step = original, ""
	}
	return f
}

// restoreDiverted gives a record the original if a retry has begun with that, and was interrupted at an on-error before any service had
// finished. No change leads an entry back to the start, so the entry still has the results of the attempt before the retry.
func (t *Term) restoreDiverted(r *flow.Record) {
	if t.notes.get(record.DivertedNote, r.MessageID) == "" {
		return
	}
	if f := t.asOriginal(r.Failed()); f.Step != r.Step {
		r.Replace(f.Step, f.Payload)
	}
}

// ForRetry returns a failed message with its revision in the payload. Whatever the retry records then has that too.
func (t *Term) ForRetry(f ports.Failed) ports.Failed {
	f = t.asOriginal(f)
	f.Payload = recovery.Stamp(t.Codec, f.Payload, t.copyOf(f).StoredRevision())
	return f
}

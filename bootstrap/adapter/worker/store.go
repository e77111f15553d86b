package worker

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
)

// This file is the one way into the failed-message store. recovery.Merge decides what is written.

// StoreFailed merges a copy of a failed message into the store. A copy without a payload changes nothing. The result is what a retry begins
// with, even if it could not be written; it has no payload if the store has the only one and cannot read it.
func (t *Term) StoreFailed(ctx context.Context, f ports.Failed) (ports.Failed, error) {
	stored, err := t.Store.Get(ctx, f.MessageID)
	if f.Payload == nil {
		return stored, err
	}
	f = t.asOriginal(f)
	result, change := recovery.Merge(t.copyOf(stored), t.copyOf(f))
	if change == recovery.Unchanged {
		return result, nil
	}
	put := result
	put.Step, put.Edited, put.Replace = f.Step, time.Time{}, change == recovery.Replace
	if put.Payload, err = t.Codec.WithoutCredentials(t.stamp(f)); err != nil { // an update takes only its flow.Past
		return result, err
	}
	put.Payload = Seal(t.Codec, &put)
	if err = t.Store.Put(ctx, put); err == nil && change != recovery.Update {
		result = put
	}
	return result, err
}

// StoreWaiting is StoreFailed for a message whose claim the caller has. It keeps its payload exactly as long as the store lacks that.
func (t *Term) StoreWaiting(ctx context.Context, w *inflight.Waiting, channel string) (ports.Failed, error) {
	f := recovery.FailedOf(&w.Record)
	f.Channel = channel
	f, err := t.StoreFailed(ctx, f)
	if err == nil {
		w.Payload = nil
	}
	return f, err
}

func (t *Term) copyOf(f ports.Failed) *recovery.Copy {
	c := &recovery.Copy{Failed: f, Parts: t.Codec.Parts(f.Payload)}
	c.Envelope, _ = flow.ParseEnvelope(t.Codec.Envelope(f.Payload)) // a retry reports a damaged one
	c.HasSplits, _ = t.Table.HasSplits(f.MessageID)
	return c
}

// asOriginal returns a message as it was received, if mirrorOriginal has put that into its payload.
func (t *Term) asOriginal(f ports.Failed) ports.Failed {
	if original := t.Codec.Original(f.Payload); original != nil && t.copyOf(f).StartsOver() {
		f.Payload, f.Step = original, ""
	}
	return f
}

// stamp returns the payload of a copy with the edit that it contains.
func (t *Term) stamp(f ports.Failed) []byte {
	if f.Edited.IsZero() {
		return f.Payload
	}
	return t.withRevision(f.Payload, t.copyOf(f).Revision())
}

// ForRetry returns a failed message with its revision in the payload. Whatever the retry records then has that too.
func (t *Term) ForRetry(f ports.Failed) ports.Failed {
	f = t.asOriginal(f)
	f.Payload = t.withRevision(f.Payload, t.copyOf(f).StoredRevision())
	return f
}

func (t *Term) withRevision(payload []byte, r flow.Revision) []byte {
	e, err := flow.ParseEnvelope(t.Codec.Envelope(payload))
	if err != nil { // a retry reports that
		return payload
	}
	e.Revision = r
	return t.Codec.WithEnvelope(slices.Clip(payload), e.Encode())
}

// mirrorOriginal adds the stored original to the entry of a message, so that a retry on another master can begin with it too. The commit of
// the hold covers that. If the mirror does not take it, such a retry continues after the last service.
func (t *task) mirrorOriginal(original []byte) {
	term, c := t.loop.term, &t.content
	stored, err := term.Codec.WithoutCredentials(original)
	if term.Unmirrored || c.saved.encoded == nil || err != nil || c.forOnError != nil && !bytes.Equal(stored, original) {
		return
	}
	e := c.envelope
	e.OriginalAt = c.step
	payload := term.Codec.WithEnvelope(term.Codec.WithOriginal(slices.Clip(c.saved.encoded), stored), e.Encode())
	if len(payload) <= maxWithOriginal && !bytes.Equal(payload, c.saved.encoded) {
		_ = term.Mirror.Step(t.loop.ctx, t.id, c.step, payload, false)
	}
}

// maxWithOriginal keeps large failed messages from taking twice their room in the mirror.
const maxWithOriginal = 512 << 10

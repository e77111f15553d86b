package worker

import (
	"slices"

	"github.com/google/uuid"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// This file writes and reads the record.Envelope of a message.

// identify returns the basis of the keys of a delivery.
func (t *task) identify() flow.Content {
	w, term, d := t.loop.Workflow, t.loop.term, t.delivery
	r := flow.Reception{
		Digest: t.digest, Amendable: d.Amendable, Redelivered: d.Redelivered, Cluster: term.Cluster(), Earlier: t.earlier(),
		Generated: len(t.id) == 36 && uuid.Validate(t.id) == nil, Chosen: t.digest != "" || w.Config.Consumer.MessageID != nil,
		Content: func() ports.Digest { return record.Combine(digestsOf(d.Batch)) },
	}
	r.HasSplits, _ = term.Table.HasSplits(t.id)
	return w.Policy.Identify(&r, t.facts())
}

// RouteOf returns the flow.Bookmark.Route of a payload. A damaged envelope is reported when the message is loaded.
func (t *Term) RouteOf(payload []byte) string {
	e, _ := record.ParseEnvelope(t.Codec.Envelope(payload))
	return e.Route
}

// Seal returns the payload of a failed message for the store: without credentials, and with the digests of its parts, unless it has them
// from an earlier time in a store.
func Seal(codec ports.Codec, f ports.Failed) ([]byte, error) {
	payload, err := codec.WithoutCredentials(f.Payload)
	e, damage := record.ParseEnvelope(codec.Envelope(payload))    // a retry reports damage
	if e.OriginalAt != "" || e.HasOriginal || e.Uncaught != nil { // a retry begins with the files, which an operator may edit
		e.OriginalAt, e.HasOriginal, e.Uncaught = "", false, nil
		payload = codec.WithEnvelope(slices.Clip(payload), e.Encode())
	}
	if err == nil && damage == nil && e.Stored == nil && !record.IsPositional(codec.Format(payload)) {
		if batches, damage := codec.Unmarshal(payload); damage == nil {
			e.Past, e.Stored = e.PastAfter(f.Step), digestsOf(batches...)
			payload = codec.WithEnvelope(slices.Clip(payload), e.Encode())
		}
	}
	return payload, err
}

// withPast adds what this attempt has done to a payload of the message, which may be from before that.
func (c *content) withPast(payload []byte) []byte {
	e, err := record.ParseEnvelope(c.term.Codec.Envelope(payload))
	if err != nil || record.IsPositional(c.format) {
		return payload
	}
	e.Past, e.Tracked, e.Uncaught = c.envelope.PastAfter(c.step), c.envelope.Tracked, nil
	return c.term.Codec.WithEnvelope(slices.Clip(payload), e.Encode())
}

// applyEdit gives new keys to whatever differs from the message as it was stored, and reports whether anything does.
func (t *task) applyEdit(stored []ports.Digest) (edited bool, err error) {
	c := &t.content
	if stored == nil {
		return false, nil
	}
	names := namesOf(c.batches...)
	if !c.envelope.ApplyEdit(c.step, stored, digestsOf(c.batches...), names) {
		return false, nil
	}
	splitOff := c.term.Table.Splits(t.id).Keys()
	for i, name := range namesOf(c.batches...) {
		if part, is := splitOff[record.PartKey(c.envelope.Occurrence, name)]; is && names[i] != name {
			names[i], part.Parent = name, t.id
			t.loop.Workflow.Log.Warn("an edited part is left out, because it was split off; correct that message instead", "message-id", t.id, "part", part.String())
		}
	}
	setNames(c.batches, names)
	c.saved, err = c.snapshot()
	return true, err
}

package worker

import (
	"slices"
	"sync"

	"github.com/google/uuid"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file writes and reads the flow.Envelope of a message.

// newEnvelope returns the envelope of a delivery, and its flow.Content.Exact. earlier is nil unless the message was returned before.
func (t *task) newEnvelope(format ports.FormatVersion, earlier *returnedMessage) (e flow.Envelope, exact bool) {
	w, term := t.loop.Workflow, t.loop.term
	e.Route, e.Writers = w.Policy.Route.String(), slices.Concat(w.Policy.Writers...)
	if w.Producer.Idempotent() {
		e.Layout = w.Policy.Layout
	}
	if format < component.FormatKeys || isGenerated(t.id) {
		return e, false
	}
	returned := earlier != nil
	// With AnyContent a repeat may have other content, and only a mirror can tell it from a reused id.
	content := t.digest
	if content == "" || content == ports.AnyContent && !term.Unmirrored {
		content = combine(digestsOf(t.delivery.Batch)).String()
	}
	if e.Occurrence = ports.DigestOf(term.Cluster(), content).String(); returned && (t.digest == "" || t.digest == ports.AnyContent) {
		e.Occurrence = earlier.Occurrence
	}
	if returned && earlier.Occurrence == e.Occurrence && earlier.Route != "" {
		route, _, _ := w.Policy.Locate(flow.Bookmark{Route: earlier.Route, Failed: true}) // any route can be begun
		e.Route, e.SplitAt = route.String(), earlier.SplitAt
	} else if splits, _ := term.Table.HasSplits(t.id); splits {
		e.Route = w.Policy.Route.Unrelated(e.Occurrence).String()
	}
	return e, (t.digest != "" || w.Config.Consumer.MessageID != nil) && !returned && !term.Unmirrored && !t.delivery.Redelivered
}

func isGenerated(id string) bool { return len(id) == 36 && uuid.Validate(id) == nil }

// rememberReturned is called when the mirror releases a message.
func (t *task) rememberReturned() {
	e := t.content.envelope
	if t.record != nil { // it may have passed its first services in another version of the file
		e.Route = ""
	}
	if loaded := t.content.batches != nil; loaded && !isGenerated(t.id) {
		t.loop.term.returned.add(t.id, &returnedMessage{e, t.content.format, t.digest})
	}
}

// maxReturned bounds returnedMessages: not every sender tries again.
const maxReturned = 10_000

// returnedMessage is what the keys of a message were made of.
type returnedMessage struct {
	flow.Envelope
	format ports.FormatVersion
	digest string
}

// returnedMessages has the messages that went back to their sources, by their ids. The next delivery is the same
// occurrence, even if its sender has put a new time into it.
type returnedMessages struct {
	mu   sync.Mutex
	byID map[string]*returnedMessage
}

func (r *returnedMessages) add(id string, e *returnedMessage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byID == nil || len(r.byID) >= maxReturned {
		r.byID = map[string]*returnedMessage{}
	}
	r.byID[id] = e
}

func (r *returnedMessages) take(id string) *returnedMessage {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.byID[id]
	delete(r.byID, id)
	return e
}

// RouteOf returns the flow.Bookmark.Route of a payload. A damaged envelope is reported when the message is loaded.
func (t *Term) RouteOf(payload []byte) string {
	e, _ := flow.ParseEnvelope(t.Codec.Envelope(payload))
	return e.Route
}

// Seal returns the payload of a failed message with the digests of its parts, unless it has them from an earlier time in a store.
func Seal(codec ports.Codec, f *ports.Failed) []byte {
	e, err := flow.ParseEnvelope(codec.Envelope(f.Payload))
	if err != nil || e.Stored != nil || codec.Format(f.Payload) < component.FormatKeys {
		return f.Payload
	}
	batches, err := codec.Unmarshal(f.Payload)
	if err != nil { // a retry reports that
		return f.Payload
	}
	e.Past, e.Stored = e.PastAfter(f.Step), digestsOf(batches...)
	return codec.WithEnvelope(slices.Clip(f.Payload), e.Encode())
}

// withPast adds what this attempt has done to a payload of the message, which may be from before that.
func (c *content) withPast(payload []byte) []byte {
	e, err := flow.ParseEnvelope(c.term.Codec.Envelope(payload))
	if err != nil || c.format < component.FormatKeys {
		return payload
	}
	e.Past, e.Tracked = c.envelope.PastAfter(c.step), c.envelope.Tracked
	return c.term.Codec.WithEnvelope(slices.Clip(payload), e.Encode())
}

// applyEdit gives new keys to whatever differs from the message as it was stored, and reports whether anything does.
func (c *content) applyEdit(stored []ports.Digest) (edited bool, err error) {
	if stored == nil {
		return false, nil
	}
	names, now := namesOf(c.batches...), digestsOf(c.batches...)
	if slices.Equal(now, stored) {
		return false, nil
	}
	c.envelope.Edit, c.envelope.EditedAfter = ports.DigestOf(c.envelope.Edit, combine(now).String()).String(), c.step
	for i, name := range names {
		if name != 0 && (i >= len(stored) || now[i] != stored[i]) {
			names[i] = ports.DigestOf(name.String(), now[i].String())
		}
	}
	setNames(c.batches, names)
	c.saved, err = c.snapshot()
	return true, err
}

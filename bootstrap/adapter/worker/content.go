package worker

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/component"
)

// content is the payload of a message, and the states that it can go back to.
type content struct {
	term *Term
	// encodes says that snapshots are encoded: for the mirror, or for figures that have their size. Otherwise they are only taken if the
	// message may have to go back, as rewinds says.
	encodes, rewinds bool
	format           ports.FormatVersion
	// envelope belongs to saved.
	envelope record.Envelope
	// batches are the message. shared says that a snapshot refers to them: call unshare before changing them. Only the metadata of a
	// produce is set without that, since each produce sets it again.
	batches []ports.Batch
	shared  bool
	// original is the message as it was received; it is empty if that is not known any more. saved is the message after step, the last
	// service that has finished. latest is the snapshot that becomes saved when the next service has finished.
	original, saved, latest snapshot
	step                    string
	draft                   draft
	partOriginals           partOriginals
	// splitOff has the names of the parts that were removed from a draft.
	splitOff map[ports.PartName]bool
	// uncaught is the record.Envelope.Uncaught of the draft.
	uncaught map[ports.PartName]record.Uncaught
	// forOnError is the encoded message as it was received, with only the credentials that an on-error reads. It is nil unless one wants it.
	forOnError []byte
	// unstored is the message as the store has failed to take it, or nil.
	unstored *ports.Failed
}

// snapshot is a message at one moment: either encoded, or the batches themselves, which the message copies before it changes them. The
// zero value is empty.
type snapshot struct {
	encoded []byte
	batches []ports.Batch
	// appended is how many bytes of encoded are known to follow the batches.
	appended int
}

func (s *snapshot) none() bool { return s.encoded == nil && s.batches == nil }

// load performs flow.Load.
func (t *task) load(r flow.Load) flow.Event {
	c := &t.content
	if !r.FromRecord {
		loaded, err := t.loadDelivery()
		if err != nil {
			return failed(err)
		}
		loaded.Sizes, loaded.ByReference, loaded.Writes = sizes(c.batches), c.batches[0].ByReference(), t.notedWrites()
		return flow.Event{Content: loaded}
	}
	c.rewinds, c.format, c.step = true, c.term.Codec.Format(t.record.Payload), t.record.Step
	if c.saved = (snapshot{encoded: t.record.Payload}); c.step == "" {
		c.original = c.saved
	}
	t.progress.setReceived(t.record.Received)
	var err error
	c.envelope, err = record.ParseEnvelope(c.term.Codec.Envelope(t.record.Payload))
	if err = cmp.Or(c.restore(), err); err != nil {
		return failed(err)
	}
	at := flow.Bookmark{Route: c.envelope.Route, Step: c.step, Failed: t.retry != nil && t.retry.Order.From == flow.InStore, Released: t.retry != nil}
	if twice := t.loop.Workflow.Policy.Lookalike(at); twice != "" {
		t.loop.Workflow.Log.Warn("a message passes "+twice, "message-id", t.id)
	}
	if c.envelope.HasOriginal {
		c.original.encoded = c.term.Codec.Original(t.record.Payload)
	}
	stored := c.envelope.Stored
	c.envelope.Stored, c.envelope.HasOriginal = nil, false
	t.setScope()
	loaded := flow.Content{Sizes: sizes(c.batches), Format: c.format, FirstAttempt: c.batches[0].Meta(record.MetaFirstAttempt)}
	loaded.OriginalLost = !c.loadOriginal(t.loop.Workflow, t.record.Payload)
	if b := c.batches[0]; c.step == "" {
		loaded.Unreadable, loaded.ByReference = b.Unreadable(), b.ByReference()
	}
	if loaded.Exact, err = t.applyEdit(stored); err != nil {
		return failed(err)
	}
	loaded.Names, loaded.Writes = namesOf(c.batches...), t.notedWrites()
	loaded.Envelope, loaded.UnfinishedParts = c.envelope, c.term.Table.UnfinishedParts(t.id)
	loaded.Envelope.Writers, loaded.Earlier, loaded.Skipped = t.knownWriters(), t.earlier(), t.notedSkips()
	return flow.Event{Content: loaded}
}

func (t *task) loadDelivery() (loaded flow.Content, err error) {
	defer ports.Recover("reading of the delivery", &err)
	c, batch := &t.content, t.delivery.Batch
	if batch == nil {
		return loaded, errors.New("the delivery has no content")
	}
	t.findParent(batch) // before the id of the sender is replaced
	batch.SetMeta(ports.MetaMessageID, t.id)
	t.loop.Workflow.Credentials.dropUnread(0, batch)
	loaded = t.identify()
	c.envelope = loaded.Envelope
	if fault := t.delivery.Fault; component.IsContent(fault) && !t.loop.Workflow.Policy.Source.Redelivers && batch.Unreadable() == nil {
		c.envelope.Fault = redact.ErrorText(fault)
	}
	if c.envelope.Trace = receivedTrace(t.delivery); t.trail != nil {
		c.envelope.Tracked = withKeys(nil, t.trail.keys)
	}
	NameReceived([]ports.Batch{batch}, loaded.Format)
	if err := c.begin(batch, loaded.Format); err != nil {
		return loaded, fmt.Errorf("encode for the mirror: %w", err)
	}
	c.original = c.saved
	return loaded, c.keepOriginal(t.loop.Workflow)
}

// begin makes a batch the payload, and takes the first snapshot.
func (c *content) begin(batch ports.Batch, format ports.FormatVersion) (err error) {
	c.batches, c.format = []ports.Batch{batch}, format
	c.saved, err = c.snapshot()
	return err
}

func sizes(batches []ports.Batch) []int {
	sizes := make([]int, len(batches))
	for i, b := range batches {
		sizes[i] = b.Parts()
	}
	return sizes
}

// snapshot returns the message as it is now, or an empty snapshot if none is needed.
func (c *content) snapshot() (snapshot, error) {
	switch {
	case c.encodes:
		payload, err := c.encode(snapshot{batches: c.batches})
		return snapshot{encoded: payload}, err
	case c.rewinds:
		c.shared = true
		return snapshot{batches: c.batches}, nil
	}
	return snapshot{}, nil
}

// takeSnapshot sets latest. A result that the mirror would refuse is kept without encoding it, and the error is ErrPayloadTooLarge: each
// part has its own copy of the metadata in a payload, so that of a large split is many times larger than the message.
// original is added if there is room for it.
func (c *content) takeSnapshot(r flow.Save, original []byte) (err error) {
	defer func(saved record.Envelope) { c.envelope = saved }(c.envelope) // until advance
	c.envelope.Route, c.envelope.Uncaught = r.Route, c.uncaught
	if c.term.Unmirrored {
		c.latest, err = c.snapshot()
		return err
	}
	defer ports.Recover("encoding for the mirror", &err)
	c.envelope.HasOriginal = original != nil
	envelope := c.envelope.Encode()
	room := cmp.Or(c.term.MaxMirrored, math.MaxInt64) - int64(len(c.forOnError)+len(envelope))
	if r.Wait && len(c.uncaught) > 0 { // this result matters more than where a retry begins, see complete
		room += int64(len(envelope) - len(c.envelope.WithoutUncaught().Encode()))
	}
	payload, err := c.term.Codec.MarshalUpTo(c.batches, c.format, room)
	if err != nil {
		c.latest, c.shared = snapshot{batches: c.batches}, true
		return err
	}
	if original == nil || int64(len(payload)+len(original)) > room/2 {
		original = c.forOnError
	}
	whole := c.complete(payload, original, envelope)
	c.latest = snapshot{encoded: whole, appended: len(whole) - len(payload)}
	return nil
}

func (c *content) advance(e flow.Advance) {
	if !e.PerPart {
		c.partOriginals = partOriginals{}
	} else if c.partOriginals.none() {
		c.partOriginals = partOriginals{snapshot: c.saved, step: c.step, route: c.envelope.Route}
	}
	c.saved, c.latest, c.step, c.envelope.Route = c.latest, snapshot{}, e.Step, e.Route
	c.envelope.Uncaught, c.uncaught = c.uncaught, nil
}

// encode returns a snapshot as the mirror would have it; nil if it is empty.
func (c *content) encode(s snapshot) (payload []byte, err error) {
	if s.encoded != nil || s.batches == nil {
		return s.encoded, nil
	}
	defer ports.Recover("encoding for the mirror", &err)
	payload, err = c.term.Codec.Marshal(s.batches, c.format)
	return c.complete(payload, c.forOnError, c.envelope.Encode()), err
}

// complete adds the envelope and, if it is kept, the original to encoded batches. Uncaught is left out if the mirror has no room for it.
func (c *content) complete(payload, original, envelope []byte) []byte {
	const framing = 16
	if payload == nil {
		return nil
	}
	if original != nil {
		payload = c.term.Codec.WithOriginal(payload, original)
	}
	if limit := c.term.MaxMirrored; limit > 0 && len(c.envelope.Uncaught) > 0 && int64(len(payload)+len(envelope)) >= limit-framing {
		e, _ := record.ParseEnvelope(envelope) // it has just been encoded
		envelope = e.WithoutUncaught().Encode()
	}
	return c.term.Codec.WithEnvelope(payload, envelope)
}

// size is that of the encoded message, 0 if it has not been encoded.
func (c *content) size() int { return max(len(c.original.encoded), len(c.saved.encoded)) }

// unshare copies the batches if a snapshot refers to them.
func (c *content) unshare() {
	if !c.shared {
		return
	}
	batches := make([]ports.Batch, len(c.batches))
	for i, b := range c.batches {
		batches[i] = b.Copy()
	}
	c.batches, c.shared = batches, false
}

// rewind performs flow.Rewind. A message without a snapshot can only go back to its source, so its payload does not matter.
func (c *content) rewind() flow.Event {
	if c.draft = (draft{}); c.saved.none() {
		return flow.Event{}
	}
	if err := c.restore(); err != nil {
		return failed(err)
	}
	return flow.Event{Content: flow.Content{Sizes: sizes(c.batches)}}
}

func (c *content) restore() (err error) {
	c.batches, err = c.savedBatches()
	c.shared = c.saved.batches != nil
	return err
}

// savedBatches returns the batches as the last finished service left them.
func (c *content) savedBatches() ([]ports.Batch, error) { return c.decode(c.saved) }

func (c *content) decode(s snapshot) (batches []ports.Batch, err error) {
	if s.batches != nil {
		return s.batches, nil
	}
	defer ports.Recover("decoding of the mirrored message", &err)
	switch batches, err = c.term.Codec.Unmarshal(s.encoded); {
	case err != nil:
		return nil, fmt.Errorf("the mirrored message cannot be decoded: %w", err)
	case len(batches) == 0:
		return nil, errors.New("the mirrored message is empty")
	}
	return batches, nil
}

// keep performs flow.Keep.
func (c *content) keep() flow.Event {
	c.batches, c.shared, c.draft = c.draft.result(), false, draft{}
	errorKeys := len(c.batches) > 0 && c.batches[0].Meta(ports.MetaErrorStep) != ""
	return flow.Event{Content: flow.Content{Sizes: sizes(c.batches), Names: namesOf(c.batches...), ErrorKeys: errorKeys}}
}

// remove performs flow.Remove.
func (c *content) remove(e flow.Remove) {
	if e.Batch == flow.Draft {
		if c.splitOff == nil {
			c.splitOff = map[ports.PartName]bool{}
		}
		for _, number := range e.Parts {
			c.splitOff[c.draft.Names[number-1]] = true
			c.draft.replace(number, nil)
		}
		return
	}
	removed := make(map[int][]ports.Batch, len(e.Parts))
	for _, i := range e.Parts {
		removed[i] = nil
	}
	c.unshare()
	c.batches[e.Batch].Replace(removed)
}

package payload

import (
	"cmp"
	"fmt"
	"math"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// This file fills an empty payload: from a delivery, from the mirror or the store, or with a part of another message.

// Receive begins with a delivered batch. The caller has set the Envelope.
func (p *Payload) Receive(batch ports.Batch, format ports.FormatVersion) error {
	p.batches, p.encoder.format, p.rewinds = []ports.Batch{batch}, format, p.encoder.Rewinds
	NameReceived(p.batches, format)
	p.assumeQuotes()
	var err error
	p.saved, err = p.snapshot(&p.Envelope)
	if err != nil {
		return fmt.Errorf("encode for the mirror: %w", err)
	}
	p.Originals.received = p.saved
	if err := p.Originals.keepForOnError(); err != nil {
		return err
	}
	p.Shape = Shape{Sizes: sizesOf(p.batches), ByReference: batch.ByReference()}
	return nil
}

// EncodeReceived returns what Receive would save of a delivery without credentials, and keeps nothing.
func (o *Options) EncodeReceived(batch ports.Batch, format ports.FormatVersion, envelope []byte) (encoded []byte, err error) {
	defer ports.Recover("encoding for the mirror", &err)
	batches := []ports.Batch{batch}
	NameReceived(batches, format)
	encoded, err = o.Codec.MarshalUpTo(batches, format, math.MaxInt64, len(envelope)+framing)
	return (&encoder{Options: o}).complete(encoded, nil, envelope), err
}

// EncodeResult returns what TakeSnapshot would of a result without credentials and failures, with the result of EncodeReceived as its
// original. The envelope has HasOriginal. It returns ports.ErrPayloadTooLarge if TakeSnapshot might leave the original out.
func (o *Options) EncodeResult(batch ports.Batch, format ports.FormatVersion, original, envelope []byte) (encoded []byte, err error) {
	defer ports.Recover("encoding for the mirror", &err)
	appended := len(original) + len(envelope) + framing
	encoded, err = o.Codec.MarshalUpTo([]ports.Batch{batch}, format, cmp.Or(o.Limit, math.MaxInt64)/2-int64(2*appended), appended)
	return (&encoder{Options: o}).complete(encoded, original, envelope), err
}

// Edit describes what an operator has changed in a stored message.
type Edit struct {
	Found bool
	// Ignored are the edited parts that were split off before. They keep their names, so they are still left out. Parent is not set.
	Ignored []record.PartID
}

// Resume begins with an encoded message that has passed a step. Whatever differs from the message as it was stored gets new keys.
// splitOff has the split-off parts of the message by their record.PartKey. After an error the payload can still be encoded.
func (p *Payload) Resume(encoded []byte, step string, splitOff map[ports.Digest]record.PartID) (Edit, error) {
	codec := p.encoder.Codec
	p.encoder.format = codec.Format(encoded)
	p.saved = Snapshot{Step: step, encoded: encoded}
	p.Originals.resumed = p.saved
	if step == "" {
		p.Originals.received = p.saved
	}
	var damage error
	p.Envelope, damage = record.ParseEnvelope(codec.Envelope(encoded))
	if err := cmp.Or(p.restore(), damage); err != nil {
		return Edit{}, err
	}

	if p.Envelope.HasOriginal {
		p.Originals.received = Snapshot{encoded: codec.Original(encoded)}
	}
	stored := p.Envelope.Stored
	p.Envelope.Stored, p.Envelope.HasOriginal = nil, false
	p.assumeQuotes()
	p.Originals.resumeForOnError()
	edit, err := p.applyEdit(stored, splitOff)
	if err != nil {
		return Edit{}, err
	}

	p.Shape = Shape{Sizes: sizesOf(p.batches), Names: NamesOf(p.batches...)}
	if step == "" {
		p.Shape.Unreadable, p.Shape.ByReference = p.batches[0].Unreadable(), p.batches[0].ByReference()
	}
	return edit, nil
}

// applyEdit compares the parts with the digests that they had in the store.
func (p *Payload) applyEdit(stored []ports.Digest, splitOff map[ports.Digest]record.PartID) (edit Edit, err error) {
	if stored == nil {
		return edit, nil
	}
	names := NamesOf(p.batches...)
	edit.Found = p.Envelope.ApplyEdit(p.saved.Step, stored, DigestsOf(p.batches...), names)
	if !edit.Found {
		return edit, nil
	}
	for i, old := range NamesOf(p.batches...) {
		part, isSplitOff := splitOff[record.PartKey(p.Envelope.Occurrence, old)]
		if isSplitOff && names[i] != old {
			names[i] = old
			edit.Ignored = append(edit.Ignored, part)
		}
	}
	setNames(p.batches, names)
	p.saved.encoded, err = p.encoder.encode(Snapshot{batches: p.batches}, &p.Envelope)
	p.Originals.resumed, p.Originals.received = p.saved, p.saved
	if p.saved.Step != "" { // starting over would undo the edit
		p.Originals.received = Snapshot{}
	}
	return edit, err
}

// Relabel sets metadata of a resumed message that has passed no step, as if it had been received with that.
func (p *Payload) Relabel(metadata map[string]string) (err error) {
	for _, b := range p.batches {
		for key, value := range metadata {
			b.SetMeta(key, value)
		}
	}
	p.saved.encoded, err = p.encoder.encode(Snapshot{batches: p.batches}, &p.Envelope)
	p.Originals.resumed, p.Originals.received = p.saved, p.saved
	p.Originals.resumeForOnError()
	return err
}

// InDraft is the value of Split.Batch for a part of the draft.
const InDraft = -1

// Split selects a failed part that becomes a message of its own.
type Split struct {
	Part FailedPart
	// Batch is the index of the batch that has the part, or InDraft.
	Batch int
	// First, if not nil, goes into the metadata of the part. For a part of a batch, CopyPart adds its place.
	First *record.FirstAttempt
}

// CopyPart returns a failed part with the id that it gets as a message, and the empty payload of that message. The caller may add to its
// Envelope before BeginPart.
func (p *Payload) CopyPart(s Split, id string) (ports.Batch, *Payload) {
	var part ports.Batch
	var name ports.PartName
	if s.Batch == InDraft {
		part, name = p.Draft.FailedPart(s.Part.Number), p.Draft.Names[s.Part.Number-1]
	} else {
		batch := p.batches[s.Batch]
		s.First.Index, s.First.Total = batch.Place(s.Part.Index)
		part, name = batch.Part(s.Part.Index), batch.Name(s.Part.Index)
	}
	if s.First != nil {
		part.SetMeta(record.MetaFirstAttempt, s.First.String())
	}
	part.SetMeta(ports.MetaMessageID, id)

	child := New(p.encoder.Options)
	child.encoder.format, child.saved.Step = p.encoder.format, p.saved.Step
	child.QuotesCredential = p.QuotesCredential
	child.Originals.parent = &p.Originals
	child.Envelope = p.Envelope.WithoutUncaught()
	child.Envelope.Part, child.Envelope.IsInput, child.Envelope.ResendAfter = 0, true, nil
	if name != 0 {
		child.Envelope.Part = record.PartKey(p.Envelope.Occurrence, name)
	}
	uncaught, found := p.Envelope.Uncaught[part.Name(0)]
	if !found {
		uncaught, found = p.uncaught[name]
	}
	if found {
		child.Envelope.Uncaught = map[ports.PartName]record.Uncaught{part.Name(0): uncaught}
	}
	return part, child
}

// BeginPart begins with the result of CopyPart.
func (p *Payload) BeginPart(part ports.Batch) (err error) {
	p.batches, p.Shape = []ports.Batch{part}, Shape{Sizes: []int{1}}
	p.findQuotes() // the part may be as the failed service has left it
	p.saved, err = p.snapshot(&p.Envelope)
	return err
}

package payload

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// Snapshot is a message at one moment: either encoded, or the batches themselves, which the message copies before it changes them.
type Snapshot struct {
	// Step is the last service that it has passed, or "".
	Step    string
	encoded []byte
	batches []ports.Batch
	// appended is how many bytes of encoded are known to follow the batches.
	appended int
	// rebuilt is set if the batches were put together for a retry, and lack the identity of the message.
	rebuilt bool
}

// IsEmpty reports whether the snapshot has no content.
func (s Snapshot) IsEmpty() bool { return s.encoded == nil && s.batches == nil }

// Encoded returns nil unless the snapshot has been encoded. The result must not be changed.
func (s Snapshot) Encoded() []byte { return s.encoded }

// Decode returns the batches of an encoded message.
func Decode(codec ports.Codec, encoded []byte) (batches []ports.Batch, err error) {
	defer ports.Recover("decoding of the mirrored message", &err)
	batches, err = codec.Unmarshal(encoded)
	if err != nil {
		return nil, fmt.Errorf("the mirrored message cannot be decoded: %w", err)
	}
	if len(batches) == 0 {
		return nil, errors.New("the mirrored message is empty")
	}
	return batches, nil
}

const (
	// framing is at least what the codec adds to an original and an envelope.
	framing = 16
	// maxSpare is the largest original for which memory is allocated before it is known to fit into the mirror.
	maxSpare = 16 << 20
)

// encoder encodes the snapshots of one message. An encoded snapshot consists of the batches, optionally an original, and the envelope.
type encoder struct {
	*Options
	format ports.FormatVersion
	// forOnError is the encoded message as it was received, with only the credentials that an on-error reads. It is nil unless one wants
	// it. Every encoded snapshot contains it, so that the next master has it too.
	forOnError []byte
}

func (e *encoder) decode(s Snapshot) ([]ports.Batch, error) {
	if s.batches != nil {
		return s.batches, nil
	}
	return Decode(e.Codec, s.encoded)
}

// encode returns nil for an empty snapshot. One that is encoded already keeps its envelope.
func (e *encoder) encode(s Snapshot, envelope *record.Envelope) (encoded []byte, err error) {
	if s.encoded != nil || s.batches == nil {
		return s.encoded, nil
	}
	defer ports.Recover("encoding for the mirror", &err)
	encodedEnvelope := envelope.Encode()
	encoded, err = e.Codec.MarshalUpTo(s.batches, e.format, math.MaxInt64, len(e.forOnError)+len(encodedEnvelope)+framing)
	return e.complete(encoded, e.forOnError, encodedEnvelope), err
}

// encodeResult returns the snapshot of the result of a service. original may be nil, and is added if there is room for it. If the batches
// cannot be encoded, the snapshot refers to them.
func (e *encoder) encodeResult(batches []ports.Batch, envelope *record.Envelope, original []byte, awaited bool) (s Snapshot, err error) {
	defer ports.Recover("encoding for the mirror", &err)
	envelope.HasOriginal = original != nil
	encodedEnvelope := envelope.Encode()
	room := cmp.Or(e.Limit, math.MaxInt64) - int64(len(e.forOnError)+len(encodedEnvelope))
	if awaited && len(envelope.Uncaught) > 0 { // complete leaves those out if necessary
		room += int64(len(encodedEnvelope) - len(envelope.WithoutUncaught().Encode()))
	}
	spare := len(e.forOnError)
	if len(original) <= maxSpare {
		spare = max(spare, len(original))
	}
	encoded, err := e.Codec.MarshalUpTo(batches, e.format, room, spare+len(encodedEnvelope)+framing)
	if err != nil {
		return Snapshot{batches: batches}, err
	}
	originalFits := int64(len(encoded)+len(original)) <= room/2
	if original == nil || !originalFits {
		original = e.forOnError
	}
	whole := e.complete(encoded, original, encodedEnvelope)
	return Snapshot{encoded: whole, appended: len(whole) - len(encoded)}, nil
}

// complete appends an original, unless that is nil, and the envelope to encoded batches. Envelope.Uncaught is left out if the mirror has
// no room for it.
func (e *encoder) complete(encoded, original, envelope []byte) []byte {
	if encoded == nil {
		return nil
	}
	if original != nil {
		encoded = e.Codec.WithOriginal(encoded, original)
	}
	if e.Limit > 0 && int64(len(encoded)+len(envelope)) >= e.Limit-framing {
		parsed, _ := record.ParseEnvelope(envelope) // it has just been encoded
		if len(parsed.Uncaught) > 0 {
			envelope = parsed.WithoutUncaught().Encode()
		}
	}
	return e.Codec.WithEnvelope(encoded, envelope)
}

package message

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/redpanda-data/benthos/v4/public/service"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Codec writes batches as understudy.mirror.v1.Payload. Equal batches give equal bytes. Content and metadata are restored with their
// types, bytes and times included. Anything else that an input attaches to its messages, such as the way back for a synchronous
// response, is lost. It is safe for concurrent use.
type Codec struct{}

var _ ports.Codec = Codec{}

// The numbers of the fields of understudy.mirror.v1.Payload and PayloadBatch that are read and written without package proto.
const (
	fieldBatches  = 1
	fieldForms    = 2
	fieldOriginal = 3
	fieldEnvelope = 10
	fieldParts    = 1
)

// Unmarshal gives the batches of a payload, which may come from another version of this program.
func (Codec) Unmarshal(data []byte) ([]ports.Batch, error) {
	batches := []ports.Batch{}
	err := fields(data, fieldBatches, func(batch []byte) error {
		messages, err := unmarshalBatch(batch)
		batches = append(batches, NewBatch(messages))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("unmarshal: %w", err)
	}
	return batches, nil
}

// unmarshalBatch decodes one part at a time: a decoded PayloadPart is many times larger than the message that is made of it.
func unmarshalBatch(data []byte) (service.MessageBatch, error) {
	messages := service.MessageBatch{}
	err := fields(data, fieldParts, func(encoded []byte) error {
		var part mirrorv1.PayloadPart
		if err := proto.Unmarshal(encoded, &part); err != nil {
			return err
		}
		message, err := unmarshalPart(&part, messages)
		if err != nil {
			return err
		}
		messages = append(messages, message)
		shareMeta(messages, len(messages)-1)
		return nil
	})
	return messages, err
}

// Format returns the format version of a payload, which is stored at its end.
func (Codec) Format(data []byte) (format ports.FormatVersion) {
	for len(data) > 0 {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return format
		}
		data = data[n:]
		if number == fieldForms && kind == protowire.VarintType {
			value, _ := protowire.ConsumeVarint(data)
			format = ports.FormatVersion(value)
		}
		if n = protowire.ConsumeFieldValue(number, kind, data); n < 0 {
			return format
		}
		data = data[n:]
	}
	return format
}

// Parts counts the parts of a payload without reading what is in them. It stops at the first error.
func (Codec) Parts(data []byte) (n int) {
	_ = fields(data, fieldBatches, func(batch []byte) error {
		return fields(batch, fieldParts, func([]byte) error {
			n++
			return nil
		})
	})
	return n
}

// fields calls see with the value of each length-delimited field with this number, up to the first error.
func fields(data []byte, number protowire.Number, see func([]byte) error) error {
	for len(data) > 0 {
		found, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return protowire.ParseError(n)
		}
		data = data[n:]
		if n = protowire.ConsumeFieldValue(found, kind, data); n < 0 {
			return protowire.ParseError(n)
		}
		if found == number && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(data) // its length has just been checked
			if err := see(value); err != nil {
				return err
			}
		}
		data = data[n:]
	}
	return nil
}

func unmarshalPart(part *mirrorv1.PayloadPart, previous service.MessageBatch) (*service.Message, error) {
	// An absent content is an empty one.
	message := service.NewMessage(append([]byte{}, part.GetContent()...))
	for _, meta := range part.GetMeta() {
		key := string(meta.GetKey())
		switch meta.GetKind() {
		case mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_TEXT:
			message.MetaSetMut(key, string(meta.GetValue()))
		case mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_BYTES:
			message.MetaSetMut(key, append([]byte{}, meta.GetValue()...))
		case mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_JSON:
			value, err := unmarshalJSON(meta.GetValue())
			if err != nil {
				return nil, fmt.Errorf("metadata %q: %w", key, err)
			}
			message.MetaSetMut(key, value)
		default:
			return nil, fmt.Errorf("metadata %q has kind %d, which this version does not know: upgrade this node",
				key, meta.GetKind())
		}
	}
	var t types
	if data := part.GetTypes(); len(data) > 0 {
		if err := json.Unmarshal(data, &t); err != nil {
			return nil, fmt.Errorf("types of the content: %w", err)
		}
		t.restorePart(message)
		if t.SameOutline {
			t.Outline = lastOutline(previous)
		}
		if t.Outline != "" {
			message = withStoredOutline(message, t.Outline)
		}
	}
	if part.GetFailed() {
		message.SetError(restoreError(string(part.GetError()), t.Thrown))
	}
	if part.GetName() != 0 {
		message = withValue(message, nameKey{}, ports.PartName(part.GetName()))
	}
	if part.GetPlace() > 0 {
		message = withValue(message, placeKey{}, place{int(part.GetPlace()) - 1, int(part.GetPlaces())})
	}
	return message, nil
}

// unmarshalJSON keeps whole numbers whole: a float64 has no room for a large int64.
func unmarshalJSON(data []byte) (any, error) {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	var value any
	if err := decoder.Decode(&value); err != nil {
		return nil, err
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("more than one JSON value")
	}
	return MapNumbers(value, plainNumber), nil
}

// plainNumber returns a number as an int64 or a float64 if that is written in the same way, else unchanged.
func plainNumber(number json.Number) any {
	if whole, err := number.Int64(); err == nil && number != "-0" {
		return whole
	}
	if fraction, err := number.Float64(); err == nil {
		if text, err := json.Marshal(fraction); err == nil && string(text) == string(number) {
			return fraction
		}
	}
	return number
}

// WithOriginal implements ports.Codec.
func (Codec) WithOriginal(payload, original []byte) []byte {
	return append(appendLength(payload, fieldOriginal, len(original)), original...)
}

// Original implements ports.Codec.
func (Codec) Original(payload []byte) []byte { return lastField(payload, fieldOriginal) }

// WithEnvelope implements ports.Codec.
func (Codec) WithEnvelope(payload, envelope []byte) []byte {
	if len(envelope) == 0 {
		return payload
	}
	return append(appendLength(payload, fieldEnvelope, len(envelope)), envelope...)
}

// Envelope implements ports.Codec.
func (Codec) Envelope(payload []byte) []byte { return lastField(payload, fieldEnvelope) }

func lastField(payload []byte, number protowire.Number) (last []byte) {
	_ = fields(payload, number, func(value []byte) error { // Unmarshal reports a damaged payload
		last = value
		return nil
	})
	return last
}

package record

import (
	"encoding/json"
	"reflect"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// EnvelopeEncoder encodes the envelopes of one workflow. It has their common fields, Route and Writers, already encoded. The zero value
// encodes each envelope in full.
type EnvelopeEncoder struct {
	route   string
	writers []ports.Writer
	encoded []byte
}

// NewEnvelopeEncoder returns the encoder for a workflow with these fields.
func NewEnvelopeEncoder(route string, writers []ports.Writer) EnvelopeEncoder {
	return EnvelopeEncoder{route: route, writers: writers, encoded: Envelope{Route: route, Writers: writers}.Encode()}
}

// usualFields are the other fields that most messages have.
type usualFields struct {
	Layout      string `json:"layout,omitempty"`
	Occurrence  string `json:"occurrence,omitempty"`
	Labelled    bool   `json:"labelled,omitempty"`
	HasOriginal bool   `json:"hasOriginal,omitempty"`
}

// Encode returns the same bytes as Envelope.Encode.
func (x *EnvelopeEncoder) Encode(e *Envelope) []byte {
	hasCommon := x.encoded != nil && e.Route == x.route && slices.Equal(e.Writers, x.writers)
	if !hasCommon || !e.isUsual() {
		return e.Encode()
	}
	own, _ := json.Marshal(usualFields{e.Layout, e.Occurrence, e.Labelled, e.HasOriginal}) // it has only strings and flags
	return joinObjects(x.encoded, own)
}

// isUsual reports whether the envelope has nothing but the common fields and usualFields.
func (e Envelope) isUsual() bool {
	e.Route, e.Writers, e.Layout = "", nil, ""
	e.Occurrence, e.Labelled, e.HasOriginal = "", false, false
	return reflect.ValueOf(&e).Elem().IsZero()
}

// joinObjects returns one JSON object with the members of two.
func joinObjects(a, b []byte) []byte {
	var comma []byte
	if len(a) > len("{}") && len(b) > len("{}") {
		comma = []byte{','}
	}
	return slices.Concat(a[:len(a)-1], comma, b[1:])
}

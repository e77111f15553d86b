package record

import (
	"encoding/json"
	"reflect"
	"slices"
	"sync/atomic"
)

// EnvelopeEncoder encodes the envelopes of one workflow. The fields that come from the adapter file are encoded only when they change.
// The zero value is ready to use, and safe for concurrent use.
type EnvelopeEncoder struct {
	last atomic.Pointer[commonFields]
}

// commonFields is an envelope with only Route, Writers and Layout, and its encoding.
type commonFields struct {
	Envelope
	encoded []byte
}

// usualFields are the other fields that most messages have.
type usualFields struct {
	Occurrence  string `json:"occurrence,omitempty"`
	Labelled    bool   `json:"labelled,omitempty"`
	HasOriginal bool   `json:"hasOriginal,omitempty"`
}

// Encode returns the same bytes as Envelope.Encode.
func (x *EnvelopeEncoder) Encode(e *Envelope) []byte {
	if !e.isUsual() {
		return e.Encode()
	}
	common := x.last.Load()
	if common == nil || common.Route != e.Route || common.Layout != e.Layout || !slices.Equal(common.Writers, e.Writers) {
		common = &commonFields{Envelope: Envelope{Route: e.Route, Writers: slices.Clone(e.Writers), Layout: e.Layout}}
		common.encoded = common.Encode()
		x.last.Store(common)
	}
	own, _ := json.Marshal(usualFields{e.Occurrence, e.Labelled, e.HasOriginal}) // it has only a string and flags
	return joinObjects(common.encoded, own)
}

// isUsual reports whether the envelope has nothing but commonFields and usualFields.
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

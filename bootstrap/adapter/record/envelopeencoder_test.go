package record

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

func usualEnvelope(occurrence string) Envelope {
	return Envelope{Route: `2 "occurrence":"`, Writers: []ports.Writer{{Receiver: "r"}}, Occurrence: occurrence, NamedByContent: true}
}

func expectEncoding(t *testing.T, encoder *EnvelopeEncoder, e *Envelope) {
	t.Helper()
	if got, want := encoder.Encode(e), e.Encode(); !bytes.Equal(got, want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestEnvelopeEncoderInsertsTheOccurrence(t *testing.T) {
	var encoder EnvelopeEncoder
	for _, occurrence := range []string{"0123456789abcdef", "fedcba9876543210", "", "", "ab", `<"`, "0123456789abcdef"} {
		expectEncoding(t, &encoder, new(usualEnvelope(occurrence)))
	}
	received, result := usualEnvelope("0123456789abcdef"), usualEnvelope("fedcba9876543210")
	result.HasOriginal = true
	if allocations := testing.AllocsPerRun(10, func() { encoder.Encode(&received); encoder.Encode(&result) }); allocations > 2 {
		t.Errorf("two usual envelopes take %g allocations, want one each", allocations)
	}
}

func TestEnvelopeEncoderKnowsEveryField(t *testing.T) {
	var encoder EnvelopeEncoder
	var e Envelope
	var changeEach func(field reflect.Value)
	changeEach = func(field reflect.Value) {
		if field.Kind() == reflect.Struct {
			for i := range field.NumField() {
				changeEach(field.Field(i))
			}
			return
		}
		e = usualEnvelope("0123456789abcdef")
		expectEncoding(t, &encoder, &e)
		change(field)
		expectEncoding(t, &encoder, &e)
	}
	changeEach(reflect.ValueOf(&e).Elem())
}

// change gives a field another value.
func change(field reflect.Value) {
	switch t := field.Type(); {
	case field.CanInt():
		field.SetInt(1)
	case field.CanUint():
		field.SetUint(1)
	case t.Kind() == reflect.Bool:
		field.SetBool(!field.Bool())
	case t.Kind() == reflect.String:
		field.SetString("other")
	case t.Kind() == reflect.Slice:
		field.Set(reflect.MakeSlice(t, 1, 1))
	case t.Kind() == reflect.Map:
		field.Set(reflect.MakeMap(t))
		field.SetMapIndex(reflect.Zero(t.Key()), reflect.Zero(t.Elem()))
	default:
		field.Set(reflect.New(t.Elem()))
	}
}

package record

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

func checkEncoding(t *testing.T, e *Envelope) {
	t.Helper()
	want, err := json.Marshal(e)
	if got := e.Encode(); err != nil || string(got) != string(want) {
		t.Errorf("got %s, want %s, %v", got, want, err)
	}
}

// fill sets a value, and all values inside it.
func fill(t *testing.T, v reflect.Value) {
	t.Helper()
	switch kind := v.Kind(); {
	case kind == reflect.String:
		v.SetString("text")
	case kind == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(t, v.Index(0))
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.Zero(v.Type().Key()), reflect.Zero(v.Type().Elem()))
	case kind == reflect.Struct:
		for i := range v.NumField() {
			fill(t, v.Field(i))
		}
	default:
		t.Fatalf("cannot fill a %s", v.Type())
	}
}

// The pairs check the order of the fields. A field that is added to Envelope or ports.Writer is checked too.
func TestEachPairOfFieldsIsEncodedAsJSON(t *testing.T) {
	t.Parallel()
	checkEncoding(t, &Envelope{})
	for second := range reflect.TypeFor[Envelope]().NumField() {
		for first := range second + 1 {
			var e Envelope
			fill(t, reflect.ValueOf(&e).Elem().Field(first))
			fill(t, reflect.ValueOf(&e).Elem().Field(second))
			checkEncoding(t, &e)
		}
	}
}

func FuzzTextsOfAnEnvelopeAreEncodedAsJSON(f *testing.F) {
	f.Add("2\n1 service-1 a/b service-1 c#1 mapping")
	f.Add("Größe \u2028")
	for c := range 256 {
		f.Add(string([]byte{'a', byte(c), 'b'}))
	}
	f.Fuzz(func(t *testing.T, text string) {
		checkEncoding(t, &Envelope{Route: text, Writers: []ports.Writer{{Receiver: text, Key: text}}, Occurrence: text})
	})
}

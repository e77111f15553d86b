package record

import (
	"encoding/json"
	"reflect"
	"strconv"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// Encode returns the envelope as it is recorded, which is the result of json.Marshal. That takes longer than a mapping of a small record, so
// the envelope of an uneventful message is written directly.
func (e Envelope) Encode() []byte {
	if !e.isUneventful() {
		data, _ := json.Marshal(e) // it has only strings and numbers
		return data
	}
	o := jsonObject{text: make([]byte, 0, len(e.Route)+usualEnvelope)}
	o.addString("route", e.Route)
	addList(&o, "writers", e.Writers, appendWriter)
	o.addString("layout", e.Layout)
	o.addString("notedSends", e.NotedSends)
	o.addString("occurrence", e.Occurrence)
	o.addFlag("labelled", e.Labelled)
	o.addFlag("namedByContent", e.NamedByContent)
	addList(&o, "tracked", e.Tracked, func(text []byte, hash uint64) []byte { return strconv.AppendUint(text, hash, 10) })
	o.addFlag("hasOriginal", e.HasOriginal)
	return o.end()
}

// usualEnvelope is the size of an envelope with one writer, without its route.
const usualEnvelope = 224

// isUneventful reports whether only the fields are set that Encode writes directly.
func (e Envelope) isUneventful() bool {
	e.Route, e.Writers, e.Layout, e.NotedSends, e.Occurrence, e.Tracked = "", nil, "", "", "", nil
	e.Labelled, e.NamedByContent, e.HasOriginal = false, false, false
	return reflect.ValueOf(&e).Elem().IsZero()
}

func appendWriter(text []byte, w ports.Writer) []byte {
	o := jsonObject{text: text}
	o.addKey("to")
	o.text = appendQuoted(o.text, w.Receiver)
	o.addString("key", w.Key)
	o.addString("place", w.Place)
	return o.end()
}

// jsonObject appends an object to a text. It omits empty values.
type jsonObject struct {
	text  []byte
	begun bool
}

func (o *jsonObject) addKey(key string) {
	if o.begun {
		o.text = append(o.text, ',')
	} else {
		o.text, o.begun = append(o.text, '{'), true
	}
	o.text = append(append(append(o.text, '"'), key...), `":`...)
}

func (o *jsonObject) addString(key, value string) {
	if value != "" {
		o.addKey(key)
		o.text = appendQuoted(o.text, value)
	}
}

func (o *jsonObject) addFlag(key string, value bool) {
	if value {
		o.addKey(key)
		o.text = append(o.text, "true"...)
	}
}

func addList[T any](o *jsonObject, key string, values []T, appendValue func([]byte, T) []byte) {
	if len(values) == 0 {
		return
	}
	o.addKey(key)
	separator := byte('[')
	for _, value := range values {
		o.text, separator = appendValue(append(o.text, separator), value), ','
	}
	o.text = append(o.text, ']')
}

func (o *jsonObject) end() []byte {
	if !o.begun {
		return append(o.text, "{}"...)
	}
	return append(o.text, '}')
}

// appendQuoted appends a string as json.Marshal writes it.
func appendQuoted(text []byte, value string) []byte {
	quoted := append(text, '"') //nolint:gocritic // text is needed again for an unusual character
	for i := range len(value) {
		switch c := value[i]; c {
		case '\n':
			quoted = append(quoted, `\n`...)
		case '"', '\\', '<', '>', '&':
			return appendMarshalled(text, value)
		default:
			if c < ' ' || c > '~' {
				return appendMarshalled(text, value)
			}
			quoted = append(quoted, c)
		}
	}
	return append(quoted, '"')
}

func appendMarshalled(text []byte, value string) []byte {
	quoted, _ := json.Marshal(value) // a string always encodes
	return append(text, quoted...)
}

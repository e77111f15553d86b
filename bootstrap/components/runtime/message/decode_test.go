package message

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
)

func FuzzDecodeJSON(f *testing.F) {
	for _, text := range []string{
		`{"a": [1, -0, 1.50, 1e400, 9007199254740993], "b": {"": null}, "c": [], "d": {}, "e": [true, false]}`,
		`{"a": {"x": 1}, "a": {"y": 2}}`, `"\u00e9\n\ud83d\ude00\ud83d"`, "[\"\xff\xc3\"]", " 7\n", "null",
		"", " ", "[1,]", "[1", "[}", "]", `{"a"}`, `{"a": 1,}`, `{"a": }`, "{1: 2}", "tru", "1.", "01", "1x", "{} {}", "{},", `{} "`, "[]]",
		strings.Repeat("[", 10_000) + strings.Repeat("]", 10_000), strings.Repeat("[", 10_001) + strings.Repeat("]", 10_001),
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		original := bytes.Clone(text)
		got, err := decodeJSON(text)
		if !bytes.Equal(text, original) {
			t.Fatal("the text was changed")
		}
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber()
		var want any
		if invalid := decoder.Decode(&want); invalid != nil {
			if wanted := LocateJSON(text, invalid); err == nil || err.Error() != wanted.Error() {
				t.Fatalf("got %v, want %v", err, wanted)
			}
			return
		}
		_, end := decoder.Token()
		if isWhole := errors.Is(end, io.EOF); isWhole != (err == nil) || isWhole && !reflect.DeepEqual(got, want) {
			t.Fatalf("got %#v and %v, want %#v and then %v", got, err, want, end)
		}
	})
}

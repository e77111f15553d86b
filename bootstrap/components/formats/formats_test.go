package formats

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	_ "github.com/redpanda-data/benthos/v4/public/components/pure"

	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native/nativetest"
	"github.com/understudy-ha/understudy/plugins/component"
)

// run gives what a processor, as it stands in a file, makes of a content: "error: " and why it fails, or the contents of the messages.
func run(t *testing.T, processor, content string) []string {
	t.Helper()
	name, options, _ := strings.Cut(processor, ": ")
	made, err := nativetest.Build(Components(), name, options, component.Env{})
	var parts service.MessageBatch
	if err == nil {
		parts, err = made.Each(t.Context(), service.NewMessage([]byte(content)))
	}
	if err != nil {
		return []string{"error: " + err.Error()}
	}
	var got []string
	for _, m := range parts {
		text, err := m.AsBytes()
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, string(text))
	}
	return got
}

func expect(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if len(got) != len(want) {
		t.Errorf("%s: %q, want %q", what, got, want)
		return
	}
	for i := range want {
		if !same(got[i], want[i]) {
			t.Errorf("%s:\n got %q\nwant %q", what, got, want)
		}
	}
}

// same compares JSON by what it says, and errors by a part of them.
func same(got, want string) bool {
	if fault, is := strings.CutPrefix(want, "error: "); is {
		return strings.HasPrefix(got, "error: ") && strings.Contains(got, fault)
	}
	var a, b any
	if json.Unmarshal([]byte(got), &a) != nil || json.Unmarshal([]byte(want), &b) != nil {
		return got == want
	}
	return reflect.DeepEqual(a, b)
}

func TestWrongOptions(t *testing.T) {
	expect(t, "encoding", run(t, "charset: {from: nonsense}", "a"), "error: unknown encoding")
}

func TestCharset(t *testing.T) {
	expect(t, "ANSI", run(t, "charset: {fallback: windows-1252}", "M\xfcller"), "Müller")
	expect(t, "to ANSI", run(t, "charset: {to: windows-1252}", "Müller"), "M\xfcller")
	expect(t, "no fallback", run(t, "charset: {}", "M\xfcller"), "error: name a fallback")
}

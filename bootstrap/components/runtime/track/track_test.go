package track_test

import (
	"fmt"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/credential"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/track"
	"github.com/understudy-ha/understudy/plugins/component"
)

func tracker(t *testing.T, consumer, keys string) (*track.Tracker, []error) {
	t.Helper()
	var node yaml.Node
	if err := yaml.Unmarshal([]byte(keys), &node); err != nil {
		t.Fatal(err)
	}
	hide := func(text string) string { return strings.ReplaceAll(text, "hunter2", "***") }
	return track.New(document.Source{File: "adapter.yaml"}, ports.Spec{Type: consumer, Track: node.Content[0]}, component.OriginOf(), hide)
}

func batch(meta map[string]string, credentials []string, contents ...string) *message.Batch {
	var parts []*component.Message
	for _, content := range contents {
		part := component.NewMessage([]byte(content))
		for name, value := range meta {
			part.Metadata[name] = value
		}
		credential.Mark(part, credentials)
		parts = append(parts, part)
	}
	return message.NewBatch(bridge.Import(parts))
}

func TestKeys(t *testing.T) {
	for _, c := range []struct {
		expression string
		contents   []string
		want       string
	}{
		{"this.id", []string{`{ "id": 12345678901234567890123 }`}, "[{k [12345678901234567890123] false []}]"},
		{"this.id", []string{`{"id":"0047"}`, `{"id":1.50}`, `{"id":"0047"}`, `{"id":1.50}`, `{}`}, "[{k [0047 1.50] false []}]"},
		{"this.id", []string{`{"id":["a","b",null]}`}, "[{k [a b] false []}]"},
		{"this.id * 1000000", []string{`{"id":47.5}`}, "[{k [47500000] false []}]"},
		{"this.id", []string{`<order/>`, `{"id":null}`, `{"id":{}}`}, "[]"},
		{"this.id", []string{`{"id":"` + strings.Repeat("x", 257) + `"}`}, "[{k [] true []}]"},
		{"this.id", []string{`{"id":"hunter2"}`}, "[{k [***] false []}]"},
		{`meta("Authorization")`, []string{"x"}, "[]"},
		{`meta("Tenant")`, []string{"x"}, "[{k [acme] false []}]"},
	} {
		tr, faults := tracker(t, "http", "k: '"+c.expression+"'")
		if faults != nil {
			t.Fatal(faults)
		}
		b := batch(map[string]string{"Authorization": "Bearer x", "Tenant": "acme"}, []string{"Authorization"}, c.contents...)
		keys, found := tr.Keys([]ports.Batch{b}, 0)
		if fmt.Sprint(keys) != c.want || (found == 1) != (len(keys) == 1) {
			t.Errorf("%s of %.40q: %v, want %s", c.expression, c.contents, keys, c.want)
		}
		if content, _ := b.View()[0].AsBytes(); string(content) != c.contents[0] || b.Meta("Authorization") == "" {
			t.Errorf("%s has changed the message", c.expression)
		}
	}
}

func TestInvalidExpressions(t *testing.T) {
	_, faults := tracker(t, "fs", "a: this.(\nb: ${! this.id }\nc: this.id")
	if text := fmt.Sprint(faults); len(faults) != 2 || !strings.Contains(text, "adapter.yaml:2") || !strings.Contains(text, "track.a") {
		t.Errorf("faults: %s", text)
	}
}

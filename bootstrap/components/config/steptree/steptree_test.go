package steptree_test

import (
	"fmt"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// marked returns the step that has the option mark. Every variable has the text of the component as its value.
func marked(t *testing.T, text string) (found *steptree.Step) {
	t.Helper()
	var written yaml.Node
	if err := yaml.Unmarshal([]byte(text), &written); err != nil {
		t.Fatal(err)
	}
	node, faults := document.Source{Lookup: func(string) (string, bool) { return text, true }}.Resolve(&written)
	spec := ports.Spec{Kind: profiler.KindService, ID: "route", Path: "a/c/w/route", Type: node.Content[0].Value, Node: written.Content[0]}
	root, wrong := steptree.Parse(spec, node, func(profiler.Kind, string) *component.Definition { return nil })
	if len(faults)+len(wrong) > 0 {
		t.Fatal(faults, wrong)
	}
	paths := map[string]bool{}
	for s := range root.All {
		if paths[s.Path] {
			t.Errorf("%s: two steps have the path %s", text, s.Path)
		}
		if paths[s.Path] = true; document.Value(s.Options, "mark") != nil {
			found = s
		}
	}
	return found
}

func TestKeySurvivesEdits(t *testing.T) {
	const save = "{sql: {mark: 1, url: 'postgres://db/shop', statement: 'insert into ${T}'}}"
	want := marked(t, "switch: [{check: a, processors: ["+save+"]}]")
	if want.Path != "a/c/w/route/sql-ccc7e369" { // receivers store it
		t.Errorf("the derivation has changed: %s", want.Path)
	}
	for edit, text := range map[string]string{
		"case added":       "switch: [{check: b, processors: [{sql: {statement: other}}]}, {check: a, processors: [" + save + "]}]",
		"twin case added":  "switch: [{check: b, processors: [{sql: {statement: 'insert into ${T}'}}]}, {check: a, processors: [" + save + "]}]",
		"steps added":      "switch: [{check: a, processors: [{noop: {}}, {noop: {}}, {sql: {statement: other}}, " + save + "]}]",
		"check edited":     "switch: [{check: a || b, processors: [" + save + "]}]",
		"wrapped":          "switch: [{check: a, processors: [{try: [" + save + "]}]}]",
		"server corrected": "try: [{sql: {timeout: 1s, statement: 'insert  into ${T}', url: 'postgres://me:pw@other/shop2', mark: 1}}]",
	} {
		if got := marked(t, text).Key; got != want.Key {
			t.Errorf("%s: the key is %s, and was %s", edit, got, want.Key)
		}
	}
	if got := marked(t, "try: [{label: save, sql: {mark: 1, statement: any}}]"); got.Key != "save" || got.ID != "route/save" {
		t.Errorf("with a label: %+v", got.Identity)
	}
}

func TestStepsThatGetOnePartHaveDifferentKeys(t *testing.T) {
	for _, layout := range []string{
		"try: [%s, %s]", "switch: [{processors: [%s, {try: [%s]}]}]", "switch: [{fallthrough: true, processors: [%s]}, {processors: [%s]}]",
		"try: [{switch: [{check: a, processors: [%s]}]}, {switch: [{check: a, processors: [%s]}]}]",
	} {
		const this, other = "{sql: {statement: s, mark: 1}}", "{sql: {statement: s}}"
		if key := marked(t, fmt.Sprintf(layout, this, other)).Key; key == marked(t, fmt.Sprintf(layout, other, this)).Key {
			t.Errorf("%s: both have the key %s", layout, key)
		}
	}
}

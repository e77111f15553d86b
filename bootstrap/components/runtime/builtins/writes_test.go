package builtins_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	_ "github.com/redpanda-data/benthos/v4/public/components/io"
	_ "github.com/redpanda-data/benthos/v4/public/components/pure"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
)

// What WritesInside says of Bloblang, for all that it documents: with the replacements of merge, assign and squash in methods.go, nothing
// writes to what it reads. A new version of Benthos that does otherwise shows here.
func TestWhatBloblangWritesTo(t *testing.T) {
	wrote := map[string]bool{}
	ran := 0
	try := func(name string, examples []bloblang.TemplateExampleData) {
		for _, example := range examples {
			query, err := bloblang.Parse(example.Mapping)
			if err != nil {
				continue // an example that needs a file
			}
			for _, result := range example.Results {
				for _, inside := range leaves {
					var content any
					if json.Unmarshal([]byte(result[0]), &content) != nil {
						continue
					}
					m := service.NewMessage(nil)
					m.SetStructuredMut(roomy(content, inside))
					before := whole(t, m)
					if _, err := m.Copy().BloblangQuery(query); err == nil {
						ran++
					}
					if whole(t, m) != before {
						wrote[name] = true
					}
				}
			}
		}
	}
	bloblang.GlobalEnvironment().WalkFunctions(func(name string, v *bloblang.FunctionView) { try(name, v.TemplateData().Examples) })
	builtins.BenthosMethods.WalkMethods(func(name string, v *bloblang.MethodView) {
		data := v.TemplateData()
		try(name, data.Examples)
		for _, category := range data.Categories {
			try(name, category.Examples)
		}
	})
	if len(wrote) != 0 || ran < 400 {
		t.Errorf("%v write to what they read, in %d examples", wrote, ran)
	}
	for _, text := range []string{`root = this.merge({"a": [2], "b": {"c": 3}})`, `root = this.assign({"a": {"c": 3}})`} {
		query, err := bloblang.Parse(text)
		must(t, err)
		full := service.NewMessage(nil)
		full.SetStructuredMut(map[string]any{"a": []any{map[string]any{"c": 1}}, "b": []any{}, "n": nil})
		for _, m := range []*service.Message{service.NewMessage([]byte(`{"a": 1.10, "b": "x", "n": null}`)), full} {
			before := whole(t, m)
			_, err = m.Copy().BloblangQuery(query)
			must(t, err)
			if after := whole(t, m); after != before {
				t.Errorf("%s: %s became %s", text, before, after)
			}
		}
	}
}

// leaves are put in the place of each plain value, so that there is something inside of what an example has.
var leaves = []func(any) any{
	func(v any) any { return v },
	func(v any) any { return []any{v} },
	func(v any) any { return map[string]any{"n": v} },
	func(v any) any { return map[string]any{"n": []any{v}} },
	func(v any) any { return []any{map[string]any{"n": v}} },
}

// roomy gives each list room behind its end, as parsed ones have: what is appended there is written, too.
func roomy(v any, leaf func(any) any) any {
	switch t := v.(type) {
	case map[string]any:
		for key, value := range t {
			t[key] = roomy(value, leaf)
		}
		return t
	case []any:
		list := make([]any, 0, len(t)+8)
		for _, value := range t {
			list = append(list, roomy(value, leaf))
		}
		return list
	}
	return leaf(v)
}

// whole is the parsed content as text, with types, and with what is behind the end of lists.
func whole(t *testing.T, m *service.Message) string {
	content, err := m.AsStructured()
	must(t, err)
	var text func(v any) string
	text = func(v any) string {
		var all []string
		switch v := v.(type) {
		case map[string]any:
			for key, value := range v {
				all = append(all, key+": "+text(value))
			}
			slices.Sort(all)
		case []any:
			for _, value := range v[:cap(v)] {
				all = append(all, text(value))
			}
		default:
			return fmt.Sprintf("%T %v", v, v)
		}
		return fmt.Sprintf("%T%q", v, all)
	}
	return text(content)
}

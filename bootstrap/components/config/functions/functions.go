// Package functions describes the functions and methods of Bloblang as they work in an adapter file.
//
// Names and parameters come from the environment that runs mappings. Texts and examples come from Benthos, and from notes.yaml for what
// is added or replaced here. A test runs the examples.
package functions

import (
	"cmp"
	_ "embed" // for notes.yaml
	"fmt"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/catalog"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
)

// Function is a function or a method.
type Function struct {
	Name string `json:"name"`
	// Kind is function or method.
	Kind        string `json:"kind"`
	Description string `json:"description"`
	// Difference is how it differs from that of Benthos.
	Difference string      `json:"difference"`
	Parameters []Parameter `json:"parameters"`
	Variadic   bool        `json:"variadic"`
	Examples   []Example   `json:"examples"`
	Deprecated bool        `json:"deprecated"`
}

// Parameter is a parameter of a Function. Default is JSON, or empty.
type Parameter struct {
	Name        string `json:"name"`
	Type        string `json:"type"`
	Required    bool   `json:"required"`
	Default     string `json:"default"`
	Description string `json:"description"`
}

// Example is a mapping. Output is empty if it depends on more than Input.
type Example struct {
	Mapping string `json:"mapping"`
	Input   string `json:"input"`
	Output  string `json:"output"`
}

// Call returns how the function is written, such as ".slice(low, high)".
func (f Function) Call() string {
	var names []string
	for _, p := range f.Parameters {
		names = append(names, p.Name)
	}
	if f.Variadic {
		names = append(names, "...")
	}
	return f.key() + "(" + strings.Join(names, ", ") + ")"
}

// key distinguishes a method from the function of the same name.
func (f Function) key() string {
	if f.Kind == "method" {
		return "." + f.Name
	}
	return f.Name
}

//go:embed notes.yaml
var notesText []byte

// note is an entry of notes.yaml.
type note struct {
	For                     []string
	Description, Difference string
	Example                 *Example
}

// All returns what mappings can call, sorted by name.
func All() ([]Function, error) {
	var notes []note
	if err := yaml.Unmarshal(notesText, &notes); err != nil {
		return nil, fmt.Errorf("notes.yaml: %w", err)
	}
	present := describe(bloblang.GlobalEnvironment())
	for key, original := range describe(builtins.Unreplaced()) {
		if f := present[key]; f != nil {
			f.inherit(original)
		}
	}
	for _, n := range notes {
		for _, key := range n.For {
			if present[key] == nil {
				return nil, fmt.Errorf("notes.yaml describes %s, which is not registered", key)
			}
			present[key].amend(n)
		}
	}
	var all []Function
	for _, f := range present {
		all = append(all, *f)
	}
	slices.SortFunc(all, func(a, b Function) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind)) })
	return all, nil
}

// inherit takes the texts of the function that f replaces.
func (f *Function) inherit(original *Function) {
	f.Description, f.Examples, f.Deprecated = original.Description, original.Examples, original.Deprecated
	for _, p := range original.Parameters {
		if i := slices.IndexFunc(f.Parameters, func(own Parameter) bool { return own.Name == p.Name }); i >= 0 {
			f.Parameters[i].Description = p.Description
		}
	}
}

func (f *Function) amend(n note) {
	f.Description = cmp.Or(n.Description, f.Description)
	f.Difference = strings.TrimSpace(f.Difference + " " + n.Difference)
	if n.Example != nil {
		f.Examples = []Example{*n.Example}
	}
}

// describe returns the public functions and methods of an environment by their keys.
func describe(environment *bloblang.Environment) map[string]*Function {
	all := map[string]*Function{}
	add := func(kind string, data bloblang.TemplateMethodData) {
		if data.Status != "hidden" && !exact.IsInternal(data.Name) {
			f := convert(kind, data)
			all[f.key()] = f
		}
	}
	environment.WalkMethods(func(_ string, view *bloblang.MethodView) { add("method", view.TemplateData()) })
	environment.WalkFunctions(func(_ string, view *bloblang.FunctionView) {
		d := view.TemplateData()
		add("function", bloblang.TemplateMethodData{Status: d.Status, Name: d.Name, Description: d.Description, Params: d.Params, Examples: d.Examples})
	})
	return all
}

func convert(kind string, data bloblang.TemplateMethodData) *Function {
	for _, category := range data.Categories {
		if !strings.Contains(data.Description, category.Description) {
			data.Description += " " + category.Description
		}
		data.Examples = append(data.Examples, category.Examples...)
	}
	f := &Function{
		Name: data.Name, Kind: kind, Description: plain(data.Description), Variadic: data.Params.Variadic, Deprecated: data.Status == "deprecated",
		Parameters: []Parameter{}, Examples: []Example{},
	}
	for _, p := range data.Params.Definitions {
		f.Parameters = append(f.Parameters, Parameter{
			Name: p.Name, Type: strings.Replace(p.ValueType, "unknown", "any", 1), Required: !p.IsOptional && p.DefaultMarshalled == "",
			Default: p.DefaultMarshalled, Description: plain(p.Description),
		})
	}
	for _, e := range data.Examples {
		example := Example{Mapping: strings.TrimSpace(e.Mapping)}
		if len(e.Results) > 0 && !e.SkipTesting && !strings.HasPrefix(e.Results[0][1], "Error(") {
			example.Input, example.Output = e.Results[0][0], e.Results[0][1]
		}
		if !slices.Contains(f.Examples, example) {
			f.Examples = append(f.Examples, example)
		}
	}
	return f
}

// plain returns all paragraphs of a description on one line.
func plain(text string) string { return catalog.Plain(strings.Join(strings.Fields(text), " ")) }

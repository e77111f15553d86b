package benthos

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/config/catalog"
	"github.com/understudy-ha/understudy/plugins/component"
)

// field is a component's configuration, or one of its options, in the result of ConfigView.FormatJSON.
type field struct {
	Name             string          `json:"name"`
	Type             string          `json:"type"`
	Kind             string          `json:"kind"`
	Description      string          `json:"description"`
	Optional         bool            `json:"is_optional"`
	Secret           bool            `json:"is_secret"`
	Interpolated     bool            `json:"interpolated"`
	Default          json.RawMessage `json:"default"`
	Options          []string        `json:"options"`
	AnnotatedOptions [][2]string     `json:"annotated_options"`
	Children         []field         `json:"children"`
}

// Describe returns the types of a kind that can be used in an adapter file. The Kind of the entries is not set.
func (r *Runtime) Describe(kind Kind) (entries []catalog.Entry, err error) {
	originals := map[string]*service.ConfigView{}
	walkEnvironment(service.GlobalEnvironment(), kind, func(name string, view *service.ConfigView) { originals[name] = view })
	r.walk(kind, func(name string, view *service.ConfigView) {
		entry, failure := describe(name, view)
		if replaced := originals[name]; replaced != nil && failure == nil {
			var original catalog.Entry
			original, failure = describe(name, replaced)
			entry.Summary = cmp.Or(entry.Summary, original.Summary)
			inheritDocs(entry.Options, original.Options)
		}
		entries, err = append(entries, entry), errors.Join(err, failure)
	})
	return entries, err
}

func describe(name string, view *service.ConfigView) (catalog.Entry, error) {
	var described struct {
		Config field `json:"config"`
	}
	text, err := view.FormatJSON()
	if err == nil {
		err = json.Unmarshal(text, &described)
	}
	if err != nil {
		return catalog.Entry{}, fmt.Errorf("describe %s: %w", name, err)
	}
	value := described.Config.option()
	return catalog.Entry{
		Spec:    component.Spec{Name: name, Summary: catalog.Plain(view.Summary()), Options: value.Options},
		Benthos: true, Deprecated: view.IsDeprecated(), Value: value.Type,
	}, nil
}

// inheritDocs gives each option without a description that of the same option of the type that it replaces.
func inheritDocs(options, originals []component.Option) {
	for i := range options {
		for _, original := range originals {
			if original.Name == options[i].Name {
				options[i].Doc = cmp.Or(options[i].Doc, original.Doc)
				inheritDocs(options[i].Options, original.Options)
			}
		}
	}
}

func (f field) option() component.Option {
	option := component.Option{
		Name: f.Name, Type: f.optionType(), Doc: catalog.FirstParagraph(f.Description), Secret: f.Secret, Choices: f.Options,
		Required: f.Default == nil && !f.Optional && len(f.Children) == 0,
	}
	for _, annotated := range f.AnnotatedOptions {
		option.Choices = append(option.Choices, annotated[0])
	}
	if json.Unmarshal(f.Default, &option.Default) != nil && !slices.Contains([]string{"[]", "{}"}, string(f.Default)) {
		option.Default = string(f.Default) // it is no string
	}
	for _, child := range f.Children {
		option.Options = append(option.Options, child.option())
	}
	return option
}

// optionTypes has the types by Benthos's kind and type.
var optionTypes = map[[2]string]component.Type{
	{"scalar", "string"}: component.TypeString, {"array", "string"}: component.TypeStrings, {"map", "string"}: component.TypeMap,
	{"scalar", "bool"}: component.TypeBool, {"scalar", "int"}: component.TypeInt, {"scalar", "float"}: catalog.TypeNumber,
	{"scalar", "object"}: component.TypeObject, {"array", "object"}: component.TypeObjects,
	{"scalar", "input"}: catalog.TypeInput, {"array", "input"}: catalog.TypeInput + "s",
	{"scalar", "processor"}: catalog.TypeProcessor, {"array", "processor"}: catalog.TypeProcessor + "s",
	{"scalar", "output"}: catalog.TypeOutput, {"array", "output"}: catalog.TypeOutput + "s",
}

func (f field) optionType() component.Type {
	found := optionTypes[[2]string{cmp.Or(f.Kind, "scalar"), f.Type}]
	switch {
	case found == "", f.Type == "object" && len(f.Children) == 0:
		return catalog.TypeAny
	case found == component.TypeString && f.Interpolated:
		return component.TypeTemplate
	}
	return found
}

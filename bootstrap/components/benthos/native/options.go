package native

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/plugins/component"
)

// ConfigSpec describes the options to the parser and the linter of Benthos.
func ConfigSpec(spec component.Spec) (*service.ConfigSpec, error) {
	described, err := fields(spec.Options)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", spec.Kind, spec.Name, err)
	}
	return service.NewConfigSpec().Fields(described...), nil
}

var plainFields = map[component.Type]func(name string) *service.ConfigField{
	component.TypeString: service.NewStringField, component.TypeDuration: service.NewStringField, component.TypeFile: service.NewStringField,
	component.TypeBool: service.NewBoolField, component.TypeInt: service.NewIntField, component.TypeInts: service.NewIntListField,
	component.TypeStrings: service.NewStringListField, component.TypeMap: service.NewStringMapField, component.TypeAny: service.NewAnyField,
	component.TypeTemplate: service.NewInterpolatedStringField, component.TypeTemplates: service.NewInterpolatedStringMapField,
}

func fields(options []component.Option) (all []*service.ConfigField, err error) {
	for _, option := range options {
		children, err := fields(option.Options)
		var field *service.ConfigField
		switch {
		case err != nil:
			return nil, err
		case option.Name == ProcessorsOption:
			field = service.NewProcessorListField(option.Name)
		case len(option.Choices) > 0:
			field = service.NewStringEnumField(option.Name, option.Choices...)
		case option.Type == component.TypeString && strings.HasSuffix(option.Name, "_mapping"): // Benthos's convention; it lints the mapping
			field = service.NewBloblangField(option.Name)
		case option.Type == component.TypeObject:
			field = service.NewObjectField(option.Name, children...)
		case option.Type == component.TypeObjects:
			field = service.NewObjectListField(option.Name, children...)
		case plainFields[option.Type] != nil:
			field = plainFields[option.Type](option.Name)
		default:
			return nil, fmt.Errorf("option %s: the type %s is not supported in Benthos", option.Name, option.Type)
		}
		if value := collectionDefault(option); value != nil {
			field = field.Default(value)
		} else if !option.Required {
			field = field.Optional() // component.Parse sets the default
		}
		if option.Secret {
			field = field.Secret()
		}
		all = append(all, field)
	}
	return all, nil
}

// collectionDefault returns the default of a list or a mapping, or nil. Benthos may make an empty one of an option that is not set.
func collectionDefault(option component.Option) any {
	switch {
	case option.Default == "":
	case option.Type == component.TypeStrings:
		return []any{option.Default}
	case option.Type == component.TypeInts:
		number, _ := strconv.Atoi(option.Default) // Spec.Validate has checked it
		return []any{number}
	case option.Type == component.TypeTemplates:
		name, template, _ := strings.Cut(option.Default, ": ")
		return map[string]any{name: template}
	}
	return nil
}

// Options returns the options of a Spec among those that Benthos has parsed.
func Options(spec component.Spec, parsed *service.ParsedConfig) (component.Node, error) {
	value, err := parsed.FieldAny()
	if err != nil {
		return component.Node{}, err
	}
	node := nodeOf(value)
	node.Items = slices.DeleteFunc(node.Items, func(item component.Node) bool {
		return !slices.ContainsFunc(spec.Options, func(option component.Option) bool { return option.Name == item.Key })
	})
	return node, nil
}

func nodeOf(value any) (node component.Node) {
	switch value := value.(type) {
	case nil:
	case string:
		node.Shape, node.Text = component.ShapeScalar, value
	case map[string]any:
		node.Shape = component.ShapeMapping
		for _, key := range slices.Sorted(maps.Keys(value)) {
			item := nodeOf(value[key])
			item.Key = key
			node.Items = append(node.Items, item)
		}
	case []any:
		node.Shape = component.ShapeList
		for _, item := range value {
			node.Items = append(node.Items, nodeOf(item))
		}
	case *yaml.Node:
		return component.FromYAML(value)
	default:
		node.Shape, node.Text, node.Typed = component.ShapeScalar, fmt.Sprint(value), true
	}
	return node
}

// withoutLines returns the errors in options without their lines, which Benthos has not kept. It returns nil for nil.
func withoutLines(err error) error {
	var errs []error
	for _, wrong := range component.OptionErrors(err, 0) {
		errs = append(errs, errors.New(wrong.Message))
	}
	return errors.Join(errs...)
}

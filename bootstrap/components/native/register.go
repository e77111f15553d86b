package native

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Register adds definitions of this package to an environment, as processors. Relative paths in their options start at dir.
func Register(environment *service.Environment, dir string, definitions ...component.Definition) error {
	var errs []error
	for _, d := range definitions {
		spec, err := ConfigSpec(d.Spec)
		build := func(parsed *service.ParsedConfig, resources *service.Resources) (*Service, error) {
			return Build(d, parsed, component.Env{Dir: dir, Logger: slog.New(logHandler{resources.Logger()})})
		}
		switch {
		case err != nil:
		case d.Spec.Merges:
			err = environment.RegisterBatchProcessor(d.Spec.Name, spec, func(p *service.ParsedConfig, r *service.Resources) (service.BatchProcessor, error) {
				built, err := build(p, r)
				return processor{built}, err
			})
		default:
			err = environment.RegisterProcessor(d.Spec.Name, spec, func(p *service.ParsedConfig, r *service.Resources) (service.Processor, error) {
				built, err := build(p, r)
				return processor{built}, err
			})
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// ConfigSpec describes the options to the parser and the linter of Benthos.
func ConfigSpec(spec component.Spec) (*service.ConfigSpec, error) {
	described := service.NewConfigSpec()
	for _, option := range spec.Options {
		var field *service.ConfigField
		switch {
		case len(option.Choices) > 0:
			field = service.NewStringEnumField(option.Name, option.Choices...)
		case option.Type == component.TypeString, option.Type == component.TypeDuration:
			field = service.NewStringField(option.Name)
		case option.Type == component.TypeBool:
			field = service.NewBoolField(option.Name)
		case option.Type == component.TypeStrings:
			field = service.NewStringListField(option.Name)
		case option.Type == component.TypeMap:
			field = service.NewStringMapField(option.Name)
		default:
			return nil, fmt.Errorf("service %s: option %s: the type %s is not supported in a processor", spec.Name, option.Name, option.Type)
		}
		if !option.Required {
			field = field.Optional() // component.Parse sets the default
		}
		described.Field(field)
	}
	return described, nil
}

// Build makes an instance from options that Benthos has parsed by ConfigSpec.
func Build(definition component.Definition, parsed *service.ParsedConfig, env component.Env) (*Service, error) {
	options, err := parsed.FieldAny()
	if err != nil {
		return nil, err
	}
	built, err := definition.Build(nodeOf(options), env)
	if err != nil {
		var errs []error
		for _, wrong := range component.OptionErrors(err, 0) { // without lines, which the caller has
			errs = append(errs, errors.New(wrong.Message))
		}
		return nil, errors.Join(errs...)
	}
	instance, is := built.(*Service)
	if !is {
		return nil, fmt.Errorf("service %s was not defined with package native", definition.Spec.Name)
	}
	return instance, nil
}

func nodeOf(value any) (node component.Node) {
	switch value := value.(type) {
	case nil:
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
	default:
		node.Shape, node.Text = component.ShapeScalar, fmt.Sprint(value)
	}
	return node
}

// processor is a Service as Benthos calls it.
type processor struct{ *Service }

// Process implements service.Processor.
func (p processor) Process(ctx context.Context, m *service.Message) (service.MessageBatch, error) {
	return p.Each(ctx, m)
}

// ProcessBatch implements service.BatchProcessor.
func (p processor) ProcessBatch(ctx context.Context, parts service.MessageBatch) ([]service.MessageBatch, error) {
	if len(parts) == 0 {
		return nil, nil
	}
	merged, err := p.Merge(ctx, parts)
	if err != nil {
		return nil, err
	}
	return []service.MessageBatch{{merged}}, nil
}

package native

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Register adds definitions of this package to an environment, as processors. Each instance gets env, with the logger of its processor.
func Register(environment *service.Environment, env component.Env, definitions ...component.Definition) error {
	var errs []error
	for _, d := range definitions {
		spec, err := ConfigSpec(d.Spec)
		build := func(parsed *service.ParsedConfig, resources *service.Resources) (*Service, error) {
			own := env
			own.Logger = slog.New(LogHandler(resources.Logger()))
			return Build(d, parsed, own)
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

// Build makes an instance from options that Benthos has parsed by ConfigSpec.
func Build(definition component.Definition, parsed *service.ParsedConfig, env component.Env) (*Service, error) {
	options, err := Options(definition.Spec, parsed)
	if err != nil {
		return nil, err
	}
	built, err := definition.Build(options, env)
	if err != nil {
		return nil, WithoutLines(err)
	}
	instance, is := built.(*Service)
	if !is {
		return nil, fmt.Errorf("service %s was not defined with package native", definition.Spec.Name)
	}
	if instance.container != nil {
		instance.Each, err = instance.container.build(parsed)
	}
	return instance, err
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

package native

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/plugins/component"
)

// ProcessorsOption is the option of a container that has its processors.
const ProcessorsOption = "processors"

// DefineContainer returns the definition of a service that runs other processors. Its Spec has ProcessorsOption, of component.TypeAny. It
// declares no capability, because the processors may have any effect.
//
// In a workflow, Benthos builds them with the resources of the adapter file. Anywhere else Open builds them, without resources.
func DefineContainer(spec component.Spec, create func(*service.ParsedConfig, []*service.OwnedProcessor) (Each, error)) component.Definition {
	return component.DefineService(spec, func(config *component.Config, _ component.Env) (*Service, error) {
		return &Service{container: &container{spec: spec, options: config.Node(), create: create}}, nil
	})
}

// IsContainer reports whether a Spec is that of a container.
func IsContainer(spec component.Spec) bool {
	return slices.ContainsFunc(spec.Options, func(option component.Option) bool { return option.Name == ProcessorsOption })
}

type container struct {
	spec       component.Spec
	options    component.Node
	create     func(*service.ParsedConfig, []*service.OwnedProcessor) (Each, error)
	processors []*service.OwnedProcessor
}

// open builds the container outside of a workflow.
func (c *container) open() (Each, error) {
	spec, err := ConfigSpec(c.spec)
	if err != nil {
		return nil, err
	}
	text, err := yaml.Marshal(c.options.Value())
	if err != nil {
		return nil, err
	}
	parsed, err := spec.ParseYAML(string(text), nil)
	if err != nil {
		return nil, fmt.Errorf("service %s: %w", c.spec.Name, err)
	}
	return c.build(parsed)
}

func (c *container) build(parsed *service.ParsedConfig) (each Each, err error) {
	if c.processors, err = parsed.FieldProcessorList(ProcessorsOption); err != nil {
		return nil, err
	}
	return c.create(parsed, c.processors)
}

func (c *container) close(ctx context.Context) error {
	var errs []error
	for _, processor := range c.processors {
		errs = append(errs, processor.Close(ctx))
	}
	c.processors = nil
	return errors.Join(errs...)
}

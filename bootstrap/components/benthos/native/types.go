// Package native is the adapter of registered components into Benthos. A Type is known to Benthos by its name, so it can stand inside any
// input, output or resource; Benthos parses and lints its options by a description that is generated from the Spec. All other services run
// behind placeholders, see nested.go.
package native

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/need"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Type is a registered component that Benthos knows too. Only Definition is required.
type Type struct {
	// Definition has the name that the type has in Benthos.
	component.Definition
	// Alias is the definition in the registry, if that has another name.
	Alias *component.Definition
	Traits
	// Fields are further options, which Benthos implements.
	Fields []*service.ConfigField

	// Direct is set for a consumer or a producer that runs without a stream of Benthos if nothing stands beside it, and it has none of
	// Fields.
	Direct bool
	// InTurn gives a Direct producer a limited number of parts in each call, so that a large message is never converted as a whole.
	InTurn bool
	// NodeLog makes the component log directly, and not through the logger of Benthos, which adds its place and suppresses repeats.
	NodeLog bool

	// Needs, if set, returns what a component with these options needs on the machine. It builds no instance, which might run a program.
	// Types of one name have the same needs.
	Needs func(*component.Config, component.Env) []need.Need

	// Prepare, if set, applies Fields to a new instance.
	Prepare func(*bridge.Instance, *service.ParsedConfig, *service.Resources) error
	// Input, Processor and Output, if set, replace the adapter of this package.
	Input     func(*bridge.Instance, *service.ParsedConfig) (service.BatchInput, error)
	Processor func(*bridge.Instance) service.BatchProcessor
	Output    func(*bridge.Instance, *service.ParsedConfig) (service.BatchOutput, service.BatchPolicy, int, error)
}

// Traits are what a stream of Benthos needs to know about a component, in addition to its capabilities.
type Traits struct {
	// Pushed: the source sends without an acknowledgement, so the consumer is read until the source is idle before it is stopped.
	Pushed bool
	// Reruns: the consumer makes its messages, and starts from the beginning whenever it is opened.
	Reruns bool
	// Verdicts: the content failures of the service are the opinion of a program, and retry: {steps: all} retries them.
	Verdicts bool
	// IdleUntilWrite: the producer does nothing before its first write, so it can be built as a check.
	IdleUntilWrite bool
	// StopsOnCancel: the producer ends a write when it is cancelled, and reports which parts the receiver has.
	StopsOnCancel bool
}

// Registered returns the definition for the registry.
func (t Type) Registered() component.Definition { return *cmp.Or(t.Alias, &t.Definition) }

// Types is a table of types.
type Types []Type

// TypesOf returns the types for definitions that need no further settings.
func TypesOf(definitions ...component.Definition) (types Types) {
	for _, definition := range definitions {
		types = append(types, Type{Definition: definition})
	}
	return types
}

// Find returns the type with this name in Benthos.
func (all Types) Find(kind component.Kind, name string) (Type, bool) {
	i := slices.IndexFunc(all, func(t Type) bool { return t.Spec.Kind == kind && t.Spec.Name == name })
	if i < 0 {
		return Type{}, false
	}
	return all[i], true
}

// Definitions returns the definitions for the registry.
func (all Types) Definitions() (definitions []component.Definition) {
	for _, t := range all {
		definitions = append(definitions, t.Registered())
	}
	return definitions
}

// Register adds the types to an environment. env has no Path, because Benthos names the place of a component itself.
func (all Types) Register(environment *service.Environment, env component.Env) error {
	var errs []error
	for _, t := range all {
		errs = append(errs, t.register(environment, env))
	}
	return errors.Join(errs...)
}

func (t Type) register(environment *service.Environment, env component.Env) error {
	described, err := t.ConfigSpec()
	if err != nil {
		return err
	}
	switch name := t.Spec.Name; {
	case t.Spec.Kind == component.KindConsumer:
		return environment.RegisterBatchInput(name, described, func(p *service.ParsedConfig, r *service.Resources) (service.BatchInput, error) {
			instance, err := t.inStream(p, r, env)
			switch {
			case err != nil:
				return nil, err
			case t.Input != nil:
				return t.Input(instance, p)
			}
			return NewInput(instance.Consumer(nil)), nil
		})
	case t.Spec.Kind == component.KindProducer:
		return environment.RegisterBatchOutput(name, described,
			func(p *service.ParsedConfig, r *service.Resources) (service.BatchOutput, service.BatchPolicy, int, error) {
				instance, err := t.inStream(p, r, env)
				switch {
				case err != nil:
					return nil, service.BatchPolicy{}, 0, err
				case t.Output != nil:
					return t.Output(instance, p)
				}
				return &output{instance.Producer(), instance, message.NewWriter()}, service.BatchPolicy{}, 1, nil
			})
	case t.Processor != nil || t.Spec.Merges:
		return environment.RegisterBatchProcessor(name, described, func(p *service.ParsedConfig, r *service.Resources) (service.BatchProcessor, error) {
			instance, err := t.inStream(p, r, env)
			if err != nil {
				return nil, err
			}
			if own, is := instance.Component.(*Service); is {
				return parsedProcessor{own}, nil
			}
			return t.Processor(instance), nil
		})
	default:
		return environment.RegisterProcessor(name, described, func(p *service.ParsedConfig, r *service.Resources) (service.Processor, error) {
			instance, err := t.inStream(p, r, env)
			if err != nil {
				return nil, err
			}
			if own, is := instance.Component.(*Service); is {
				return parsedProcessor{own}, nil
			}
			return processor{instance.Service(), t.Verdicts}, nil
		})
	}
}

// ConfigSpec describes all options to Benthos.
func (t Type) ConfigSpec() (*service.ConfigSpec, error) {
	described, err := ConfigSpec(t.Spec)
	if err != nil {
		return nil, err
	}
	return described.Stable().Summary(t.Spec.Summary).Fields(t.Fields...), nil
}

// inStream builds an instance for a stream of Benthos.
func (t Type) inStream(parsed *service.ParsedConfig, resources *service.Resources, env component.Env) (*bridge.Instance, error) {
	if !t.NodeLog {
		env.Logger = slog.New(newLogHandler(resources.Logger()))
	}
	instance, err := t.Build(parsed, env)
	if err != nil {
		return nil, err
	}
	env.Path = cmp.Or(PlaceOf(resources).Path, "a resource")
	instance.Problems = problem.For(env)
	if reporter, is := instance.Component.(interface{ ReportTo(problem.Reporter) }); is {
		reporter.ReportTo(instance.Problems)
	}
	if t.Prepare != nil {
		err = t.Prepare(instance, parsed, resources)
	}
	return instance, err
}

// RunsDirectly reports whether a component with this configuration needs no stream; see Direct.
func (t Type) RunsDirectly(node *yaml.Node) bool {
	if !t.Direct || node.Kind != yaml.MappingNode || len(node.Content) != 2 || node.Content[0].Value != t.Spec.Name {
		return false
	}
	for key, value := range document.Pairs(node.Content[1]) {
		own := slices.ContainsFunc(t.Spec.Options, func(option component.Option) bool { return option.Name == key.Value })
		if !own && (value.Value != "" || len(value.Content) > 0) {
			return false
		}
	}
	return true
}

// Parse builds an instance from YAML. Benthos reads it first, because released files may use any spelling that it accepts.
func (t Type) Parse(options *yaml.Node, env component.Env) (*bridge.Instance, error) {
	if t.InTurn {
		env.Path = "" // its port names it in errors, in the same way as a stream
	}
	text, textErr := yaml.Marshal(options)
	described, err := t.ConfigSpec()
	if err = errors.Join(textErr, err); err != nil {
		return nil, err
	}
	parsed, err := described.ParseYAML(string(text), nil)
	if err != nil {
		return nil, err
	}
	return t.Build(parsed, env)
}

// Build makes an instance from options that Benthos has parsed by ConfigSpec.
func (t Type) Build(parsed *service.ParsedConfig, env component.Env) (*bridge.Instance, error) {
	options, err := Options(t.Spec, parsed)
	if err != nil {
		return nil, err
	}
	for i := range options.Items {
		respell(&options.Items[i], t.Spec.Options)
	}
	instance, err := bridge.Build(t.Definition, component.Parse(t.Spec.Options, options, env.Dir), env)
	if err != nil {
		return nil, withoutLines(err)
	}
	if own, is := instance.Component.(*Service); is && own.container != nil {
		own.Each, err = own.container.build(parsed)
	}
	return instance, err
}

// Producer returns the port of a Direct producer from Parse. path is its place in the adapter.
func (t Type) Producer(instance *bridge.Instance, path string) ports.Producer {
	if t.InTurn {
		return newInTurn(instance, path)
	}
	return instance.Producer()
}

// respell rewrites a value that Benthos accepts and the API does not: a choice in another case, an empty choice or a negative duration.
func respell(value *component.Node, options []component.Option) {
	for _, option := range options {
		if option.Name != value.Key {
			continue
		}
		if option.Type == component.TypeDuration && strings.HasPrefix(value.Text, "-") {
			value.Text = "0s"
		}
		for _, choice := range option.Choices {
			if strings.EqualFold(choice, cmp.Or(value.Text, option.Default)) {
				value.Text = choice
			}
		}
	}
}

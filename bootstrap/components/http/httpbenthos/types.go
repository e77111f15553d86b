// Package httpbenthos registers the HTTP components with Benthos, in the place of its own: the inputs http_server and http_client, the
// processor http and the output http_client. There they can stand inside a broker, a switch or a resource, and use rate limits and batching.
package httpbenthos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpclient"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpserver"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
	"github.com/understudy-ha/understudy/bootstrap/components/native"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Type is a component under its name in Benthos.
type Type struct {
	component.Definition
	// described has the options of the component, and those that Benthos implements.
	described *service.ConfigSpec
}

func newType(name string, definition component.Definition, more ...*service.ConfigField) Type {
	definition.Spec.Name = name
	described, err := native.ConfigSpec(definition.Spec)
	if err != nil {
		panic(err) // only a description could be wrong
	}
	limit := service.NewStringField("rate_limit").Description("The name of a rate limit resource.").Default("")
	return Type{definition, described.Stable().Summary(definition.Spec.Summary).Field(limit).Fields(more...)}
}

// Types describes the HTTP components under their names in Benthos.
type Types struct{ Server, Service, Client Type }

// NewTypes returns the types.
func NewTypes() Types {
	return Types{
		Server:  newType("http_server", httpserver.Definition(false)),
		Service: newType("http", httpclient.ServiceDefinition()),
		Client:  newType("http_client", httpclient.ProducerDefinition(), service.NewBatchPolicyField("batching")),
	}
}

// Specs returns the descriptions of the types.
func (t Types) Specs() []component.Spec {
	return []component.Spec{t.Server.Spec, t.Service.Spec, t.Client.Spec}
}

// Described returns the Specs, and the options of the input http_client, which is no component of the API.
func (t Types) Described() []component.Spec {
	polling := httpclient.PollerDefinition().Spec
	polling.Kind = component.KindConsumer
	return append(t.Specs(), polling)
}

// Parse builds an instance from YAML. Benthos reads it first, because released files may use any spelling that it accepts.
func (t Type) Parse(options string, env component.Env) (*bridge.Instance, error) {
	parsed, err := t.described.ParseYAML(options, nil)
	if err != nil {
		return nil, err
	}
	return t.build(parsed, env)
}

func (t Type) build(parsed *service.ParsedConfig, env component.Env) (*bridge.Instance, error) {
	options, err := native.Options(t.Spec, parsed)
	if err != nil {
		return nil, err
	}
	for i := range options.Items {
		respell(&options.Items[i], t.Spec.Options)
	}
	instance, err := bridge.Build(t.Definition, component.Parse(t.Spec.Options, options, env.Dir), env)
	return instance, native.WithoutLines(err)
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

// limited is build for an instance that uses the rate limit in its options.
func (t Type) limited(parsed *service.ParsedConfig, resources *service.Resources, env component.Env) (*bridge.Instance, error) {
	instance, err := t.build(parsed, env)
	if err != nil {
		return nil, err
	}
	name, err := parsed.FieldString("rate_limit")
	if err != nil || name == "" {
		return instance, err
	}
	limitable, is := instance.Component.(interface {
		LimitRate(access func(context.Context) (time.Duration, error))
	})
	if !is || !resources.HasRateLimit(name) {
		return nil, fmt.Errorf("rate limit resource %q was not found", name)
	}
	limitable.LimitRate(func(ctx context.Context) (pause time.Duration, err error) {
		missing := resources.AccessRateLimit(ctx, name, func(limit service.RateLimit) { pause, err = limit.Access(ctx) })
		if err = errors.Join(missing, err); err != nil {
			return 0, fmt.Errorf("rate limit %s: %w", name, err)
		}
		return pause, nil
	})
	return instance, nil
}

// Register adds the types to an environment. env has no Path, because Benthos names the place of a component itself.
func (t Types) Register(environment *service.Environment, env component.Env, memory *budget.Budget) error {
	polling := pollerType()
	return errors.Join(
		environment.RegisterBatchInput(t.Server.Spec.Name, t.Server.described, func(p *service.ParsedConfig, r *service.Resources) (service.BatchInput, error) {
			instance, err := t.Server.limited(p, r, env)
			if err != nil {
				return nil, err
			}
			return newInput(instance, memory)
		}),
		environment.RegisterBatchInput(polling.Spec.Name, polling.described, func(p *service.ParsedConfig, r *service.Resources) (service.BatchInput, error) {
			instance, err := polling.limited(p, r, env)
			if err != nil {
				return nil, err
			}
			made, err := newPoller(instance, p)
			if err != nil {
				return nil, err
			}
			return service.AutoRetryNacksBatchedToggled(p, made)
		}),
		environment.RegisterBatchProcessor(t.Service.Spec.Name, t.Service.described, func(p *service.ParsedConfig, r *service.Resources) (service.BatchProcessor, error) {
			instance, err := t.Service.limited(p, r, env)
			if err != nil {
				return nil, err
			}
			return processor{instance.Service()}, nil
		}),
		environment.RegisterBatchOutput(t.Client.Spec.Name, t.Client.described,
			func(p *service.ParsedConfig, r *service.Resources) (service.BatchOutput, service.BatchPolicy, int, error) {
				batching, err := p.FieldBatchPolicy("batching")
				if err != nil {
					return nil, batching, 0, err
				}
				instance, err := t.Client.limited(p, r, env)
				if err != nil {
					return nil, batching, 0, err
				}
				made, err := newOutput(instance)
				return made, batching, instance.Config.Int("max_in_flight"), err
			}))
}

// external marks a temporary failure, which the engine could not otherwise distinguish from that of a mapping around the component.
func external(err error) error {
	if err == nil || ports.IsContent(err) {
		return err
	}
	return &message.ExternalError{Err: err}
}

// processor adapts the service to Benthos's processor interface.
type processor struct{ *bridge.Service }

// ProcessBatch implements service.BatchProcessor.
func (p processor) ProcessBatch(ctx context.Context, messages service.MessageBatch) ([]service.MessageBatch, error) {
	indexes := make([]int, len(messages))
	for i, m := range messages {
		indexes[i] = message.IndexOf(m)
	}
	made, err := p.Run(ctx, messages, indexes, len(messages), external)
	if err != nil || len(made) == 0 {
		return nil, external(err)
	}
	return []service.MessageBatch{made}, nil
}

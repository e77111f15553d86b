// Package httpbenthos has the HTTP components as types of Benthos, in the place of its own: the inputs http_server and http_client, the
// processor http and the output http_client. It adds what Benthos implements: rate limits, batching, and the scanners of a long response.
package httpbenthos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpclient"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpserver"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Types returns the types. memory is the budget of the node, or nil.
func Types(memory *budget.Budget) native.Types {
	server := newType("http_server", httpserver.Definition())
	server.Alias, server.Direct = new(httpserver.Definition()), true
	server.Input = func(instance *bridge.Instance, _ *service.ParsedConfig) (service.BatchInput, error) {
		return newInput(instance, memory)
	}

	polling := newType("http_client", httpclient.PollerDefinition(), pollerFields()...)
	polling.Pushed = true
	polling.Input = func(instance *bridge.Instance, parsed *service.ParsedConfig) (service.BatchInput, error) {
		made, err := newPoller(instance, parsed)
		if err != nil {
			return nil, err
		}
		return service.AutoRetryNacksBatchedToggled(parsed, made)
	}

	calling := newType("http", httpclient.ServiceDefinition())
	calling.Processor = func(instance *bridge.Instance) service.BatchProcessor { return processor{instance.Service()} }

	batching := service.NewBatchPolicyField("batching").Description("A [batch](../reference/groups.md#batches), with Benthos's " +
		"`count`, `byte_size`, `period`, `check` and `processors`.")
	client := newType("http_client", httpclient.ProducerDefinition(), batching)
	client.Alias, client.Direct, client.Output = new(httpclient.ProducerDefinition()), true, newOutput
	client.IdleUntilWrite, client.StopsOnCancel = true, true
	return native.Types{server, polling, calling, client}
}

func newType(name string, definition component.Definition, more ...*service.ConfigField) native.Type {
	definition.Spec.Name = name
	limit := service.NewStringField("rate_limit").Description("The name of a rate limit resource.").Default("")
	return native.Type{Definition: definition, Fields: append([]*service.ConfigField{limit}, more...), NodeLog: true, Prepare: limitRate}
}

// limitRate makes an instance use the rate limit in its options.
func limitRate(instance *bridge.Instance, parsed *service.ParsedConfig, resources *service.Resources) error {
	name, err := parsed.FieldString("rate_limit")
	if err != nil || name == "" {
		return err
	}
	limitable, is := instance.Component.(interface {
		LimitRate(access func(context.Context) (time.Duration, error))
	})
	if !is || !resources.HasRateLimit(name) {
		return fmt.Errorf("rate limit resource %q was not found", name)
	}
	limitable.LimitRate(func(ctx context.Context) (pause time.Duration, err error) {
		missing := resources.AccessRateLimit(ctx, name, func(limit service.RateLimit) { pause, err = limit.Access(ctx) })
		if err = errors.Join(missing, err); err != nil {
			return 0, fmt.Errorf("rate limit %s: %w", name, err)
		}
		return pause, nil
	})
	return nil
}

// processor adapts the service to Benthos. It gets whole batches, which it may send concurrently or in one request.
type processor struct{ *bridge.Service }

// ProcessBatch implements service.BatchProcessor.
func (p processor) ProcessBatch(ctx context.Context, messages service.MessageBatch) ([]service.MessageBatch, error) {
	indexes := make([]int, len(messages))
	// The only part of a step may still have its index from an earlier step. Keys before component.FormatKeys contain that.
	if attempt := ports.CallOf(ctx).Attempt; attempt.Scope.IsZero() || len(attempt.Names) > 1 {
		for i, m := range messages {
			indexes[i] = message.IndexOf(m)
		}
	}
	if native.IsOnce(ctx) {
		ctx = httpclient.WithUniqueKeys(ctx)
	}
	made, err := p.Run(ctx, messages, indexes, len(messages), native.External)
	if err != nil || len(made) == 0 {
		return nil, native.External(err)
	}
	return []service.MessageBatch{made}, nil
}

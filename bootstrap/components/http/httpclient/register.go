package httpclient

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// Register puts this client in the place of Benthos's own, in its input and its output http_client and its processor http, wherever a
// file has them: by themselves, or inside of a broker, a switch or a resource.
func Register(environment *service.Environment, files fs.FS, shared *Shared, log *slog.Logger) error {
	return errors.Join(
		environment.RegisterBatchInput("http_client", inputSpec(),
			func(parsed *service.ParsedConfig, resources *service.Resources) (service.BatchInput, error) {
				made, err := newInput(parsed, resources, files, shared, log)
				if err != nil {
					return nil, err
				}
				return service.AutoRetryNacksBatchedToggled(parsed, made)
			}),
		environment.RegisterBatchOutput("http_client", producerSpec(),
			func(parsed *service.ParsedConfig, resources *service.Resources) (service.BatchOutput, service.BatchPolicy, int, error) {
				most, err := parsed.FieldInt("max_in_flight")
				if err != nil {
					return nil, service.BatchPolicy{}, 0, err
				}
				batching, err := parsed.FieldBatchPolicy("batching")
				if err != nil {
					return nil, batching, 0, err
				}
				made, err := newSender(parsed, files, shared, log)
				if err != nil {
					return nil, batching, 0, err
				}
				made.failsOver = made.retries == 0 && made.rateLimit == "" // an output around it decides what is tried next
				return output{made}, batching, most, made.limit(resources)
			}),
		environment.RegisterBatchProcessor("http", serviceSpec(),
			func(parsed *service.ParsedConfig, resources *service.Resources) (service.BatchProcessor, error) {
				made, err := newProcessor(parsed, files, shared, log)
				if err != nil {
					return nil, err
				}
				return made, made.limit(resources)
			}))
}

// output is a sender as Benthos has outputs.
type output struct{ *sender }

// Connect has nothing to do.
func (output) Connect(context.Context) error { return nil }

// WriteBatch delivers messages, and says which parts were refused.
func (o output) WriteBatch(ctx context.Context, messages service.MessageBatch) error {
	ctx, done := message.WhileAwaited(ctx, messages)
	defer done()
	err := o.deliver(ctx, messages)
	if some, is := errors.AsType[*ports.PartErrors](err); is {
		refused := service.NewBatchError(messages, err)
		for i, failure := range some.Failed {
			refused = refused.Failed(i, failure)
		}
		return refused
	}
	return err
}

// Close ends the connections.
func (o output) Close(context.Context) error {
	o.close()
	return nil
}

// limit lets requests wait for the rate limit that the file names.
func (c *Client) limit(resources *service.Resources) error {
	if c.rateLimit == "" {
		return nil
	}
	if !resources.HasRateLimit(c.rateLimit) {
		return fmt.Errorf("rate limit resource %q was not found", c.rateLimit)
	}
	c.access = func(ctx context.Context) error {
		for {
			var pause time.Duration
			var err error
			if missing := resources.AccessRateLimit(ctx, c.rateLimit, func(limit service.RateLimit) { pause, err = limit.Access(ctx) }); missing != nil {
				err = missing
			}
			if err != nil {
				return fmt.Errorf("rate limit %s: %w", c.rateLimit, err)
			}
			if pause <= 0 {
				return nil
			}
			if err := wait(ctx, nil, pause); err != nil {
				return err
			}
		}
	}
	return nil
}

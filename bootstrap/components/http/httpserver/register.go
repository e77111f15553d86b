package httpserver

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/budget"
)

// Register puts this server in the place of Benthos's own, in its input http_server, wherever a file has it: by itself, or inside of
// a broker or a resource.
func Register(environment *service.Environment, shared Router, memory *budget.Budget, log *slog.Logger) error {
	return environment.RegisterBatchInput("http_server", spec(),
		func(parsed *service.ParsedConfig, resources *service.Resources) (service.BatchInput, error) {
			config, err := readEndpoint(parsed)
			if err != nil {
				return nil, err
			}
			made := &input{endpoint: newEndpoint(config, memory, log), shared: shared}
			if err := made.endpoint.limit(resources); err != nil || config.address != "" {
				return made, err
			}
			return made, made.Connect(context.Background()) // so that its path is served when it is there
		})
}

// limit lets the endpoint ask the rate limit that the file names.
func (e *Endpoint) limit(resources *service.Resources) error {
	if e.rateLimit == "" {
		return nil
	}
	if !resources.HasRateLimit(e.rateLimit) {
		return fmt.Errorf("rate limit resource %q was not found", e.rateLimit)
	}
	e.access = func(ctx context.Context) (pause time.Duration, err error) {
		missing := resources.AccessRateLimit(ctx, e.rateLimit, func(limit service.RateLimit) { pause, err = limit.Access(ctx) })
		if missing != nil {
			return 0, missing
		}
		return pause, err
	}
	return nil
}

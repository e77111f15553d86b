package adapter

import "context"

type retriesServicesKey struct{}

// RetriesServices reports whether the service that got ctx is in a workflow with retry: {steps: all}. A service that cannot tell what a
// failure is about should then treat it as temporary: the file asks for retries, and bounds them.
func RetriesServices(ctx context.Context) bool { return ctx.Value(retriesServicesKey{}) != nil }

// serviceContext returns the context for a call of a service.
func (w *workflow) serviceContext(ctx context.Context) context.Context {
	if !w.cfg.Retry.Services {
		return ctx
	}
	return context.WithValue(ctx, retriesServicesKey{}, true)
}

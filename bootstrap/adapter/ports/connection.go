package ports

import (
	"context"
	"errors"
)

// Connector is a Consumer or a Producer that connects automatically, and blocks its callers until it is connected. It is found by
// assertion: other components fail while they have no connection.
type Connector interface {
	// Unconnected returns why there is no connection; nil if there is one, or before the first attempt. It may be called at any time.
	Unconnected() error
}

// MissingConnection returns Unconnected of a component that is a Connector, and nil for any other. Wrappers of components use it.
func MissingConnection(component any) error {
	if c, ok := component.(Connector); ok {
		return c.Unconnected()
	}
	return nil
}

// ErrNotSent is returned by Producer.Produce if Stopping ended while it waited for its receiver, and it is safe to produce the message
// again: nothing was sent, or the receiver removes duplicates.
var ErrNotSent = errors.New("nothing was sent before the workflow stopped")

// stoppingKey is the key of Stopping in the context of a produce.
type stoppingKey struct{}

// Stopping returns a context for a Producer that waits for a connection. It ends when the workflow begins to stop, so that the next master
// can take the message over immediately. ctx ends later, because a stop waits for writes that were already sent. The returned context never
// ends if no other node would get the message.
func Stopping(ctx context.Context) context.Context {
	if stopping, ok := ctx.Value(stoppingKey{}).(context.Context); ok {
		return stopping
	}
	return context.Background()
}

// WithStopping returns a context for which Stopping returns stopping.
func WithStopping(ctx, stopping context.Context) context.Context {
	return context.WithValue(ctx, stoppingKey{}, stopping)
}

package message

import (
	"context"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// waitingKey is the key of the context of the produce that waits for a part.
type waitingKey struct{}

// Awaited returns the messages with the context of the produce that waits for them. An output of ours that runs inside of Benthos finds it
// there.
func Awaited(ctx context.Context, messages service.MessageBatch) service.MessageBatch {
	out := make(service.MessageBatch, len(messages))
	for i, m := range messages {
		out[i] = withValue(m, waitingKey{}, ctx) //nolint:contextcheck // parts have contexts of their own
	}
	return out
}

// WhileAwaited returns a context that also ends when the produce stops waiting for the messages. If the produce has stopped already, an
// output in between is repeating the write by itself, and ctx is returned unchanged.
func WhileAwaited(ctx context.Context, messages service.MessageBatch) (context.Context, context.CancelFunc) {
	waiting, known := messages[0].Context().Value(waitingKey{}).(context.Context)
	if !known || waiting.Err() != nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(waiting, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

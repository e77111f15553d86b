package ports

import "context"

// History reports which message ids earlier masters have used. A consumer that generates ids needs it: a message that an earlier master
// began must keep its id, or it would be processed twice. The methods may be called from the first Receive on.
type History interface {
	// Undelivered reports whether a message was in flight when this term began, and has not been delivered since.
	Undelivered(messageID string) bool
	// Finished reports whether the mirror remembers a message as done. It costs a call to the mirror.
	Finished(ctx context.Context, messageID string) (bool, error)
}

type historyKey struct{}

// WithHistory returns a context with a History, for Consumer.Open. Unlike an optional interface, a context value passes through every
// wrapper of a consumer.
func WithHistory(ctx context.Context, history History) context.Context {
	return context.WithValue(ctx, historyKey{}, history)
}

// HistoryIn returns the history of a context. Without one, no id is known.
func HistoryIn(ctx context.Context) History {
	if history, ok := ctx.Value(historyKey{}).(History); ok {
		return history
	}
	return noHistory{}
}

type noHistory struct{}

func (noHistory) Undelivered(string) bool                        { return false }
func (noHistory) Finished(context.Context, string) (bool, error) { return false, nil }

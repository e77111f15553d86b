package ports

import "context"

// Response is a complete answer to the sender of a message.
type Response struct {
	Status  int
	Headers map[string]string
	Content []byte
}

// Request is the Batch of a delivery whose sender may wait for a Response. It is found by assertion.
type Request interface {
	// Responder returns the function that sets the response which the acknowledgement of the delivery sends; nil if nobody waits for one.
	Responder() func(Response)
}

type responseKey struct{}

// WithResponses returns a context in which Respond calls take.
func WithResponses(ctx context.Context, take func(Response)) context.Context {
	return context.WithValue(ctx, responseKey{}, take)
}

// Respond gives the engine a response to the message of a Process or Produce call. The engine decides whether and when it is sent.
func Respond(ctx context.Context, response Response) {
	if take, is := ctx.Value(responseKey{}).(func(Response)); is {
		take(response)
	}
}

package ports

import (
	"context"
	"time"
)

// Attempt is what a service with an effect may tell its receiver about a message, so that the receiver recognizes a repeat.
type Attempt struct {
	// MessageID is the message's, Step the id of the service.
	MessageID, Step string
	// Before is how many parts of the message come before those of this batch, as the service gets them: the same in each attempt.
	Before int
	// Repeated: the service may have worked on this message before.
	Repeated bool
	// Term is the mastership that works, as in MetaTerm.
	Term string
}

type attemptKey struct{}

// AttemptOf returns the attempt that a service's context belongs to, the zero value outside of a workflow.
func AttemptOf(ctx context.Context) Attempt {
	attempt, _ := ctx.Value(attemptKey{}).(Attempt)
	return attempt
}

// In returns ctx with the attempt in it.
func (a Attempt) In(ctx context.Context) context.Context {
	return context.WithValue(ctx, attemptKey{}, a)
}

type retriesServicesKey struct{}

// RetriesServices reports whether the service that got ctx is in a workflow with retry: {steps: all}. A service that cannot tell what a
// failure is about should then treat it as temporary: the file asks for retries, and bounds them.
func RetriesServices(ctx context.Context) bool { return ctx.Value(retriesServicesKey{}) != nil }

// WithRetriesServices returns a context for which RetriesServices is true.
func WithRetriesServices(ctx context.Context) context.Context {
	return context.WithValue(ctx, retriesServicesKey{}, true)
}

type triesAgainKey struct{}

// WithTriesAgain returns a context in which TriesAgain calls report.
func WithTriesAgain(ctx context.Context, report func(failure error, pause time.Duration)) context.Context {
	return context.WithValue(ctx, triesAgainKey{}, report)
}

// TriesAgain is for a producer or a service that repeats a failed attempt by itself. Operators then see the failure and the pause in
// the status of the message. ctx is the context of the produce or of the service.
func TriesAgain(ctx context.Context, failure error, pause time.Duration) {
	if report, is := ctx.Value(triesAgainKey{}).(func(error, time.Duration)); is {
		report(failure, pause)
	}
}

package ports

import (
	"context"
	"time"
)

// Attempt is what a service with side effects can send along with a message, so that its receiver can detect a duplicate.
type Attempt struct {
	// MessageID is the id of the message, and Step the id of the service.
	MessageID, Step string
	// Before is the number of parts of the message that precede this batch in the service's input. It is the same in every attempt.
	Before int
	// Repeated is set if the service may have processed this message before.
	Repeated bool
	// Term is the current term, as in MetaTerm.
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

// RetriesServices reports whether the service that got ctx is in a workflow with retry: {steps: all}. A service that cannot classify a
// failure should then treat it as temporary: the workflow asks for retries, and limits them.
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

// TriesAgain reports that a producer or a service retries a failed attempt internally. Operators then see the failure and the pause in the
// status of the message. ctx is the context of the Produce or Process call.
func TriesAgain(ctx context.Context, failure error, pause time.Duration) {
	if report, is := ctx.Value(triesAgainKey{}).(func(error, time.Duration)); is {
		report(failure, pause)
	}
}

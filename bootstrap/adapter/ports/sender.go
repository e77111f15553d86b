package ports

import (
	"context"
	"errors"
)

// ErrNotTaken is the failure that a source receives for a message that it delivered but no workflow received.
var ErrNotTaken = errors.New("this workflow is closing here: nothing was done with the message; send it again")

// ErrMirrored is wrapped in the failure that a consumer gets for a message that the next master, or this node later, resumes from the
// mirror. A transient consumer need not redeliver it. A waiting sender gets the answer that the outcome is not known yet.
var ErrMirrored = errors.New("the mirror has the message")

type lastKey struct{}

// IsLast reports whether the context of Consumer.Receive belongs to a workflow that is stopping. The consumer then returns the messages
// that it has already read or that its source has already sent, and after those an error.
func IsLast(ctx context.Context) bool { return ctx.Value(lastKey{}) != nil }

// WithLast returns a context for which IsLast is true.
func WithLast(ctx context.Context) context.Context { return context.WithValue(ctx, lastKey{}, true) }

// ErrIDReused is the failure of a delivery whose id belongs to a message with another digest. Nothing was done with the delivery.
var ErrIDReused = errors.New("the id belongs to a message with different content")

// AnyContent is the Delivery.Digest of a message that is identified by its id alone, and whose repeats get the result of the first
// delivery.
const AnyContent = "*"

// Explain returns the failure with a reason that its sender may see.
func Explain(failure error, reason string) error {
	return &explainedError{reason: reason, err: failure}
}

// explainedError is a content error with a reason that its sender may see.
type explainedError struct {
	reason string
	err    error
}

func (e *explainedError) Error() string { return e.err.Error() }
func (e *explainedError) Unwrap() error { return e.err }

// ReasonForSender returns the reason that may be disclosed to an external sender for a failure passed to Delivery.Settle; "" if there is
// none.
func ReasonForSender(failure error) string {
	if explained, is := errors.AsType[*explainedError](failure); is {
		return explained.reason
	}
	return ""
}

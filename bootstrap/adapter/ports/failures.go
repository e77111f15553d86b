package ports

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
)

// PartFailure is the failure of a service for one part of a batch.
type PartFailure struct {
	// Part is the part's index in the batch that the service returned.
	Part int
	// From is the index of the input part that became this part and no other; -1 if there is none.
	From int
	Err  error
}

// PartErrors is what Producer.Produce returns when the receiver has some parts of a batch and refused others. The parts that
// it does not name are delivered and are not produced again.
type PartErrors struct {
	// Failed has the failure of each refused part by the part's index in the batch.
	Failed map[int]error
}

// Error names the refused parts in their order.
func (e *PartErrors) Error() string {
	texts := make([]string, 0, len(e.Failed))
	for _, i := range slices.Sorted(maps.Keys(e.Failed)) {
		texts = append(texts, fmt.Sprintf("part %d: %v", i+1, e.Failed[i]))
	}
	return strings.Join(texts, "; ")
}

// Unwrap gives the failures of the parts, in their order.
func (e *PartErrors) Unwrap() []error {
	failures := make([]error, 0, len(e.Failed))
	for _, i := range slices.Sorted(maps.Keys(e.Failed)) {
		failures = append(failures, e.Failed[i])
	}
	return failures
}

// InTurn produces the parts of a batch one after the other. It continues after a part that fails with a content error. After any other
// failure it stops, because later parts would overtake the failed part.
func InTurn(parts int, produce func(i int) error) error {
	failed := map[int]error{}
	var stuck error
	for i := range parts {
		err := stuck
		if err == nil {
			err = produce(i)
		}
		if err == nil {
			continue
		}
		if failed[i] = err; IsContent(err) {
			continue
		}
		if i == 0 || errors.Is(err, ErrFenced) {
			return err // the whole batch fails
		}
		stuck = err
	}
	switch {
	case len(failed) == 0:
		return nil
	case parts == 1:
		return failed[0]
	}
	return &PartErrors{Failed: failed}
}

// ContentError marks a failure that is caused by the content of a message. The same step would reject the same content again, so the engine
// does not retry it. Components wrap such failures in it: a failed mapping, HTTP status 400, 413, 415 and 422, a violated database
// constraint.
type ContentError struct{ Err error }

// Error is that of Err.
func (e *ContentError) Error() string { return e.Err.Error() }

// Unwrap gives Err.
func (e *ContentError) Unwrap() error { return e.Err }

// IsContent reports whether a failure is caused by the content of the message, which includes exceeding a size limit.
func IsContent(err error) bool {
	_, is := errors.AsType[*ContentError](err)
	_, tooLarge := errors.AsType[*budget.LimitError](err)
	return is || tooLarge
}

// Postponing is the failure of a step whose receiver has specified when to retry. It is found by assertion.
type Postponing interface {
	error
	// RetryAfter returns how long to wait from now. The component has already capped the value.
	RetryAfter() time.Duration
}

// RetryAfter returns the minimum pause before a step that failed with err is retried.
func RetryAfter(err error) time.Duration {
	if postponing, is := errors.AsType[Postponing](err); is {
		return postponing.RetryAfter()
	}
	return 0
}

// Recover turns a panic of a component into the error of the call that it happened in. It must be deferred directly.
func Recover(what string, err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("%s panicked: %v", what, r)
	}
}

// IsPartlyDelivered reports whether, despite a content error, some receivers of a producer have accepted the part.
func IsPartlyDelivered(err error) bool {
	partly, is := errors.AsType[interface {
		error
		PartlyDelivered() bool
	}](err)
	return is && partly.PartlyDelivered()
}

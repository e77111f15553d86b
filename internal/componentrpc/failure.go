package componentrpc

import (
	"context"
	"errors"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

// conditions are the error values that errors.Is still finds on the other side.
var conditions = map[componentv1.Condition]error{
	componentv1.Condition_CONDITION_CANCELED:           context.Canceled,
	componentv1.Condition_CONDITION_DEADLINE_EXCEEDED:  context.DeadlineExceeded,
	componentv1.Condition_CONDITION_END_OF_INPUT:       component.ErrEndOfInput,
	componentv1.Condition_CONDITION_NOT_SENT:           component.ErrNotSent,
	componentv1.Condition_CONDITION_HANDOVER:           component.ErrHandover,
	componentv1.Condition_CONDITION_ID_REUSED:          component.ErrIDReused,
	componentv1.Condition_CONDITION_NOT_LEADING:        component.ErrNotLeading,
	componentv1.Condition_CONDITION_NOT_STARTED:        component.ErrNotStarted,
	componentv1.Condition_CONDITION_CONTINUES:          component.ErrContinues,
	componentv1.Condition_CONDITION_NO_CONNECTION_TEST: component.ErrNoConnectionTest,
}

func encodeFailure(err error) *componentv1.Failure {
	if err == nil {
		return nil
	}
	failure := &componentv1.Failure{Text: []byte(err.Error()), Content: component.IsContent(err)}
	if fenced, is := errors.AsType[*component.FencedError](err); is {
		failure.Fenced = encodeTerm(fenced.By)
	} else if errors.Is(err, component.ErrFenced) {
		failure.Fenced = &componentv1.Term{}
	}
	if retry, is := errors.AsType[*component.RetryError](err); is {
		failure.RetryAfterNanos = int64(retry.After)
	}
	if explained, is := errors.AsType[*component.ExplainedError](err); is {
		failure.Reason = []byte(explained.Reason)
	}
	for condition, value := range conditions {
		if errors.Is(err, value) {
			failure.Conditions = append(failure.Conditions, condition)
		}
	}
	if parts, is := errors.AsType[*component.PartErrors](err); is {
		failure.Parts = make(map[int64]*componentv1.Failure, len(parts.Failed))
		for i, reason := range parts.Failed {
			if reason != nil {
				failure.Parts[int64(i)] = encodeFailure(reason)
			}
		}
	}
	return failure
}

// decodeFailure returns an error with the same text, class and conditions as the one that was encoded.
func decodeFailure(failure *componentv1.Failure) error {
	if failure == nil {
		return nil
	}
	remote := &remoteError{text: string(failure.GetText())}
	for _, condition := range failure.GetConditions() {
		if value, known := conditions[condition]; known {
			remote.causes = append(remote.causes, value)
		}
	}
	if len(failure.GetParts()) > 0 {
		parts := &component.PartErrors{Failed: make(map[int]error, len(failure.GetParts()))}
		for i, reason := range failure.GetParts() {
			parts.Failed[int(i)] = decodeFailure(reason)
		}
		remote.causes = append(remote.causes, parts)
	}
	var err error = remote
	if after := failure.GetRetryAfterNanos(); after > 0 {
		err = &component.RetryError{After: time.Duration(after), Err: err}
	}
	if reason := failure.GetReason(); len(reason) > 0 {
		err = &component.ExplainedError{Reason: string(reason), Err: err}
	}
	if failure.GetContent() {
		err = component.Content(err)
	}
	if by := failure.GetFenced(); by != nil {
		err = &component.FencedError{By: decodeTerm(by), Err: err}
	}
	return err
}

// remoteError is an error from the other process.
type remoteError struct {
	text   string
	causes []error
}

func (e *remoteError) Error() string   { return e.text }
func (e *remoteError) Unwrap() []error { return e.causes }

// failed returns the answer to a call that has no result but an error, which may be nil.
func failed(err error) *componentv1.Answer { return &componentv1.Answer{Failure: encodeFailure(err)} }

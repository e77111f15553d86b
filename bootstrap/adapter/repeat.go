package adapter

import (
	"errors"
	"time"

	"github.com/cenkalti/backoff/v5"
)

// maxEndlessPause bounds the pauses of a workflow that tries a step until it works: work waits for a receiver that is back.
const maxEndlessPause = 5 * time.Second

// shouldRetry reports whether a failed step is tried again. tries is how many retries there have been.
func (l *loop) shouldRetry(m *message, failure *stepError, tries int) bool {
	return l.workflow.shouldRetry(failure, tries, l.retriesUntilSuccess(m))
}

// shouldRetry is loop.shouldRetry for a message of which persistent says whether it is tried until it works.
func (w *workflow) shouldRetry(failure *stepError, tries int, persistent bool) bool {
	retry := &w.cfg.Retry
	counted := retry.Services || failure.step == w.producer.id
	_, givenUp := errors.AsType[*givenUpError](failure.err)
	switch {
	case givenUp, len(w.errorPolicy.handlers) > 0 && IsContent(failure.err):
		return false // it would fail alike
	case counted && tries < retry.Max:
		return true
	}
	return persistent && !failure.byAgent && (!counted || !retry.Explicit)
}

// retriesUntilSuccess reports whether a message is tried until it works, unless its content is at fault. That is so if the file has no
// on-error for it, and no sender or operator waits to hear of the failure.
func (l *loop) retriesUntilSuccess(m *message) bool {
	return l.workflow.errorPolicy.untilSuccess && m.retry == nil && !l.isWaitedFor(m)
}

// isWaitedFor reports whether the sender of a message is still to hear how it ends, and will send it again if it fails.
func (l *loop) isWaitedFor(m *message) bool {
	return l.workflow.source.waits() && !l.workflow.source.transient && m.settle != nil
}

// retryPauses returns the pauses between the attempts of a step.
func (l *loop) retryPauses() *backoff.ExponentialBackOff {
	wait := l.workflow.cfg.Retry.backOff()
	if l.workflow.errorPolicy.untilSuccess && !l.workflow.cfg.Retry.Explicit {
		wait.MaxInterval = maxEndlessPause
	}
	return wait
}

// Postponing is the failure of a step whose receiver has said when to try again. It is found by assertion.
type Postponing interface {
	error
	// RetryAfter returns how long to wait from now on. The component has bounded it.
	RetryAfter() time.Duration
}

// RetryAfter returns the least pause before a step that has failed with this error is tried again.
func RetryAfter(err error) time.Duration {
	if postponing, is := errors.AsType[Postponing](err); is {
		return postponing.RetryAfter()
	}
	return 0
}

// pauseAfter logs a failure and waits before the step is tried again. It returns an error if there will be no retry. For cause see
// produce. wait is made at the first pause.
func (l *loop) pauseAfter(m *message, failure, cause *stepError, wait **backoff.ExponentialBackOff) error {
	if *wait == nil {
		*wait = l.retryPauses()
	}
	l.workflow.counters.failure(failure)
	pause := max((*wait).NextBackOff(), RetryAfter(failure))
	what, known := "the service failed, trying again", error(failure)
	if _, isService := l.workflow.stepIndex[failure.step]; !isService {
		what, known = "the produce failed, trying again", failure.err // the status names the step already, as the producer still has the message
	}
	l.workflow.log.Warn(what, "message-id", m.id, "step", failure.step, "error", failure.err, "pause", pause)
	m.worker.notePendingRetry(known, pause)
	return l.pauseRetry(m, pause, cause)
}

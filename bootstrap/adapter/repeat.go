package adapter

import (
	"errors"
	"time"

	"github.com/cenkalti/backoff/v5"
)

// maxEndlessPause bounds the pauses of a workflow that tries a step until it works: a receiver that is back has work that waits.
const maxEndlessPause = 5 * time.Second

// shouldRetry reports whether a step that has failed is tried again in its place, after so many repeats.
func (l *loop) shouldRetry(m *message, failure *stepError, tries int) bool {
	retry := &l.workflow.cfg.Retry
	counted := retry.Services || failure.step == l.workflow.producer.id
	_, givenUp := errors.AsType[*givenUpError](failure.err)
	switch {
	case givenUp, len(l.workflow.errorPolicy.handlers) > 0 && IsContent(failure.err):
		return false // it would fail alike
	case counted && tries < retry.Max:
		return true
	}
	return l.retriesUntilSuccess(m) && !failure.byAgent && (!counted || !retry.Explicit)
}

// retriesUntilSuccess reports whether a message is tried until it works, unless its content is to blame: the file has no on-error for it, and no sender
// waits who could be told of the failure.
func (l *loop) retriesUntilSuccess(m *message) bool {
	return l.workflow.errorPolicy.untilSuccess && m.retry == nil && !l.isWaitedFor(m)
}

// isWaitedFor reports whether the sender of a message is still to hear how it ends, and will send it again if it fails.
func (l *loop) isWaitedFor(m *message) bool {
	return l.workflow.senderWaits && !l.workflow.transient && m.settle != nil
}

// retryPauses gives the pauses between the attempts of a step.
func (l *loop) retryPauses() *backoff.ExponentialBackOff {
	wait := l.workflow.cfg.Retry.backOff()
	if l.workflow.errorPolicy.untilSuccess && !l.workflow.cfg.Retry.Explicit {
		wait.MaxInterval = maxEndlessPause
	}
	return wait
}

// pauseAfter waits before a step is tried again; its error is why it will not be. told is the failure that an on-error is being told
// of, nil on the ordinary way; wait is made at the first pause.
func (l *loop) pauseAfter(m *message, failure, cause *stepError, wait **backoff.ExponentialBackOff) error {
	if *wait == nil {
		*wait = l.retryPauses()
	}
	l.workflow.counters.failure(failure)
	pause := (*wait).NextBackOff()
	what, known := "the service failed, trying again", error(failure)
	if _, isService := l.workflow.stepIndex[failure.step]; !isService {
		what, known = "the produce failed, trying again", failure.err // the producer still has the message, so people see which step it is
	}
	l.workflow.log.Warn(what, "message-id", m.id, "step", failure.step, "error", failure.err, "pause", pause)
	m.worker.notePendingRetry(known, pause)
	return l.pauseRetry(m, pause, cause)
}

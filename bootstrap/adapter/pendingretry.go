package adapter

import (
	"context"
	"fmt"
	"time"
)

// pendingRetry is why a step has not finished with a message yet: the failure of its last attempt, and when the next one is due.
type pendingRetry struct {
	failure error
	next    time.Time
}

// String is the reason that operators see for the message.
func (h *pendingRetry) String() string {
	next := "it is tried again now"
	if wait := time.Until(h.next); wait > 0 {
		next = fmt.Sprintf("it is tried again in %s", max(wait.Round(time.Second), time.Second))
	}
	return fmt.Sprintf("%v; %s", h.failure, next)
}

// workerKey is the key of the worker in the context of its steps.
type workerKey struct{}

// TriesAgain is for a producer or a service that repeats a failed attempt by itself. Operators then see the failure and the pause in
// the status of the message. ctx is the context of the produce or of the service.
func TriesAgain(ctx context.Context, failure error, pause time.Duration) {
	if w, is := ctx.Value(workerKey{}).(*worker); is {
		w.notePendingRetry(failure, pause)
	}
}

func (w *worker) notePendingRetry(failure error, pause time.Duration) {
	w.pendingRetry.Store(&pendingRetry{failure: failure, next: time.Now().Add(pause)})
}

// setCurrentStep notes the step that begins with the message, or, with nil, that no step has it.
func (m *message) setCurrentStep(step *string) {
	m.current.Store(step)
	if m.worker.pendingRetry.Load() != nil {
		m.worker.pendingRetry.Store(nil)
	}
}

// waitReason returns why the message makes no progress, "" if nothing hinders it. It may be called at any time.
func (m *message) waitReason(producer *producerStep) string {
	if h := m.worker.pendingRetry.Load(); h != nil {
		return h.String()
	}
	if m.currentStep() != producer.id {
		return ""
	}
	if err := MissingConnection(producer.Producer); err != nil {
		return fmt.Sprintf("there is no connection: %v; it is made as soon as that works", err)
	}
	return ""
}

package adapter

import (
	"context"
	"fmt"
	"time"
)

// pendingRetry is why a step has not finished with a message yet: its last attempt failed, and the next one is due at a time.
type pendingRetry struct {
	failure error
	next    time.Time
}

// String is what people read who ask what becomes of a message.
func (h *pendingRetry) String() string {
	next := "it is tried again now"
	if wait := time.Until(h.next); wait > 0 {
		next = fmt.Sprintf("it is tried again in %s", max(wait.Round(time.Second), time.Second))
	}
	return fmt.Sprintf("%v; %s", h.failure, next)
}

// workerKey is that of the worker in the context of its steps.
type workerKey struct{}

// TriesAgain is for a producer or a service that repeats a failed attempt by itself. It says so to people who ask what becomes of the message:
// what has failed, and that the next attempt comes after a pause. ctx is that of the produce or of the service.
func TriesAgain(ctx context.Context, failure error, pause time.Duration) {
	if w, is := ctx.Value(workerKey{}).(*worker); is {
		w.notePendingRetry(failure, pause)
	}
}

func (w *worker) notePendingRetry(failure error, pause time.Duration) {
	w.pendingRetry.Store(&pendingRetry{failure: failure, next: time.Now().Add(pause)})
}

// setCurrentStep notes that a step begins with the message, or, with nil, that none has it.
func (m *message) setCurrentStep(step *string) {
	m.current.Store(step)
	if m.worker.pendingRetry.Load() != nil {
		m.worker.pendingRetry.Store(nil)
	}
}

// waitReason is why the message does not get on, "" if nothing hinders it. It may be called at any time.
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

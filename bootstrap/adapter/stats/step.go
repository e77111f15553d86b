package stats

import (
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/internal/redact"
)

// Step counts the results of a consumer, a service or a producer. It is safe for concurrent use. A nil Step counts nothing.
type Step struct {
	done, errors atomic.Uint64
	lastError    atomic.Pointer[string]
}

// Done counts a message that has passed the step.
func (s *Step) Done() {
	if s != nil {
		s.done.Add(1)
	}
}

// Failed counts an attempt that has failed.
func (s *Step) Failed(err error) {
	if s != nil {
		s.errors.Add(1)
		s.lastError.Store(new(redact.ErrorText(err)))
	}
}

// Counts returns the counters, and the text of the last error.
func (s *Step) Counts() (done, errors uint64, lastError string) {
	if text := s.lastError.Load(); text != nil {
		lastError = *text
	}
	return s.done.Load(), s.errors.Load(), lastError
}

// steps are the steps of a workflow by their ids.
type steps struct {
	mu   sync.Mutex
	byID map[string]*Step // guarded by mu
}

// Step returns the counters of a step. They continue through restarts and reloads of the workflow.
func (w *Workflow) Step(id string) *Step {
	w.steps.mu.Lock()
	defer w.steps.mu.Unlock()
	if w.steps.byID == nil {
		w.steps.byID = map[string]*Step{}
	}
	if w.steps.byID[id] == nil {
		w.steps.byID[id] = &Step{}
	}
	return w.steps.byID[id]
}

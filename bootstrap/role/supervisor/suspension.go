package supervisor

import (
	"errors"
	"sync"
	"time"
)

// ResumeTimeout is how long a master keeps its role for a program that an operator has started, and that does not work yet.
const ResumeTimeout = 2 * time.Minute

var errSuspended = errors.New("an operator stops it")

// suspension records whether an operator wants the program to be stopped. The goroutine that supervises the program follows it.
type suspension struct {
	mu sync.Mutex // guards the rest
	// Exactly one of the two channels is closed.
	suspended, resumed chan struct{}
	timeout            time.Duration
}

func newSuspension() *suspension {
	s := &suspension{suspended: make(chan struct{}), resumed: make(chan struct{})}
	close(s.resumed)
	return s
}

// Suspend begins to stop the program, and keeps it stopped until Resume. The program is killed after timeout. Its state is StateSuspended
// when all its processes have exited.
func (s *suspension) Suspend(timeout time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !isClosed(s.suspended) {
		s.resumed, s.timeout = make(chan struct{}), timeout
		close(s.suspended)
	}
}

// Resume begins to start a suspended program, with a new restart budget.
func (s *suspension) Resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !isClosed(s.resumed) {
		s.suspended = make(chan struct{})
		close(s.resumed)
	}
}

// Suspended reports whether Suspend was called last.
func (s *suspension) Suspended() bool { return isClosed(s.whenSuspended()) }

func (s *suspension) whenSuspended() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.suspended
}

func (s *suspension) whenResumed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.resumed
}

func (s *suspension) suspendTimeout() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.timeout
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

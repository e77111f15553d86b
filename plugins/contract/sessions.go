package contract

import (
	"context"
	"sync"
)

// Sessions is for the Session method of an election: each new session takes the place of the one before. The zero value is ready.
type Sessions struct {
	mu sync.Mutex // guards the fields below
	// release ends the open session; count is that session's number.
	release context.CancelFunc
	count   int
}

// Open begins a session, whose context ends with ctx or when the next session begins. The caller must call end afterwards. If no newer
// session exists, end calls lost, because the host has exited or disconnected and its state is unknown. A new session cannot report before
// lost has returned.
func (s *Sessions) Open(ctx context.Context, lost func()) (session context.Context, end func()) {
	session, release := context.WithCancel(ctx)
	s.mu.Lock()
	before := s.release
	s.release = release
	s.count++
	own := s.count
	s.mu.Unlock()
	if before != nil {
		before()
	}
	return session, func() {
		release()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.count == own {
			lost()
		}
	}
}

// Close ends the session that is open.
func (s *Sessions) Close() {
	s.mu.Lock()
	release := s.release
	s.mu.Unlock()
	if release != nil {
		release()
	}
}

package management

import (
	"crypto/rand"
	"sync"
	"time"
)

const (
	// sessionIdle is the idle timeout of a session, and sessionLife its maximum lifetime.
	sessionIdle = 30 * time.Minute
	sessionLife = 12 * time.Hour
	// maxSessions bounds those of a node; the one that has been idle for longest ends for a new one.
	maxSessions = 100
)

// session is a browser in which an operator has logged in.
type session struct {
	operator    operator
	began, used time.Time
}

func (s *session) over(now time.Time) bool {
	return now.Sub(s.used) >= sessionIdle || now.Sub(s.began) >= sessionLife
}

// sessions are in memory only: they end with the node. The zero value is ready.
type sessions struct {
	mu   sync.Mutex
	byID map[string]*session // guarded by mu
}

// begin returns the id of a new session, which is unguessable.
func (s *sessions) begin(who operator, now time.Time) (id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID == nil {
		s.byID = map[string]*session{}
	}
	idlest := ""
	for id, other := range s.byID {
		if other.over(now) {
			delete(s.byID, id)
		} else if idlest == "" || other.used.Before(s.byID[idlest].used) {
			idlest = id
		}
	}
	if len(s.byID) >= maxSessions {
		delete(s.byID, idlest)
	}
	id = rand.Text()
	s.byID[id] = &session{operator: who, began: now, used: now}
	return id
}

// find returns the operator of a session. active is set for an operator's action, as opposed to the page's polling, and extends the
// session.
func (s *sessions) find(id string, now time.Time, active bool) (who operator, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.byID[id]
	switch {
	case found == nil:
		return operator{}, false
	case found.over(now):
		delete(s.byID, id)
		return operator{}, false
	case active:
		found.used = now
	}
	return found.operator, true
}

func (s *sessions) end(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byID, id)
}

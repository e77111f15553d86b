package cachesync

import (
	"fmt"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/logentry"
)

// settlement has the outcomes of a commit's changes, and the callback that receives them.
type settlement struct {
	settle   func([]logentry.Outcome)
	outcomes []logentry.Outcome
}

func (a settlement) give() { a.settle(a.outcomes) }

// notLeading replaces all outcomes, because the term has ended.
func (a settlement) notLeading(term cluster.Term) settlement {
	refusal := logentry.Outcome{Result: cluster.NotLeading, Err: fmt.Errorf("%w: %v", ErrNotLeading, term)}
	return settlement{settle: a.settle, outcomes: slices.Repeat([]logentry.Outcome{refusal}, len(a.outcomes))}
}

// settler runs the callbacks of changes in order, one at a time, and never with Replicator.mu held. It has a dedicated goroutine. A
// goroutine that has just added settlements may instead run the callbacks itself by calling help, which saves a goroutine switch.
type settler struct {
	mu       sync.Mutex // guards what follows
	due      []settlement
	spare    []settlement // the previous slice of due, for reuse
	giving   bool         // callbacks are being called
	helped   bool         // the goroutine that adds settlements will call help
	stopping bool
	ended    bool
	wake     *sync.Cond // on mu
}

func newSettler() *settler {
	s := &settler{}
	s.wake = sync.NewCond(&s.mu)
	return s
}

// expectHelp(true) announces that the caller will add settlements and then call help, so add need not wake the settler's goroutine.
// expectHelp(false) ends that. Both are called with the Replicator's lock held.
func (s *settler) expectHelp(expected bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.helped = expected
}

// add queues a settlement. It returns false if the settler has ended.
func (s *settler) add(a settlement) bool {
	if a.settle == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return false
	}
	s.due = append(s.due, a)
	if !s.helped {
		s.wake.Signal()
	}
	return true
}

// help runs the callbacks that are due, unless another goroutine is doing so. The caller must not hold the Replicator's lock.
func (s *settler) help() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.giveLocked()
}

// giveLocked runs the callbacks that are due, with the lock released meanwhile.
func (s *settler) giveLocked() {
	if s.giving {
		return // the goroutine that runs callbacks will find the new ones
	}
	s.giving = true
	for len(s.due) > 0 {
		batch := s.due
		s.due, s.spare = s.spare[:0], nil
		s.mu.Unlock()
		for i := range batch {
			batch[i].give()
		}
		clear(batch)
		s.mu.Lock()
		s.spare = batch[:0]
	}
	s.giving = false
	if s.stopping {
		s.wake.Signal()
	}
}

// run is the settler's goroutine. It returns after stop, when no callback is due any more.
func (s *settler) run() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		for s.giving || len(s.due) == 0 && !s.stopping {
			s.wake.Wait()
		}
		if s.ended = len(s.due) == 0; s.ended {
			return
		}
		s.giveLocked()
	}
}

// stop lets run return when everything is settled.
func (s *settler) stop() {
	s.mu.Lock()
	s.stopping = true
	s.mu.Unlock()
	s.wake.Signal()
}

package simulation_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"
)

// scheduler lets one call of the model proceed at a time. It chooses that call when all goroutines are blocked.
type scheduler struct {
	mu      sync.Mutex
	waiting []turn // guarded by mu
	arrived chan struct{}
}

type turn struct {
	label string
	begin chan struct{}
}

// await blocks until it is the caller's turn, or gone is closed. The label identifies the call, because the order of arrival is Go's.
func (s *scheduler) await(label string, gone <-chan struct{}) {
	t := turn{label, make(chan struct{})}
	s.mu.Lock()
	s.waiting = append(s.waiting, t)
	s.mu.Unlock()
	select {
	case s.arrived <- struct{}{}:
	default:
	}
	select {
	case <-t.begin:
	case <-gone:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.waiting = slices.DeleteFunc(s.waiting, func(other turn) bool { return other == t })
	}
}

// run gives out turns until ctx ends.
func (s *scheduler) run(ctx context.Context, seed uint64) {
	for random := rand.New(rand.NewPCG(seed, 0)); ; {
		synctest.Wait()
		if s.isIdle() {
			select {
			case <-s.arrived:
				continue
			case <-ctx.Done():
				return
			}
		}
		// Go fires timers of the same instant in a random order, so each turn has an instant of its own.
		time.Sleep(time.Duration(1 + random.IntN(20_000)))
		if synctest.Wait(); !s.isIdle() {
			close(s.take(random).begin)
		}
	}
}

func (s *scheduler) isIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.waiting) == 0
}

func (s *scheduler) take(random *rand.Rand) turn {
	s.mu.Lock()
	defer s.mu.Unlock()
	slices.SortStableFunc(s.waiting, func(a, b turn) int { return strings.Compare(a.label, b.label) })
	i := random.IntN(len(s.waiting))
	t := s.waiting[i]
	s.waiting = slices.Delete(s.waiting, i, i+1)
	return t
}

package stats

import (
	"sync"
	"sync/atomic"
	"time"
)

// Slice has the figures of the messages that came to an end in a slice of time.
type Slice struct {
	Start time.Time
	// Messages came to an end, whatever it was; Failed ones failed at least once. Bytes is what they had as they are
	// mirrored.
	Messages, Failed, Bytes uint64
	// Total and Longest are times from the reception to the end.
	Total, Longest time.Duration
}

// timeSlices keeps the latest Slices. The zero value keeps none.
type timeSlices struct {
	// enabled says that keep is not 0.
	enabled atomic.Bool

	mu     sync.Mutex // guards what follows
	length time.Duration
	keep   int
	ring   []Slice // the newest last
}

func (s *timeSlices) configure(length time.Duration, keep int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.length != length || s.keep != keep {
		s.length, s.keep, s.ring = length, keep, nil
	}
	s.enabled.Store(keep > 0)
}

// add notes a message that began at a time and has ended now.
func (s *timeSlices) add(began time.Time, bytes int, failed bool) {
	now := time.Now()
	took := now.Sub(began)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keep == 0 {
		return
	}
	start := now.Truncate(s.length)
	if n := len(s.ring); n == 0 || s.ring[n-1].Start.Before(start) {
		if n >= s.keep {
			s.ring = append(s.ring[:0], s.ring[n-s.keep+1:]...)
		}
		s.ring = append(s.ring, Slice{Start: start})
	}
	slice := &s.ring[len(s.ring)-1]
	slice.Messages++
	slice.Bytes += uint64(bytes)
	if failed {
		slice.Failed++
	}
	slice.Total += took
	slice.Longest = max(slice.Longest, took)
}

// list returns a copy; slices of time without a message are not there.
func (s *timeSlices) list() []Slice {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]Slice(nil), s.ring...)
}

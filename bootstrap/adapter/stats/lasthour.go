package stats

import (
	"sync"
	"time"
)

// lastHour counts the messages that a source has given in each of the last 60 minutes.
type lastHour struct {
	mu sync.Mutex // guards what follows
	// first is the minute in which the workflow began, last the newest one that has been counted, both since 1970. 0: it has not begun.
	first, last int64
	// counts has minute m at m modulo 60.
	counts [60]uint32
}

// begin sets the time from which on minutes without a message count. Only the first call does.
func (h *lastHour) begin(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.first == 0 {
		h.first = now.Unix() / 60
		h.last = h.first
	}
}

// add counts a message.
func (h *lastHour) add(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forward(now)
	h.counts[h.last%60]++
}

// forward empties the minutes that have begun since. A clock that was set back stays in the newest minute.
func (h *lastHour) forward(now time.Time) {
	minute := now.Unix() / 60
	if minute-h.last >= 60 {
		h.counts, h.last = [60]uint32{}, minute
	}
	for h.last < minute {
		h.last++
		h.counts[h.last%60] = 0
	}
}

// list returns the counts, the oldest minute first and the current one last.
func (h *lastHour) list(now time.Time) []uint32 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forward(now)
	counts := make([]uint32, 0, 60)
	for minute := max(h.first, h.last-59); minute <= h.last; minute++ {
		counts = append(counts, h.counts[minute%60])
	}
	return counts
}

package worker

import (
	"context"
	"sync"
	"time"
)

const (
	// maxAutomatic and maxAutomaticBytes bound a window whose size the adapter file does not set.
	maxAutomatic      = 2 * maxGroup
	maxAutomaticBytes = 4 * maxGroupBytes
	// maxStay is how long a message should stay in such a window, beyond two passes: its own, and that of the group ahead.
	maxStay = time.Second
)

// window bounds the messages in a pipeline. Its size begins at smallest. It grows by one for each message that leaves within maxStay while
// another one waits for a place, and shrinks by one for each that leaves later. So a slow workflow does not take a backlog from its source.
//
// One goroutine waits for places.
type window struct {
	smallest, largest int
	vacated           chan struct{}

	mu         sync.Mutex // guards the fields below
	size, used int
	bytes      int64
	waiting    bool
	// pass is the shortest stay since the size was last smallest. No smaller window shortens it, and a slow disk needs groups most.
	pass time.Duration
}

// place is what a message has of a window.
type place struct {
	since time.Time
	bytes int64
	// unqueued says that the window had its smallest size.
	unqueued bool
}

func newWindow(smallest, largest int) *window {
	return &window{smallest: smallest, largest: largest, size: smallest, vacated: make(chan struct{}, 1)}
}

// enter waits for a place. It returns nil if ctx ends first.
func (w *window) enter(ctx context.Context, bytes int64) *place {
	if !w.await(ctx, func() bool { return w.used < w.smallest || w.used < w.size && w.bytes+bytes <= maxAutomaticBytes }) {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.used, w.bytes = w.used+1, w.bytes+bytes
	return &place{since: time.Now(), bytes: bytes, unqueued: w.size == w.smallest}
}

// awaitEmpty returns false if ctx ends first.
func (w *window) awaitEmpty(ctx context.Context) bool {
	return w.await(ctx, func() bool { return w.used == 0 })
}

// await waits until reached, which it calls under the lock.
func (w *window) await(ctx context.Context, reached func() bool) bool {
	for {
		w.mu.Lock()
		waiting := !reached()
		w.waiting = waiting
		w.mu.Unlock()
		if !waiting {
			return true
		}
		select {
		case <-w.vacated:
		case <-ctx.Done():
			return false
		}
	}
}

// leave frees the places of tasks.
func (w *window) leave(tasks ...*task) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range tasks {
		stay := now.Sub(t.place.since)
		if t.place.unqueued || stay < w.pass {
			w.pass = stay
		}
		if stay > maxStay+2*w.pass {
			w.size = max(w.size-1, w.smallest)
		} else if w.waiting {
			w.size = min(w.size+1, w.largest)
		}
		w.used, w.bytes, t.place = w.used-1, w.bytes-t.place.bytes, nil
	}
	select {
	case w.vacated <- struct{}{}:
	default:
	}
}

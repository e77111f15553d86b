package host

import (
	"context"
	"sync"
	"time"
)

// eventQueue delivers lifecycle events to an agent asynchronously and in order. Its goroutine exits when the queue is empty.
type eventQueue struct {
	mu      sync.Mutex
	waiting []func()      // guarded by mu
	empty   chan struct{} // guarded by mu; closed when the goroutine has ended, nil while there is none
	// resume ends the last pause; nil if there was none. Guarded by mu.
	resume context.CancelFunc
}

func (q *eventQueue) add(notify func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, notify)
	if q.empty == nil {
		q.empty = make(chan struct{})
		go q.run()
	}
}

// pause holds the events that follow back until d has passed, or until flush.
func (q *eventQueue) pause(d time.Duration) {
	paused, resume := context.WithTimeout(context.Background(), d)
	q.mu.Lock()
	if q.resume != nil {
		q.resume()
	}
	q.resume = resume
	q.mu.Unlock()
	q.add(func() { <-paused.Done() })
}

func (q *eventQueue) run() {
	for {
		q.mu.Lock()
		if len(q.waiting) == 0 {
			close(q.empty)
			q.empty = nil
			q.mu.Unlock()
			return
		}
		notify := q.waiting[0]
		q.waiting = q.waiting[1:]
		q.mu.Unlock()
		notify()
	}
}

// flush waits until the queue is empty or ctx ends.
func (q *eventQueue) flush(ctx context.Context) {
	q.mu.Lock()
	empty := q.empty
	if q.resume != nil {
		q.resume()
	}
	q.mu.Unlock()
	if empty == nil {
		return
	}
	select {
	case <-empty:
	case <-ctx.Done():
	}
}

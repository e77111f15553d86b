package host

import (
	"context"
	"sync"
)

// eventQueue delivers lifecycle events to an agent asynchronously and in order. Its goroutine exits when the queue is empty.
type eventQueue struct {
	mu      sync.Mutex
	waiting []func()      // guarded by mu
	empty   chan struct{} // guarded by mu; closed when the goroutine has ended, nil while there is none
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
	q.mu.Unlock()
	if empty == nil {
		return
	}
	select {
	case <-empty:
	case <-ctx.Done():
	}
}

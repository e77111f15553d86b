package stats

import (
	"sync"
	"sync/atomic"
)

// maxReturns bounds Returns, because not every sender tries again.
const maxReturns = 10_000

// Returns has the ids of the messages that have failed and gone back to their source. The console counts such a message once,
// however often it is redelivered. It is safe for concurrent use.
type Returns struct {
	// size is that of ids. It spares the messages of a healthy workflow the lock.
	size atomic.Int64
	mu   sync.Mutex
	ids  map[string]bool // guarded by mu
}

// Add records a message that goes back to its source. If there are too many, it forgets the others.
func (r *Returns) Add(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ids == nil || len(r.ids) > maxReturns {
		r.ids = map[string]bool{}
	}
	r.ids[id] = true
	r.size.Store(int64(len(r.ids)))
}

// Has reports whether a message has been counted.
func (r *Returns) Has(id string) bool {
	if r.size.Load() == 0 {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ids[id]
}

// Remove forgets a message that its source does not deliver again.
func (r *Returns) Remove(id string) {
	if r.size.Load() == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.ids, id)
	r.size.Store(int64(len(r.ids)))
}

package adapter

import (
	"sync"
	"sync/atomic"
)

// returnedIDs are the messages that their senders know to have failed, and that a receiver may have all the same. The mirror has forgotten them, or
// the next master would go on with them. If a sender tries again under the same id, that is a repeat. It is safe for concurrent use.
type returnedIDs struct {
	used atomic.Bool
	mu   sync.Mutex
	ids  map[string]bool
}

// maxReturnedIDs is how many are remembered at most: not every sender tries again.
const maxReturnedIDs = 10_000

func (r *returnedIDs) add(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ids == nil || len(r.ids) >= maxReturnedIDs {
		r.ids = map[string]bool{}
	}
	r.ids[id] = true
	r.used.Store(true)
}

func (r *returnedIDs) has(id string) bool {
	if !r.used.Load() {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ids[id]
}

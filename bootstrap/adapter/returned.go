package adapter

import (
	"sync"
	"sync/atomic"
)

// returnedIDs are the messages that failed and went back to their senders, although a receiver may have them. The mirror has to forget
// them, or the next master would continue with them. If a sender tries again under the same id, the message is marked as a possible
// duplicate. It is safe for concurrent use.
type returnedIDs struct {
	used atomic.Bool
	mu   sync.Mutex
	ids  map[string]bool
}

// maxReturnedIDs bounds how many ids are remembered: not every sender tries again.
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

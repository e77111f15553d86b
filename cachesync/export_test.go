package cachesync

import "github.com/understudy-ha/understudy/cachesync/ledger"

// GarbagePercent is garbagePercent.
var GarbagePercent = garbagePercent

// Table returns everything that a node holds.
func (r *Replicator) Table() ledger.Chunk {
	r.mu.Lock()
	snapshot := r.table.Snapshot()
	r.mu.Unlock()
	var all ledger.Chunk
	for c := range snapshot.Chunks(1 << 30) {
		all = c
	}
	return all
}

// Preloads returns how many preloads this standby holds.
func (r *Replicator) Preloads() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.following.session == nil {
		return 0
	}
	return len(r.following.session.preloads)
}

// Payload returns that of a message in flight.
func (r *Replicator) Payload(messageID string) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	e, _ := r.table.Entry(messageID)
	return e.Payload
}

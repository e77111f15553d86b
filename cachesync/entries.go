package cachesync

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// View is the table of this node as it was at one moment, whatever the node's role.
type View struct {
	State cluster.MirrorState
	// Master is the node whose mirror this is; empty if none is known.
	Master string
	// Entries are the messages in flight in the order of their reception. Their payloads belong to the table and must not
	// be changed.
	Entries []cluster.Entry
}

// viewChunk bounds the parts in which a snapshot is read, in bytes.
const viewChunk = 1 << 20

// Entries returns what is in flight. On a master that includes what is written and not committed yet. Writing waits only
// while the table's pointers are copied, not while they are sorted.
func (r *Replicator) Entries() View {
	r.mu.Lock()
	v, snapshot := r.viewLocked(), r.table.Snapshot()
	r.mu.Unlock()
	for chunk := range snapshot.Chunks(viewChunk) {
		v.Entries = append(v.Entries, chunk.Entries...)
	}
	return v
}

// Entry returns one message in flight, or a View without any.
func (r *Replicator) Entry(messageID string) View {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.viewLocked()
	if e, found := r.table.Entry(messageID); found {
		v.Entries = []cluster.Entry{e}
	}
	return v
}

func (r *Replicator) viewLocked() View {
	return View{State: r.stateLocked(), Master: r.masterLocked()}
}

// masterLocked is the node whose mirror this is, this one included.
func (r *Replicator) masterLocked() string {
	if g := r.reign; g != nil && g.stage == leading {
		return r.config.NodeID
	}
	return r.following.master
}

// Finished says which of some messages have come to their end, as far as the table of this node knows, see ledger.Table.FinishedOf.
func (r *Replicator) Finished(ids []string, before cluster.HeldMessages) (finished []string, held cluster.HeldMessages) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.table.FinishedOf(ids, before, time.Now().UnixMilli())
}

// Receipt returns the receipt of a finished message, see ledger.Table.Receipt.
func (r *Replicator) Receipt(id string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.table.Receipt(id)
}

package cachesync

import (
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// View is a point-in-time copy of this node's table, in any role.
type View struct {
	State cluster.MirrorState
	// Master is the master whose table this node mirrors, or empty if none is known.
	Master string
	// Entries are the messages in flight in the order of their reception. Their payloads belong to the table and must not
	// be changed.
	Entries []cluster.Entry
}

// viewChunk bounds the parts in which a snapshot is read, in bytes.
const viewChunk = 1 << 20

// Entries returns the messages in flight. On a master this includes uncommitted changes. Writers are blocked only while the table's
// pointers are copied, not while they are sorted.
func (r *Replicator) Entries() View {
	r.mu.Lock()
	v, snapshot := r.viewLocked(), r.table.Snapshot()
	r.mu.Unlock()
	v.Entries = append(v.Entries, snapshot.Entries()...)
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

// masterLocked returns the id of the current master, which may be this node.
func (r *Replicator) masterLocked() string {
	if g := r.masterState; g != nil && g.stage == leading {
		return r.config.NodeID
	}
	return r.following.master
}

// Finished returns those of ids that are finished according to this node's table. See ledger.Table.FinishedOf.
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

// Snapshot returns the whole table. On a master this includes uncommitted changes.
func (r *Replicator) Snapshot() *ledger.Snapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.table.Snapshot()
}

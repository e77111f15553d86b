// Package loggroup has the unit of the mirror's log: the operations of one commit. The stores and standbys that a commit waits for
// share one encoding of its [Group]. The encoding has each part that the operations share only once:
//
//   - Their kind, workflow, step and time are in a header.
//   - Their ids and payloads are compressed together, which removes the repeated envelopes and metadata.
//   - After its reception, a message is named by its distance from the previous one. A range of messages therefore takes a few bytes.
//   - The original that a result contains is left out, because every replica has it from the reception.
//
// A group has one index of the log for each operation, so positions mean the same to versions without groups. [Expand] returns the
// operations. The package is pure.
package loggroup

import (
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/logentry"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Group is one or more consecutive operations of a term. Once a table has applied them, it is immutable and safe for concurrent use.
type Group struct {
	entries []logentry.Entry

	packing   sync.Mutex // makes concurrent callers of Packed share one encoding
	packed    atomic.Pointer[mirrorv1.Group]
	discarded atomic.Bool
}

// Of takes ownership of entries, which must not be empty.
func Of(entries ...logentry.Entry) *Group { return &Group{entries: entries} }

// Entries returns the operations. Only the table that applies them may modify them.
func (g *Group) Entries() []logentry.Entry { return g.entries }

// First returns the position of the first operation.
func (g *Group) First() cluster.Position { return g.entries[0].Position }

// Last returns the position of the last operation.
func (g *Group) Last() cluster.Position { return g.entries[len(g.entries)-1].Position }

// Size returns the approximate size of the operations in memory, in bytes.
func (g *Group) Size() (size int) {
	for i := range g.entries {
		size += g.entries[i].Size()
	}
	return size
}

// After returns the operations after an index, which must be lower than the last one. A node without groups may be at any of them.
func (g *Group) After(index uint64) *Group {
	first := g.First().Index
	if index < first {
		return g
	}
	return Of(g.entries[index-first+1:]...)
}

// Packed returns the encoding, which must not be modified. An expanded group keeps the one that it came with.
func (g *Group) Packed() *mirrorv1.Group {
	g.packing.Lock()
	defer g.packing.Unlock()
	packed := g.packed.Load()
	if packed == nil {
		packed = Pack(len(g.entries), func(i int) *logentry.Entry { return &g.entries[i] })
		g.packed.Store(packed)
	}
	if g.discarded.Load() {
		g.packed.Store(nil)
	}
	return packed
}

// DiscardPacked frees the encoding, which Size does not count. It never blocks. Each later call of Packed encodes the group again.
func (g *Group) DiscardPacked() {
	g.discarded.Store(true)
	g.packed.Store(nil)
}

// AppendEntries appends the operations of groups to entries.
func AppendEntries(entries []logentry.Entry, groups []*Group) []logentry.Entry {
	for _, g := range groups {
		entries = append(entries, g.entries...)
	}
	return entries
}

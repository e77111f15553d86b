package ledger

import (
	"fmt"
	"iter"
	"math"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/logid"
)

// Snapshot is an immutable view of a table at one position. It shares the entries with the table, and so costs one pointer per in-flight
// message. It may be read while another goroutine changes the table.
type Snapshot struct {
	position cluster.Position
	entries  []*cluster.Entry
	finished remembered
	seals    Seals
}

// Snapshot returns the table as it is now.
func (t *Table) Snapshot() *Snapshot {
	return &Snapshot{position: t.position, seals: t.seals, entries: t.entries.all(), finished: t.finished.remembered()}
}

// Position is where the snapshot was taken.
func (s *Snapshot) Position() cluster.Position { return s.position }

// Seals returns the seals of the terms before the snapshot's.
func (s *Snapshot) Seals() Seals { return s.seals }

func (s *Snapshot) sort() { sortByArrival(s.entries) }

// Entries returns the messages in flight in the order in which they were received.
func (s *Snapshot) Entries() []cluster.Entry {
	s.sort()
	return copies(s.entries)
}

func copies(from []*cluster.Entry) []cluster.Entry {
	entries := make([]cluster.Entry, len(from))
	for i, e := range from {
		entries[i] = *e
	}
	return entries
}

// Chunk is a part of a snapshot. The last one carries the position and the seals.
type Chunk struct {
	Entries     []cluster.Entry
	Finished    []Finished
	First, Last bool
	Position    cluster.Position
	Seals       Seals
}

// Size returns the approximate size of the chunk on the wire, in bytes.
func (c *Chunk) Size() int {
	size := 64 // its fixed fields
	for i := range c.Entries {
		size += c.Entries[i].Size()
	}
	for i := range c.Finished {
		size += finishedSize(c.Finished[i])
	}
	return size
}

// finishedSize counts an id, its workflow, its receipt, its time, its position and the framing of these.
func finishedSize(f Finished) int {
	return len(f.MessageID) + len(f.WorkflowID) + len(f.Receipt) + len(f.Position.Term.Node) + 32
}

// Chunks splits the snapshot into chunks of at most limit bytes; a larger entry gets a chunk to itself. There is always at least one chunk.
// Iterations over the same snapshot must not run concurrently.
func (s *Snapshot) Chunks(limit int) iter.Seq[Chunk] {
	return func(yield func(Chunk) bool) {
		s.sort()
		chunk, size := Chunk{First: true}, 0
		// room reserves n bytes, yielding the current chunk first if they do not fit. It returns false if the iteration should stop.
		room := func(n int) bool {
			if size > 0 && size+n > limit {
				if !yield(chunk) {
					return false
				}
				chunk, size = Chunk{}, 0
			}
			size += n
			return true
		}
		for _, e := range s.entries {
			if !room(e.Size()) {
				return
			}
			chunk.Entries = append(chunk.Entries, *e)
		}
		for _, id := range s.finished.inOrder() {
			f := id.finished()
			if !room(finishedSize(f)) {
				return
			}
			chunk.Finished = append(chunk.Finished, f)
		}
		chunk.Last, chunk.Position, chunk.Seals = true, s.position, s.seals
		yield(chunk)
	}
}

// Restorer builds a table from the chunks of a snapshot.
type Restorer struct {
	table *Table
	begun bool
	// top is the highest index of any entry or finished id. The snapshot's position must not be lower.
	top uint64
	// term is the term of the last finished id.
	term cluster.Term
}

// NewRestorer returns a Restorer for one snapshot. The limits are those of the new table.
func NewRestorer(limits Limits) *Restorer {
	table := New(limits)
	table.finished.restoring = true
	return &Restorer{table: table}
}

// Add takes the next chunk. It returns the table for the last chunk, and nil before that. Any error is a *SnapshotError and leaves the
// Restorer unusable.
func (r *Restorer) Add(c *Chunk) (*Table, error) {
	if r.table == nil {
		return nil, &SnapshotError{Reason: "a part after the last one or after a broken one"}
	}
	table, err := r.add(c)
	if err != nil || table != nil {
		r.table = nil
	}
	return table, err
}

func (r *Restorer) add(c *Chunk) (*Table, error) {
	if c.First == r.begun {
		return nil, &SnapshotError{Reason: "the first part is missing or comes twice"}
	}
	r.begun = true
	t := r.table
	for i := range c.Entries {
		e := c.Entries[i]
		switch {
		case e.MessageID == "":
			return nil, &SnapshotError{Reason: "an entry without a message id"}
		case e.State < cluster.EntryReceived || e.State > cluster.EntryHeld:
			return nil, &SnapshotError{Reason: fmt.Sprintf("message %q is in an unknown state %d", logid.Of(e.MessageID), e.State)}
		case t.entries.get(e.MessageID) != nil:
			return nil, &SnapshotError{Reason: fmt.Sprintf("message %q comes twice", logid.Of(e.MessageID))}
		}
		if e.Payload == nil {
			e.Payload = []byte{}
		}
		r.top = max(r.top, e.Position.Index)
		t.worked.note(e.WorkflowID, e.Position, e.Changed.UnixMilli())
		t.put(nil, &e)
	}
	for _, f := range c.Finished {
		if f.MessageID == "" {
			return nil, &SnapshotError{Reason: "a finished message without an id"}
		}
		r.top = max(r.top, f.Position.Index)
		if f.Position.Term == r.term {
			f.Position.Term = r.term // share one node id string among all ids of a term
		}
		r.term = f.Position.Term
		t.worked.note(f.WorkflowID, f.Position, f.UnixMilli)
		t.finished.add(f)
	}
	if !c.Last {
		return nil, nil
	}
	if c.Position.Index < r.top || c.Position.Index == math.MaxUint64 || (c.Position.Index == 0) != c.Position.Term.IsZero() {
		return nil, &SnapshotError{Reason: fmt.Sprintf("its position %v cannot be, its last entry has index %d", c.Position, r.top)}
	}
	t.position = c.Position
	if err := checkSeals(c.Seals, c.Position); err != nil {
		return nil, err
	}
	t.seals = c.Seals
	t.finished.endRestore()
	return t, nil
}

// checkSeals checks that the seals are in order and before position.
func checkSeals(s Seals, position cluster.Position) error {
	last := cluster.Position{}
	for _, end := range s.Ends {
		if end.Index == 0 || !last.Term.Less(end.Term) || end.Index < last.Index || !end.Term.Less(position.Term) || end.Index >= position.Index {
			return &SnapshotError{Reason: fmt.Sprintf("its seal %v cannot be, it follows %v and its position is %v", end, last, position)}
		}
		last = end
	}
	if len(s.Ends) > maxSeals || position.Term.Less(s.From) {
		return &SnapshotError{Reason: fmt.Sprintf("its %d seals from term %v cannot be", len(s.Ends), s.From)}
	}
	return nil
}

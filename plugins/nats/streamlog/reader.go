package streamlog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/cachesync/translate"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Reader makes the table from the frames of the stream. It is not safe for concurrent use.
type Reader struct {
	limits ledger.Limits
	table  *ledger.Table
	// last is the sequence of the last frame that was taken.
	last uint64
	// part is the beginning of a record of a term, whose end has not come yet.
	part     []byte
	partTerm cluster.Term
	// begun is the sequence of the first frame of the last record.
	begun uint64
	// whole: a new reader that begins at the sequence from gets this table.
	whole bool
	from  uint64
	// fallback is the table from before Rewind, as long as the stream is behind it; nil otherwise.
	fallback *fallback
	// checkpoint is being read; nil between checkpoints.
	checkpoint *checkpoint
	extent     extent
	// unfinished are the sequences of the frames since the last complete checkpoint that belong to no complete record of changes, ascending.
	unfinished []uint64
}

// fallback is a table that takes the place of the stream's when the servers have lost data.
type fallback struct {
	table *ledger.Table
	// complete: the table lacks nothing. stored is the position up to which the servers have had it; a master's table may be ahead of that.
	complete bool
	stored   cluster.Position
}

// checkpoint is a table that comes in parts.
type checkpoint struct {
	from     uint64           // the sequence of its first frame
	term     cluster.Term     // of its writer
	restorer *ledger.Restorer // nil if this node has the table already
	// later are the changes that came between its parts.
	later []ledger.LogEntry
}

// extent is about how many bytes a new reader has to read: those of the last checkpoint, and of the changes since it began.
type extent struct{ checkpoint, changes int }

// NewReader returns a reader that has read nothing. The limits are those of the table.
func NewReader(limits ledger.Limits) *Reader {
	return &Reader{limits: limits, table: ledger.New(limits), whole: true}
}

// Table returns the table that the frames have built so far. After Rewind it returns the earlier table until the stream catches up. The
// reader owns it.
func (r *Reader) Table() *ledger.Table {
	if r.fallback != nil {
		return r.fallback.table
	}
	return r.table
}

// Last is the sequence of the last frame that was taken.
func (r *Reader) Last() uint64 { return r.last }

// Complete reports whether the table has all that is known to have been in the stream.
func (r *Reader) Complete() bool {
	if r.fallback != nil {
		return r.fallback.complete
	}
	return r.whole
}

// Whole reports whether a node that begins to read the stream, whose first message has a sequence, would find the same table. If not, the next
// master has to write a checkpoint first.
func (r *Reader) Whole(first uint64) bool { return r.whole && r.fallback == nil && first <= r.from }

// Needed is the sequence of the first frame that a new reader needs. A complete checkpoint has replaced those before it.
func (r *Reader) Needed() uint64 { return r.from }

// Rewind begins to read from the start, because the stream was deleted or restored. The table is kept until the stream has caught up with it.
func (r *Reader) Rewind() {
	kept := r.fallback
	if at := r.table.Position(); kept == nil && at.Index > 0 {
		kept = &fallback{table: r.table, complete: r.whole, stored: at}
	}
	*r = *NewReader(r.limits)
	r.fallback = kept
}

// SkipTo records that the stream has no message before a sequence, so the reader does not wait for one.
func (r *Reader) SkipTo(first uint64) { r.last = max(r.last, max(first, 1)-1) }

// Take applies the next frame. An error reports a gap or invalid data in the stream; the reader remains usable.
func (r *Reader) Take(sequence uint64, f *Frame) error {
	if sequence <= r.last {
		return nil
	}
	r.last = sequence
	if f.Term.IsZero() {
		return nil // Another program has written it.
	}
	if !f.Rest {
		r.begun = sequence
	}
	r.unfinished = append(r.unfinished, sequence)
	if !f.Rest || f.Term != r.partTerm {
		r.part = nil // If there is one, its writer has not lived to end the record.
	}
	if f.Rest && r.part == nil {
		return r.markIncomplete(fmt.Errorf("message %d of the stream goes on with what is not there", sequence))
	}
	body := f.Body
	if f.Rest || f.More {
		r.part, r.partTerm = append(r.part, f.Body...), f.Term
		if f.More {
			return nil
		}
		body, r.part = r.part, nil
	}
	record := &mirrorv1.ReplicateRequest{}
	if err := record.UnmarshalVT(body); err != nil {
		return r.markIncomplete(fmt.Errorf("message %d of the stream is no record: %w", sequence, err))
	}
	var err error
	switch record := record.Body.(type) {
	case *mirrorv1.ReplicateRequest_Batch:
		r.extent.changes += frameCost + len(body)
		start, _ := slices.BinarySearch(r.unfinished, r.begun)
		r.unfinished = r.unfinished[:start]
		err = r.change(translate.ToEntries(record.Batch, f.Term))
	case *mirrorv1.ReplicateRequest_Snapshot:
		err = r.restore(record.Snapshot, f.Term, len(body))
	default:
		err = r.markIncomplete(errors.New("it is neither changes nor a checkpoint"))
	}
	if r.fallback != nil && !r.table.Position().Less(r.fallback.stored) {
		r.fallback = nil
	}
	if err != nil {
		return fmt.Errorf("message %d of the stream, of term %v: %w", sequence, f.Term, err)
	}
	return nil
}

// markIncomplete notes that the stream lacks something, and returns the error the first time.
func (r *Reader) markIncomplete(err error) error {
	if !r.whole {
		return nil
	}
	r.whole = false
	return err
}

func (r *Reader) change(entries []ledger.LogEntry) error {
	if c := r.checkpoint; c != nil && c.restorer != nil && len(entries) > 0 {
		if entries[0].Position.Term == c.term {
			c.later = append(c.later, entries...)
			return nil
		}
		r.checkpoint, r.whole = nil, false // Its writer has not lived to end it.
	}
	for i := range entries {
		if err := r.apply(&entries[i]); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reader) apply(e *ledger.LogEntry) error {
	at := r.table.Position()
	if e.Position.Term.Less(at.Term) || e.Position.Term == at.Term && e.Position.Index <= at.Index {
		return nil // The table has it, or a later term has made it void.
	}
	if e.Op.Kind == cluster.OpTermBegun && e.Position.Index == 1 {
		// The log begins or restarts here: both the stream and its next writer's table were empty.
		r.table, r.whole, r.from = ledger.New(r.limits), true, r.begun
	}
	err := r.table.Apply(e)
	if err != nil && r.fallback != nil && r.fallback.table.Apply(e) == nil {
		// The next master also had changes that the stream lacked, and continues from them.
		r.table, r.fallback, r.whole = r.fallback.table, nil, false
		return nil
	}
	if err != nil {
		return r.markIncomplete(err)
	}
	return nil
}

// restore takes a part of a checkpoint.
func (r *Reader) restore(part *mirrorv1.SnapshotChunk, term cluster.Term, size int) error {
	if part.First {
		r.checkpoint, r.extent = &checkpoint{from: r.begun, term: term}, extent{}
		if r.table.Position().Less(clusterproto.ToPosition(part.Position)) {
			r.checkpoint.restorer = ledger.NewRestorer(r.limits)
		}
	}
	r.extent.checkpoint += size
	c := r.checkpoint
	if c == nil {
		return nil // Its beginning was dropped, because there is a later one.
	}
	if c.restorer != nil {
		table, err := c.restorer.Add(translate.ToChunk(part))
		if err != nil {
			r.checkpoint = nil
			return r.markIncomplete(err)
		}
		if table != nil {
			r.table = table
		}
	}
	if !part.Last {
		return nil
	}
	r.checkpoint, r.whole, r.from, r.unfinished = nil, true, c.from, nil
	return r.change(c.later)
}

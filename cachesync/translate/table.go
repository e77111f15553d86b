package translate

import (
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// ToEntries reads the entries of a batch, which follow one another in a term; nil if there are none.
func ToEntries(m *mirrorv1.Batch, term cluster.Term) []ledger.LogEntry {
	if len(m.GetEntries()) == 0 {
		return nil
	}
	entries := make([]ledger.LogEntry, len(m.Entries))
	for i, entry := range m.Entries {
		entries[i] = ledger.LogEntry{
			Position: cluster.Position{Term: term, Index: m.FirstIndex + uint64(i)}, Op: clusterproto.ToOp(entry.GetOp()),
		}
	}
	return entries
}

// FromChunk makes a message of a part of a table.
func FromChunk(from *ledger.Chunk) *mirrorv1.SnapshotChunk {
	to := &mirrorv1.SnapshotChunk{First: from.First, Last: from.Last}
	if from.Last {
		to.Position, to.Seals = from.Position.Proto(), FromSeals(from.Seals)
	}
	for i := range from.Entries {
		to.Entries = append(to.Entries, clusterproto.FromEntry(&from.Entries[i]))
	}
	for _, f := range from.Finished {
		to.Done = append(to.Done, FromFinished(f))
	}
	return to
}

// SendSnapshot passes a snapshot to send, in messages of about limit bytes.
func SendSnapshot(snapshot *ledger.Snapshot, limit int, send func(*mirrorv1.SnapshotChunk) error) error {
	for chunk := range snapshot.Chunks(limit) {
		if err := send(FromChunk(&chunk)); err != nil {
			return err
		}
	}
	return nil
}

// ToChunk reads a part of a table.
func ToChunk(from *mirrorv1.SnapshotChunk) *ledger.Chunk {
	to := &ledger.Chunk{First: from.GetFirst(), Last: from.GetLast(), Position: clusterproto.ToPosition(from.GetPosition())}
	if to.Last {
		to.Seals = ToSeals(from.GetSeals(), to.Position)
	}
	var last cluster.Term
	for _, m := range from.GetEntries() {
		e := clusterproto.ToEntry(m)
		if e.Payload == nil {
			e.Payload = []byte{} // nil would mean unchanged
		}
		e.Position.Term = interned(e.Position.Term, last)
		e.Arrival.Term = interned(e.Arrival.Term, e.Position.Term)
		last = e.Position.Term
		to.Entries = append(to.Entries, e)
	}
	for _, d := range from.GetDone() {
		to.Finished = append(to.Finished, ToFinished(d))
	}
	return to
}

// interned returns t with the node's name shared with like, if it is the same: most positions of a table are of one term.
func interned(t, like cluster.Term) cluster.Term {
	if t == like {
		return like
	}
	return t
}

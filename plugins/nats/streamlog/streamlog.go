// Package streamlog defines how the table of messages in flight is written to a stream on NATS, and read from it. It does no I/O and has no
// clock.
//
// The stream is the log of the table: records of changes, and now and then a checkpoint, which is the whole table. Everything before a
// complete checkpoint may be dropped. A record that is larger than a NATS message goes into several.
//
// The rules that keep a master that has lost its role from writing:
//
//   - Each message, a Frame, names the sequence of the frame before it, and the servers refuse it unless that is the last message.
//   - A writer sends a frame when the one before is known to be stored, and changes gather meanwhile. If it sent two, the second could come to
//     follow another writer's message that has got the sequence of the first.
//   - A new master has read the whole stream when it writes the first entry of its term, the fence. From then on all that an older master sends
//     is refused. What was confirmed to the older master stands ahead of the fence, and was read.
//   - A fence is written only by a node that has found no later term in the stream.
//
// A writer that dies can leave an unfinished checkpoint or record behind. No reader needs those frames, and once a fence follows them they cannot
// be finished any more. They are abandoned: the next writer may delete them, the last one first, when it needs their room.
package streamlog

import (
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Frame is one message of the stream: a record or a part of one.
type Frame struct {
	// After is the sequence of the message that it follows.
	After uint64
	// Term is that of its writer.
	Term cluster.Term
	// Restarts is how often the writer had restarted before (Writer.Restart).
	Restarts uint64
	// Rest is set if the record began in the previous frame, and More if it continues in the next.
	Rest, More bool
	Body       []byte

	// commits is the index up to which the log is committed when the frame is stored; 0 if it ends no record.
	commits uint64
	// replaces: the frame ends a checkpoint, so that everything before this sequence may be dropped; 0 if it does not.
	replaces uint64
}

// Sequence is the frame's sequence number in the stream once it is stored.
func (f *Frame) Sequence() uint64 { return f.After + 1 }

// Place is the end of the stream.
type Place struct {
	// First is the sequence of the first message that is there, or that of the next one if there is none.
	First uint64
	// Sequence is that of the last message, 0 in a new stream; Term and Restarts are those of its Frame, zero if there is no message, or if
	// another program has written it.
	Sequence uint64
	Term     cluster.Term
	Restarts uint64
}

// changes is the record of entries that follow one another.
func changes(entries []ledger.LogEntry) *mirrorv1.ReplicateRequest {
	batch := &mirrorv1.Batch{FirstIndex: entries[0].Position.Index, Entries: make([]*mirrorv1.LogEntry, len(entries))}
	for i := range entries {
		op := &mirrorv1.Op{}
		clusterproto.FromOp(&entries[i].Op, op)
		batch.Entries[i] = &mirrorv1.LogEntry{Op: op}
	}
	return &mirrorv1.ReplicateRequest{Body: &mirrorv1.ReplicateRequest_Batch{Batch: batch}}
}

// encode makes the bytes of a record.
func encode(record *mirrorv1.ReplicateRequest) []byte {
	body, err := record.MarshalVT()
	if err != nil {
		panic(fmt.Sprintf("streamlog: a record cannot be encoded: %v", err)) // The table takes no text that could cause this.
	}
	return body
}

// Fence returns the frame that begins a term. It follows the place up to which the reader has read.
func (r *Reader) Fence(term cluster.Term, now time.Time) *Frame {
	begun := ledger.LogEntry{
		Position: cluster.Position{Term: term, Index: r.Table().Position().Index + 1},
		Op:       cluster.Op{Kind: cluster.OpTermBegun, Time: now.UTC().Truncate(time.Millisecond)},
	}
	return &Frame{After: r.last, Term: term, Body: encode(changes([]ledger.LogEntry{begun}))}
}

// Package cachesync replicates the table of in-flight messages to every node of a cluster. The master of a term is the only writer, the
// standbys apply its log, and the next master continues from the most complete table among them.
//
// A Replicator applies changes to the table of package ledger and reaches other nodes through Peers. Discovery and the wire protocol are in
// package cachesync/peer.
package cachesync

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/loggroup"
)

// Peers is the other nodes of the cluster. All methods may be called from several goroutines.
type Peers interface {
	// Known returns a new slice of the peers that are believed to be alive. It is called with locks held and must not block on a Replicator.
	Known() []Peer
	// Changed receives a value after Known has changed. Changes in quick succession may be one value.
	Changed() <-chan struct{}
	// Replicate opens a stream to a peer and waits for the answer to the hello. It returns a *RefusedError if the peer refuses to follow,
	// and an error that wraps ErrGone if the peer's process has exited. The stream ends with ctx.
	Replicate(ctx context.Context, peer string, hello Hello) (Stream, Answer, error)
	// Pull fetches a peer's table and passes the chunks to chunk in order. If beyond is not nil, it fetches only what the peer has written
	// outside that log. The peer must already have accepted a hello of the same term.
	Pull(ctx context.Context, peer string, hello Hello, beyond *ledger.Log, chunk func(*ledger.Chunk) error) error
}

// ErrGone means that the peer's process has exited: nothing listens at its address, or it has announced its shutdown.
var ErrGone = errors.New("its process has ended")

// Peer is another node.
type Peer struct {
	ID, Address string
	// Connected reports whether the connection to the peer is currently established.
	Connected bool
	// Word is the peer's latest status report. Asked is when that report was requested, by Parts.Now, so the report is no older than Asked.
	// Asked is zero if no report was ever requested.
	Word  Word
	Asked time.Time
}

// Word is the status report that a node sends to its peers. A standby that has lost its master uses these reports to decide whether it is
// still in sync. A zero Word gives no guarantee.
type Word struct {
	// Term and Version identify the node's latest in-sync set. They are zero if it has none.
	Term    cluster.Term
	Version uint64
	// Attached is set if the node is a master or is in contact with one. Its in-sync set may then change at any time.
	Attached bool
}

// Hello is the first message that a master sends on a stream.
type Hello struct {
	Node string
	Term cluster.Term
	// Position is that of the master when its term began.
	Position cluster.Position
	// Summary is nil while the master is sealing, because it then takes a table that has precedence.
	Summary *Summary
	// Founding is that of the master's Barred.
	Founding uint64
}

// Answer is a standby's reply to a Hello.
type Answer struct {
	Position cluster.Position
	// Record is the standby's latest in-sync set.
	Record Record
	// Summary is nil if the standby does not arbitrate.
	Summary *Summary
	// Tail has the entries from Hello.Position to Position, or is nil. TakesTail is set if the standby understands Batch.Tail.
	Tail      []ledger.LogEntry
	TakesTail bool
	// TakesGroups is set by a transport that can carry Batch.Groups to this standby.
	TakesGroups bool
	// TakesPreloads is set by PreloadPeers if this standby understands them, and Batch.Preloaded.
	TakesPreloads bool
}

// Batch is a consecutive part of the log. An empty Batch is a heartbeat.
type Batch struct {
	// Groups is used with Parts.Groups and Answer.TakesGroups. Otherwise Entries has their operations.
	Groups  []*loggroup.Group
	Entries []ledger.LogEntry
	// Preloaded, unless 0, is the id of a preload. Groups then has one change, whose empty payload stands for the preloaded one.
	Preloaded uint64
	// Member is set if commits wait for the receiving standby.
	Member bool
	// Committed is the position that every in-sync standby has reached. It is sent only to members of the in-sync set.
	Committed cluster.Position
	// Record is a new in-sync set, or nil.
	Record *Record
	// Tail has entries of the previous term, in place of a snapshot. Such a batch has nothing else.
	Tail []ledger.LogEntry
}

// Stream is the replication stream from the master to one standby. One goroutine may send while another receives. The standby acknowledges
// each message exactly once. The caller may reuse a message after the send returns. There is no Close: the stream ends with the context
// that opened it. A send on an ended stream returns io.EOF, and ReceiveAck returns the cause.
type Stream interface {
	SendChunk(*ledger.Chunk) error
	SendBatch(*Batch) error
	// ReceiveAck returns the standby's position after the next message. A *RefusedError means that the standby follows a higher term now.
	ReceiveAck() (cluster.Position, error)
}

// Recorder persists in-sync sets on a quorum of voters. In a cluster without a quorum, only the mirrors store the set.
type Recorder interface {
	// Record returns nil once a majority of the voters has the record on disk. A failed call is retried; ctx is cancelled when a newer
	// record supersedes this one.
	Record(ctx context.Context, record Record) error
}

// RefusedError reports that a peer refuses to follow a master.
type RefusedError struct {
	// Peer is the node that refuses.
	Peer string
	// Term is the higher term that the peer has seen, or zero if it refuses for another reason.
	Term   cluster.Term
	Reason string
	// Precedes is set if the peer refuses because its table takes precedence over the master's.
	Precedes bool
}

func (e *RefusedError) Error() string {
	if e.Term.IsZero() {
		return fmt.Sprintf("peer %s refuses: %s", e.Peer, e.Reason)
	}
	return fmt.Sprintf("peer %s refuses: it follows the higher term %v", e.Peer, e.Term)
}

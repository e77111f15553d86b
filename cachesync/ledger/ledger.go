// Package ledger is the mirrored table of messages in flight as a pure state machine: log entries in, a
// table out. Every replica that applies the same entries holds the same table. There is no I/O here, no
// clock and no randomness: the time is inside the operations, written by the master.
//
// A Table is not safe for concurrent use. Entries that it hands out are never changed afterwards, and
// neither may the caller change their payloads; that is what makes a Snapshot cheap.
package ledger

import "github.com/understudy-ha/understudy/internal/cluster"

// Limits of one operation, in bytes. An operation beyond them is Invalid.
const (
	// MaxPayload is the largest message that can be mirrored.
	MaxPayload = 64 << 20
	// MaxText bounds ids, step ids and reasons.
	MaxText = 32 << 10
)

// LogEntry is one change at its place in the log.
type LogEntry struct {
	Position cluster.Position
	Op       cluster.Op
}

// Size is about what the entry costs in memory and on the wire, in bytes.
func (e *LogEntry) Size() int { return e.Op.Size() }

// Finished is one id of the dedupe window.
type Finished struct {
	MessageID string
	// UnixMilli is the time of cluster.OpDone.
	UnixMilli int64
	// Position is that of cluster.OpDone, or of cluster.OpElsewhere.
	Position cluster.Position
	// Elsewhere: another node has finished it, as cluster.OpElsewhere has said.
	Elsewhere bool
	// Receipt is the last receipt of its entry.
	Receipt string
}

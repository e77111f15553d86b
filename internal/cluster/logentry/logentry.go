// Package logentry has the operations of the mirror's log, which the ledger applies and package loggroup encodes.
package logentry

import (
	"hash/crc32"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Entry is one operation and its position in the log.
type Entry struct {
	Position cluster.Position
	Op       cluster.Op
	// Reception, unless 0, is the index at which this term has received the message. It is encoded in place of the id, which the ledger
	// restores.
	Reception uint64
	Excerpt   Excerpt
}

// Size returns the approximate size of the entry in memory, in bytes.
func (e *Entry) Size() int { return e.Op.Size() }

// Outcome is the result of one operation of a commit.
type Outcome struct {
	Result cluster.CommitResult
	Err    error
}

// GroupCommitter is a mirror that writes the operations of a commit as one group. It calls settle once, with an outcome for each.
type GroupCommitter interface {
	CommitGroup(term cluster.Term, changes []Entry, settle func([]Outcome))
}

// Excerpt is a range of an operation's payload that is also in the payload which it replaces. Every replica has those bytes, so they need
// not be sent or stored again. There is no excerpt if Length is 0.
type Excerpt struct {
	// At is the offset in the new payload, and From the offset in the old one.
	At, From, Length uint32
	// Checksum is the CRC-32 of the bytes. It detects a replica whose payload differs from the writer's.
	Checksum uint32
	// Omitted is set while the new payload has a gap in place of the bytes. The ledger fills it.
	Omitted bool
}

// NewExcerpt returns the excerpt for content at these offsets.
func NewExcerpt(content []byte, at, from int) Excerpt {
	return Excerpt{At: uint32(at), From: uint32(from), Length: uint32(len(content)), Checksum: crc32.ChecksumIEEE(content)}
}

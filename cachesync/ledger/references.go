package ledger

import (
	"hash/crc32"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// This file completes the operations of a group, which leave out what every replica has: the id of a message, and its original.

// receptions maps the index at which a message was received to its id.
type receptions map[uint64]string

// isReferable reports whether operations may name a message by its reception. Messages that wait are left out, because there may be
// millions. Stored logs depend on this rule. e may be nil.
func isReferable(e *cluster.Entry) bool {
	return e != nil && e.State != cluster.EntryHeld && !cluster.IsMember(e.MessageID)
}

// replace follows a change of the table. Either entry may be nil.
func (r receptions) replace(old, e *cluster.Entry) {
	switch was, is := isReferable(old), isReferable(e); {
	case is && !was:
		r[e.Arrival.Index] = e.MessageID
	case was && !is:
		delete(r, old.Arrival.Index)
	}
}

// receptionOf returns the LogEntry.Reception for an operation on a message, which may be nil. Only receptions of the current term are
// used, because the index alone is then a whole position.
func (t *Table) receptionOf(e *cluster.Entry) uint64 {
	if isReferable(e) && e.Arrival.Term == t.position.Term {
		return e.Arrival.Index
	}
	return 0
}

// resolve completes an operation. It returns its message, or nil if that is not in flight.
func (t *Table) resolve(e *LogEntry) (*cluster.Entry, error) {
	if e.Reception != 0 {
		e.Op.MessageID = t.receptions[e.Reception]
	}
	old := t.entries.get(e.Op.MessageID)
	if e.Reception != 0 && t.receptionOf(old) != e.Reception {
		return nil, invalid(&e.Op, "no message that was received at index %d is in flight", e.Reception)
	}
	if e.Excerpt.Omitted && old != nil {
		return old, insertExcerpt(e, old.Payload)
	}
	if e.Excerpt.Omitted {
		return nil, invalid(&e.Op, "its excerpt is from a message that is not in flight")
	}
	return old, nil
}

// insertExcerpt fills the gap in the payload of an operation from the previous payload.
func insertExcerpt(e *LogEntry, previous []byte) error {
	excerpt, op := &e.Excerpt, &e.Op
	end := uint64(excerpt.From) + uint64(excerpt.Length)
	if end > uint64(len(previous)) || uint64(excerpt.At)+uint64(excerpt.Length) > uint64(len(op.Payload)) {
		return invalid(op, "its excerpt is outside the payload")
	}
	content := previous[excerpt.From:end]
	if crc32.ChecksumIEEE(content) != excerpt.Checksum {
		return invalid(op, "its excerpt differs from the payload that this node has")
	}
	copy(op.Payload[excerpt.At:], content)
	excerpt.Omitted = false
	return nil
}

package ledger

import (
	"hash/crc32"
	"slices"
)

// insertExcerpt completes the payload of a log entry from which its excerpt was omitted.
func (t *Table) insertExcerpt(e *LogEntry) error {
	excerpt, op := &e.Excerpt, &e.Op
	old := t.Payload(op.MessageID)
	end := uint64(excerpt.From) + uint64(excerpt.Length)
	if end > uint64(len(old)) || uint64(excerpt.At) > uint64(len(op.Payload)) {
		return invalid(op, "its excerpt is outside the payload")
	}
	content := old[excerpt.From:end]
	if crc32.ChecksumIEEE(content) != excerpt.Checksum {
		return invalid(op, "its excerpt differs from the payload that this node has")
	}
	op.Payload = slices.Concat(op.Payload[:excerpt.At], content, op.Payload[excerpt.At:])
	excerpt.Omitted = false
	return nil
}

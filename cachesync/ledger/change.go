package ledger

import "github.com/understudy-ha/understudy/internal/cluster"

// Change is what one log entry has made of its message: all that a store needs to follow the table.
type Change struct {
	Position cluster.Position
	// MessageID is empty if the entry concerns no message.
	MessageID string
	// Entry is the message as it is now; nil if it is not in flight any more. It must not be changed.
	Entry *cluster.Entry
	// Payload: the entry's payload is another one than before.
	Payload bool
	// Finished: the id has entered the dedupe window, at UnixMilli.
	Finished  bool
	UnixMilli int64
	// Elsewhere: another node has finished it.
	Elsewhere bool
	// Receipt is that of the finished id.
	Receipt string
	// InFlight is the number of messages in flight after the change.
	InFlight int
	// Seals are set where a term begins.
	Seals *Seals
}

// Size is about what the change costs in memory, in bytes.
func (c *Change) Size() int {
	if c.Entry == nil {
		return (&cluster.Entry{MessageID: c.MessageID}).Size()
	}
	if !c.Payload {
		return c.Entry.Size() - len(c.Entry.Payload)
	}
	return c.Entry.Size()
}

// Changed says what an operation has changed. It must be the one that was applied last.
func (t *Table) Changed(op *cluster.Op) Change {
	c := Change{Position: t.position, MessageID: op.MessageID, UnixMilli: op.Time.UnixMilli(), InFlight: len(t.entries)}
	switch op.Kind {
	case cluster.OpTermBegun:
		seals := t.seals
		c.MessageID, c.Seals = "", &seals
	case cluster.OpDone:
		c.Finished, c.Receipt = true, t.Receipt(op.MessageID)
		_, c.Elsewhere = t.Finished(op.MessageID)
	case cluster.OpElsewhere:
		c.Entry = t.entries[op.MessageID]
		c.Finished, c.Elsewhere, c.Receipt = c.Entry == nil, c.Entry == nil, op.Receipt
	case cluster.OpReleased:
	default:
		c.Entry = t.entries[op.MessageID]
		c.Payload = op.Payload != nil || op.Kind == cluster.OpReceived
	}
	return c
}

package ledger

import "github.com/understudy-ha/understudy/internal/cluster"

// Change is the effect of one log entry on its message. It is all that a store needs to stay equal to the table.
type Change struct {
	Position cluster.Position
	// MessageID is empty if the entry concerns no message.
	MessageID string
	// Entry is the message's new state, or nil if it is no longer in flight. It must not be modified.
	Entry *cluster.Entry
	// Payload is set if the entry's payload has changed.
	Payload bool
	// Freed is the size of the payload that the change has removed or replaced.
	Freed int
	// Finished is set if the id has entered the dedupe window, at time UnixMilli.
	Finished  bool
	UnixMilli int64
	// Elsewhere is set if another node finished the message.
	Elsewhere bool
	// Receipt and WorkflowID are those of the finished id.
	Receipt, WorkflowID string
	// Shares is set once in sharesInterval finished ids. The store may then delete all other finished ids.
	Shares *Shares
	// InFlight is the number of messages in flight after the change.
	InFlight int
	// Seals is set only for the first entry of a term.
	Seals *Seals
}

const sharesInterval = 1024

// Size returns the approximate memory size of the change in bytes.
func (c *Change) Size() int {
	if c.Entry == nil {
		return (&cluster.Entry{MessageID: c.MessageID}).Size()
	}
	if !c.Payload {
		return c.Entry.Size() - len(c.Entry.Payload)
	}
	return c.Entry.Size()
}

// Changed returns the effect of op, which must be the operation applied last.
func (t *Table) Changed(op *cluster.Op) Change {
	c := Change{Position: t.position, MessageID: op.MessageID, UnixMilli: op.Time.UnixMilli(), InFlight: t.entries.len(), Freed: t.freed}
	switch op.Kind {
	case cluster.OpTermBegun:
		seals := t.seals
		c.MessageID, c.Seals = "", &seals
	case cluster.OpDone:
		c.Finished, c.Receipt, c.Elsewhere = true, t.Receipt(op.MessageID), t.finished.elsewhere[op.MessageID]
	case cluster.OpElsewhere:
		c.Entry = t.changed
		c.Finished, c.Elsewhere, c.Receipt = c.Entry == nil, c.Entry == nil, op.Receipt
	case cluster.OpReleased:
	default:
		c.Entry = t.changed
		c.Payload = op.Payload != nil || op.Kind == cluster.OpReceived
	}
	if c.Finished {
		if c.WorkflowID = t.finished.latest; t.finished.added%sharesInterval == 0 {
			c.Shares = t.finished.shares()
		}
	}
	return c
}

// Package recovery decides about messages that no worker has: which copy of a failed message counts, what a retry begins with, and what a
// reload does to waiting messages. Its functions are pure. Package adapter takes the claims and does the I/O.
package recovery

import (
	"cmp"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// Action is what a new master does with a message in its store.
type Action uint8

// The actions.
const (
	// Keep: the mirror holds the message too.
	Keep Action = iota
	// Remirror: the mirror has lost it, or knows it as done.
	Remirror
	// Forget: another node has retried it, or its source has delivered it again. It is removed unless it fails again.
	Forget
)

// Reconcile compares a stored message with its entry, which is nil if the mirror has none, and returns it with what the mirror knows.
// othersLed says that another node has led since the message failed, and so may have finished it.
func Reconcile(f ports.Failed, e *ports.Entry, othersLed bool) (ports.Failed, Action) {
	if e == nil {
		f.PossibleDuplicate = f.PossibleDuplicate || othersLed
		return f, Remirror
	}
	if f.Receipt, f.PossibleDuplicate = cmp.Or(e.Receipt, f.Receipt), f.PossibleDuplicate || e.PossibleDuplicate; e.State != cluster.EntryHeld {
		return f, Forget
	}
	return f, Keep
}

// Copy is a failed message as the master has it outside of its store.
type Copy struct {
	flow.Record
	// PayloadParts counts the parts of the payload.
	PayloadParts int
	// HasSplits says that parts were split off the message, HasEdit that the payload results from an operator's edit.
	HasSplits, HasEdit bool
	// Unstored is when the store failed to take that payload, in Unix nanoseconds; 0 if it has not.
	Unstored int64
}

// IsLater reports whether a record has a later failure than the store.
func IsLater(r *flow.Record, stored *ports.Failed) bool {
	reason, failed := flow.ParseReason(r.Reason)
	return failed && reason.Attempts > stored.Attempts
}

// Replaces reports whether the payload of the copy has to replace the stored one: a receiver may have its parts, which must keep their
// numbers, or the stored one is from before a split or a correction. A later edit takes precedence.
func (c *Copy) Replaces(stored *ports.Failed) bool {
	switch {
	case c.HasEdit && stored.Edited.IsZero() && IsLater(&c.Record, stored):
		return true
	case c.Payload == nil || c.Step == stored.Step:
		return false
	case !stored.Edited.IsZero():
		return stored.Edited.UnixNano() < c.Unstored
	}
	return c.Unstored != 0 || IsLater(&c.Record, stored) && (c.HasSplits || c.PossibleDuplicate && c.PayloadParts > 1)
}

// Retry returns the record that an operator's retry or release begins with. stored is nil if the store does not have the message.
func (c *Copy) Retry(stored *ports.Failed) flow.Record {
	r := c.Record
	if stored != nil {
		if r = flow.RecordOf(stored); c.Replaces(stored) {
			r.Payload, r.Step, r.PossibleDuplicate = c.Payload, c.Step, true
		}
		r.Correction, r.Receipt = c.Correction, cmp.Or(c.Receipt, stored.Receipt)
		r.InheritDoubt(&c.Record)
	}
	// The mirror has the entry as held, so the next produce has to be recorded again.
	r.State, r.PossibleDuplicate = cluster.EntryHeld, r.PossibleDuplicate || flow.MayBeSent(&c.Entry.Entry)
	return r
}

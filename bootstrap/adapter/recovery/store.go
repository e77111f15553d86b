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

// Copy is one copy of a failed message: its folder, its entry, its correction, or what a worker has.
type Copy struct {
	ports.Failed
	// Envelope and Parts are those of the payload. HasSplits says that parts were split off the message.
	Envelope  flow.Envelope
	Parts     int
	HasSplits bool
}

// Revision returns that of a copy outside of the store.
func (c *Copy) Revision() flow.Revision {
	r := flow.Revision{Edited: c.Envelope.Revision.Edited, Attempts: c.Attempts}
	if !c.Edited.IsZero() {
		r.Edited = max(r.Edited, c.Edited.UnixNano())
	}
	return r
}

// StoredRevision returns that of a folder. An edit of its files follows the one that they contained, whatever the clocks say.
func (c *Copy) StoredRevision() flow.Revision {
	r := c.Revision()
	if !c.Edited.IsZero() {
		r.Edited = max(r.Edited, c.Envelope.Revision.Edited+1)
	}
	return r
}

// StartsOver reports whether a retry may begin with the original that the payload contains.
func (c *Copy) StartsOver() bool {
	return c.Step != "" && c.Step == c.Envelope.OriginalAt && !c.HasSplits
}

// Change is what a merge does to a folder.
type Change uint8

// The changes.
const (
	Unchanged Change = iota
	// Add: the store has no readable payload.
	Add
	// Update: the folder gets the last failure and the mark, and keeps its payload.
	Update
	// Replace: it gets the payload too.
	Replace
)

// Merge joins the folder of a failed message with another copy. The result has the later failure and the later edit, and is marked if
// either copy is. With the same edit the folder keeps its payload, which has passed fewer services, unless a retry of that would repeat
// split-off parts, or could renumber parts that a receiver may have.
func Merge(folder, other *Copy) (ports.Failed, Change) {
	if folder.Payload == nil {
		return other.Failed, Add
	}
	own, its := folder.StoredRevision(), other.Revision()
	later := its.Attempts > own.Attempts || other.Term != "" // only a failure that has just happened has its term
	merged, change := folder.Failed, Unchanged
	if later {
		merged, change = other.Failed, Update
		merged.Attempts, merged.Step, merged.Payload, merged.Edited = max(own.Attempts, its.Attempts), folder.Step, folder.Payload, folder.Edited
	}
	merged.Receipt, merged.PossibleDuplicate = cmp.Or(other.Receipt, folder.Receipt), folder.PossibleDuplicate || other.PossibleDuplicate
	if merged.PossibleDuplicate != folder.PossibleDuplicate {
		change = Update
	}
	if later && its.Edited == 0 && other.Envelope.Edit != "" && folder.Edited.IsZero() { // a version up to 0.4.0 has retried an edit
		its.Edited = own.Edited + 1
	}
	keepsParts := other.HasSplits && its.Attempts == own.Attempts || later && (other.HasSplits || other.PossibleDuplicate && other.Parts > 1)
	if its.Edited > own.Edited || its.Edited == own.Edited && keepsParts && other.Step != folder.Step && other.Step != "" {
		merged.Step, merged.Payload, merged.Edited, change = other.Step, other.Payload, other.Edited, Replace
	}
	return merged, change
}

// FailedOf returns a record as the store would have it. It is the inverse of flow.RecordOf.
func FailedOf(r *flow.Record) ports.Failed {
	f := ports.Failed{
		MessageID: r.MessageID, Workflow: r.WorkflowID, Step: r.Step, Error: r.Reason, Received: r.Received, Failed: cmp.Or(r.Changed, r.Received),
		PossibleDuplicate: r.PossibleDuplicate, Payload: r.Payload, Bytes: int64(len(r.Payload)), Receipt: r.Receipt,
	}
	if reason, failed := flow.ParseReason(r.Reason); failed {
		f.ErrorStep, f.Error, f.Attempts = reason.Step, reason.Text, reason.Attempts
	}
	if r.Correction != 0 {
		f.SetEdited(r.Correction)
	}
	return f
}

// Retry returns the record that an operator's retry or release begins with. stored is nil if the store does not have the message.
func Retry(waiting *flow.Record, stored *ports.Failed) flow.Record {
	r := *waiting
	if stored != nil {
		r = flow.RecordOf(stored)
		r.Correction, r.Receipt = waiting.Correction, cmp.Or(waiting.Receipt, stored.Receipt)
	}
	// The mirror has the entry as held, so the next produce has to be recorded again.
	r.State = cluster.EntryHeld
	r.Merge(waiting)
	return r
}

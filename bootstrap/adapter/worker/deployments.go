package worker

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// deploymentNotes are the notes of a message that continues in another version of the adapter file. They record what its envelope cannot
// show: which new steps may have written it, and which removed services it has left out. A step is an index of flow.Policy.Writers.
type deploymentNotes struct {
	notes   messageNotes
	policy  *flow.Policy
	payload *payload.Payload
	// resumed is false for a new delivery, which needs no such notes.
	resumed bool
}

func (t *task) deploymentNotes() deploymentNotes {
	return deploymentNotes{notes: messageNotes{t}, policy: &t.loop.Workflow.Policy, payload: t.payload, resumed: t.record != nil}
}

// knownWriters returns the steps that may have written the message.
func (d deploymentNotes) knownWriters() []ports.Writer {
	if writers, noted := record.ParseWriters(d.notes.Get(record.WritersNote)); noted {
		return writers
	}
	return d.payload.Envelope.Writers
}

// NotedWriters returns the record.WritersNote of a message, or nil if it has none.
func (t *Term) NotedWriters(id string) []ports.Writer {
	writers, _ := record.ParseWriters(t.notes.read(id, record.WritersNote))
	return writers
}

// newWriters returns the writers of a step that the message has not met.
func (d deploymentNotes) newWriters(step int) []ports.Writer {
	if !d.resumed || d.payload.Envelope.Route == "" {
		return nil
	}
	known := d.knownWriters()
	return slices.DeleteFunc(slices.Clone(d.policy.Writers[step]), func(w ports.Writer) bool { return d.isAmong(known, w) })
}

func (d deploymentNotes) skippedKey() string {
	return record.SkippedNote(d.payload.Envelope.Route, d.payload.Saved().Step)
}

// skipped returns the recorded flow.Bookmark.Skipped.
func (d deploymentNotes) skipped() int { return record.ParseSkipped(d.notes.Get(d.skippedKey())) }

// newSkips returns what skipped has to be before a step gets the message, or 0 if it needs no change.
func (d deploymentNotes) newSkips(step int) int {
	if !d.resumed {
		return 0
	}
	if count := d.policy.Skipped(bookmarkOf(d.payload), step); count > d.skipped() {
		return count
	}
	return 0
}

// areCurrent reports whether a step may get the message without an update.
func (d deploymentNotes) areCurrent(step int) bool {
	return len(d.newWriters(step)) == 0 && d.newSkips(step) == 0
}

// update commits the notes before a step gets the message, so that the next version of the file detects a change of its keys too.
func (d deploymentNotes) update(step int) error {
	if count := d.newSkips(step); count > 0 {
		if err := d.notes.Set(d.skippedKey(), record.EncodeSkipped(count)); err != nil {
			return err
		}
	}
	added := d.newWriters(step)
	if len(added) == 0 {
		return nil
	}
	return d.notes.Set(record.WritersNote, record.EncodeWriters(d.writersAfter(added)))
}

// writersAfter returns the known writers with the added ones, and without those that they replace: the receiver of such a writer now gets
// the message under other keys, so a return to its keys is a change too. A writer that was only removed stays known.
func (d deploymentNotes) writersAfter(added []ports.Writer) []ports.Writer {
	own := slices.Concat(d.policy.Writers...)
	known := slices.Concat(d.knownWriters(), added)
	return slices.DeleteFunc(slices.Clone(known), func(old ports.Writer) bool {
		hasSuccessor := slices.ContainsFunc(added, func(w ports.Writer) bool { return w.Receiver == old.Receiver })
		isPending := slices.ContainsFunc(own, func(w ports.Writer) bool { return w.Receiver == old.Receiver && !d.isAmong(known, w) })
		return hasSuccessor && !isPending && !d.isAmong(own, old)
	})
}

func (d deploymentNotes) isAmong(all []ports.Writer, w ports.Writer) bool {
	positional := record.IsPositional(d.payload.Format())
	return slices.ContainsFunc(all, func(other ports.Writer) bool { return w.SameKeys(other, positional) })
}

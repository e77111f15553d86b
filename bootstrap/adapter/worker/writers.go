package worker

import (
	"encoding/json"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// writersNote is the key of the note that replaces flow.Envelope.Writers once a message has continued in another version of the adapter file.
const writersNote = "(writers)"

// knownWriters returns the steps that may have written the message.
func (t *task) knownWriters() (writers []ports.Writer) {
	if note := (messageNotes{t}).Get(writersNote); note == "" || json.Unmarshal([]byte(note), &writers) != nil {
		return t.content.envelope.Writers
	}
	return writers
}

// newWriters returns those of a step that a resumed message has not met. step is an index of flow.Policy.Writers.
func (t *task) newWriters(step int) []ports.Writer {
	if t.record == nil || t.content.envelope.Route == "" {
		return nil
	}
	known := t.knownWriters()
	return slices.DeleteFunc(slices.Clone(t.loop.Workflow.Policy.Writers[step]), func(w ports.Writer) bool {
		return slices.ContainsFunc(known, func(k ports.Writer) bool { return w.SameKeys(k, t.content.format < component.FormatKeys) })
	})
}

// noteWriters records the newWriters before they write, so that the next version of the file detects a change of their keys too.
func (t *task) noteWriters(step int) error {
	added := t.newWriters(step)
	if len(added) == 0 {
		return nil
	}
	text, _ := json.Marshal(slices.Concat(t.knownWriters(), added)) // it has only strings
	return messageNotes{t}.Set(writersNote, string(text))
}

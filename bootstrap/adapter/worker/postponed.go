package worker

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The text of a failure outlives the mirror: it is also in the store and in backups. So a later attempt needs the record.PostponedNote.
// Without it, the message may have been delivered meanwhile, or overtaken by writes of which there is no record.

// notePostponement updates that note for a message that the store has taken. The commit of its hold covers the change.
func (l *Loop) notePostponement(f *ports.Failed) {
	t, id := l.term, f.MessageID
	if _, is := record.CutPostponed(f.Error); !is {
		t.EndPostponement(id)
		return
	}
	if t.Understood() >= component.FormatUniform { // an older master would keep the note, but record no later writes
		t.sendMemos(t.notes.change(nil, id, record.PostponedNote, l.Workflow.Config.ID))
	}
	t.notes.put(id, record.PostponedNote, l.Workflow.Config.ID)
}

// HasPostponement reports whether a message has the record.PostponedNote.
func (t *Term) HasPostponement(id string) bool { return t.notes.get(record.PostponedNote, id) != "" }

// EndPostponement removes the record.PostponedNote of a message, if it has one.
func (t *Term) EndPostponement(id string) {
	if t.HasPostponement(id) {
		t.sendMemos(t.notes.change(nil, id, record.PostponedNote, ""))
		t.notes.put(id, record.PostponedNote, "")
	}
}

package worker

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
)

func TestInheritedNotesLastAsLongAsTheirReaders(t *testing.T) {
	var entries []ports.Entry
	for _, id := range []string{record.NoteMemo("done", "k"), record.NoteMemo("open", "k"), record.NoteMemo("split", "k"), "open", "split!1.1", "split!1.2"} {
		entries = append(entries, ports.Entry{Entry: cluster.Entry{MessageID: id, Payload: []byte("branch")}})
	}
	term := &Term{}
	for id := range term.InheritNotes(entries) {
		if removed := term.notes.forget(id) != nil; removed != (id == "done") {
			t.Errorf("%s: removed is %t", id, removed)
		}
	}
	for _, id := range []string{"open", "split!1.1", "split!1.2"} {
		if text := term.notes.get("k", lineage(id)...); text != "branch" {
			t.Errorf("%s reads %q", id, text)
		}
		term.notes.forget(id)
	}
	if len(term.notes.byMessage) > 0 {
		t.Error("left:", term.notes.byMessage)
	}
}

func TestInterruptedNoteIsReplacedAndRemoved(t *testing.T) {
	term := &Term{}
	if term.notes.reserve("m", "branch") || term.notes.get("branch", "m") != "" {
		t.Error("a note counts before it is committed")
	}
	if !term.notes.reserve("m", "branch") || term.notes.forget("m") == nil {
		t.Error("the mirror keeps the note of the interrupted write")
	}
}

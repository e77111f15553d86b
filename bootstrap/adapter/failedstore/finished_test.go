package failedstore_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// answers is a mirror that gives one answer, and notes what it was asked.
type answers struct {
	finished []string
	held     cluster.HeldMessages
	err      error
	// during is done while it is asked; nil for nothing.
	during func()

	ids    []string
	before cluster.HeldMessages
}

func (a *answers) ask(_ context.Context, ids []string, before cluster.HeldMessages) ([]string, cluster.HeldMessages, error) {
	slices.Sort(ids)
	a.ids, a.before = ids, before
	if a.during != nil {
		a.during()
	}
	return a.finished, cluster.HeldMessages{Position: a.held.Position, IDs: slices.Clone(a.held.IDs)}, a.err
}

func at(term, index uint64) cluster.Position {
	return cluster.Position{Term: cluster.Term{Number: term, Node: "b"}, Index: index}
}

// fill opens a store with messages.
func fill(t *testing.T, dir string, ids ...string) *failedstore.Store {
	t.Helper()
	s := open(t, dir, generous)
	for _, id := range ids {
		if err := s.Put(t.Context(), failed(t, id, "content of "+id)); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// has wants a store to have just these messages.
func has(t *testing.T, s *failedstore.Store, want ...string) {
	t.Helper()
	list, err := s.List(t.Context())
	var got []string
	for _, f := range list {
		got = append(got, f.MessageID)
	}
	if slices.Sort(got); err != nil || !slices.Equal(got, want) {
		t.Errorf("it has %v, %v; want %v", got, err, want)
	}
}

// What the mirror proves to be finished goes, everything else stays, and what the mirror had is known after a crash.
func TestRemoveFinished(t *testing.T) {
	dir := t.TempDir()
	s := fill(t, dir, "a", "b", "c", "no text \xff")
	mirror := &answers{held: cluster.HeldMessages{Position: at(1, 7), IDs: []string{"b", "a"}}}
	compare := func(removed ...string) {
		t.Helper()
		got, err := s.RemoveFinished(t.Context(), mirror.ask)
		if !errors.Is(err, mirror.err) || !slices.Equal(got, removed) {
			t.Errorf("removed %v, %v; want %v", got, err, removed)
		}
	}
	compare()
	if !slices.Equal(mirror.ids, []string{"a", "b", "c"}) || len(mirror.before.IDs) != 0 {
		t.Errorf("asked about %v, held before %v", mirror.ids, mirror.before)
	}
	cutOff := filepath.Join(dir, "..held.json-123")
	if err := os.WriteFile(cutOff, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s = open(t, dir, generous) // the node has crashed while it wrote that down
	if _, err := os.Stat(cutOff); !os.IsNotExist(err) {
		t.Errorf("what was not finished is there: %v", err)
	}
	if term := s.MirroredIn(); term != at(1, 7).Term {
		t.Errorf("the mirror had them in term %v", term)
	}
	known := cluster.HeldMessages{Position: at(1, 7), IDs: []string{"a", "b"}}
	mirror.held = cluster.HeldMessages{} // and its mirror is empty, until it has met the others
	for range 2 {
		compare()
		if !reflect.DeepEqual(mirror.before, known) {
			t.Errorf("held before %v, want %v", mirror.before, known)
		}
	}
	mirror.err = errors.New("it does not answer")
	compare()
	has(t, s, "a", "b", "c", "no text \xff")
	*mirror = answers{finished: []string{"a"}, held: cluster.HeldMessages{Position: at(2, 9), IDs: []string{"b"}}}
	compare("a")
	has(t, s, "b", "c", "no text \xff")
	if text, err := os.ReadFile(filepath.Join(dir, ".held.json")); err != nil ||
		string(text) != `{"version":1,"term":2,"node":"b","index":9,"messages":["b"]}`+"\n" {
		t.Errorf("%s, %v", text, err)
	}
}

// A message that fails under the id of an earlier one is another message: the end of the earlier one does not remove it.
func TestFailedUnderAnOldID(t *testing.T) {
	dir := t.TempDir()
	s := fill(t, dir, "a", "b")
	replace := func() {
		if err := errors.Join(s.Remove(t.Context(), "a"), s.Put(t.Context(), failed(t, "a", "new"))); err != nil {
			t.Fatal(err)
		}
	}
	mirror := &answers{held: cluster.HeldMessages{Position: at(1, 7), IDs: []string{"a", "b"}}}
	if _, err := s.RemoveFinished(t.Context(), mirror.ask); err != nil {
		t.Fatal(err)
	}
	replace()
	s = open(t, dir, generous) // the node crashes before it has asked again
	mirror.during = replace
	mirror.finished = []string{"a"}
	if removed, err := s.RemoveFinished(t.Context(), mirror.ask); err != nil || len(removed) != 0 {
		t.Errorf("removed %v, %v", removed, err)
	}
	if !slices.Equal(mirror.before.IDs, []string{"b"}) {
		t.Errorf("held before: %v", mirror.before.IDs)
	}
	has(t, s, "a", "b")
}

// A file that is damaged or of a later version costs what it was for, and nothing else.
func TestUnreadableHeldFile(t *testing.T) {
	for _, text := range []string{"", "{", `{"version": 2, "messages": ["a"]}`} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, ".held.json"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s := fill(t, dir, "a")
		mirror := &answers{finished: []string{"a"}}
		if removed, err := s.RemoveFinished(t.Context(), mirror.ask); err != nil || len(removed) != 1 || len(mirror.before.IDs) != 0 {
			t.Errorf("%q: removed %v, %v; held before %v", text, removed, err, mirror.before)
		}
		has(t, s)
	}
}

package replaced_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/replaced"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// master is a book, and the mirror that gets its changes.
type master struct {
	*replaced.Book
	limits replaced.Limits
	notes  map[string]string
	pages  map[int64]string
	number int64
}

func newMaster(limits replaced.Limits) *master {
	return &master{Book: replaced.Open(limits, nil, nil), limits: limits, notes: map[string]string{}, pages: map[int64]string{}}
}

// commit returns the number of changes.
func (m *master) commit() int {
	changes := m.TakeChanges()
	for _, c := range changes {
		switch {
		case c.Message != "":
			m.notes[c.Message] = c.Text
		case c.Text == "":
			delete(m.pages, c.Page)
		default:
			m.pages[c.Page] = c.Text
		}
	}
	return len(changes)
}

func (m *master) write(v replaced.Version, targets ...ports.Digest) {
	m.number++
	m.End(m.Begin(replaced.Write{Version: v, Targets: targets}), m.number, targets)
}

func (m *master) forget(id string) {
	m.Forget(id)
	delete(m.notes, id)
}

// takeOver replaces the book by what the mirror has of it.
func (m *master) takeOver(t *testing.T) {
	t.Helper()
	m.commit()
	var pages []replaced.Page
	var waiters []replaced.Waiter
	for number, text := range m.pages {
		workflow, page, ok := replaced.ParsePage(&ports.Entry{Entry: cluster.Entry{MessageID: replaced.PageMemo("w", number), Payload: []byte(text)}})
		if !ok || workflow != "w" {
			t.Fatalf("the page %s cannot be read", text)
		}
		pages = append(pages, page)
	}
	for id, text := range m.notes {
		w, ok := replaced.ParseWaiter(id, text)
		if !ok {
			t.Fatalf("the note %s cannot be read", text)
		}
		waiters = append(waiters, w)
	}
	m.Book = replaced.Open(m.limits, pages, waiters)
}

func version(stamp int64) replaced.Version {
	return replaced.Version{Stamp: stamp, ID: strconv.FormatInt(stamp, 10)}
}

// The model remembers every write. A verdict never allows a retry that the model refuses, and never names a write that did not take place.
// It is Unknown only for a target that the failure did not show, and only after the log has overflowed.
func TestVerdictsAgreeWithAModel(t *testing.T) {
	for seed := range uint64(60) {
		random, limits := rand.New(rand.NewPCG(seed, 0)), replaced.Limits{Pages: 8, Targets: 12}
		if seed%2 == 0 {
			limits = replaced.DefaultLimits
		}
		m, newest, waiting := newMaster(limits), map[ports.Digest]int64{}, map[int64]ports.Digest{}
		watched := map[int64]bool{}
		for stamp := int64(1); stamp < 200; stamp++ {
			target, failed := ports.Digest(random.IntN(30)), slices.Sorted(maps.Keys(waiting))
			switch action := random.IntN(20); {
			case action == 0:
				m.takeOver(t)
			case action < 3:
				w := replaced.Waiter{Version: version(stamp)}
				if waiting[stamp], watched[stamp] = target, action == 1; watched[stamp] {
					w.Targets = replaced.Targets{target}
				}
				m.Wait(w)
			case action < 5 && len(failed) > 0:
				old := failed[random.IntN(len(failed))]
				target = waiting[old]
				verdict, isOutdated := m.Check(version(old), []ports.Digest{target}), newest[target] > old
				mayBeUnknown := !watched[old] && limits != replaced.DefaultLimits
				if verdict.Unknown && !mayBeUnknown || verdict.Newer != "" && !isOutdated || isOutdated && verdict == (replaced.Verdict{}) {
					t.Fatalf("seed %d: message %d has %+v, and the newest write is %d", seed, old, verdict, newest[target])
				}
				m.write(version(old), target)
				m.forget(version(old).ID)
				newest[target] = max(newest[target], old)
				delete(waiting, old)
			default:
				m.write(version(stamp), target)
				newest[target] = stamp
			}
			if m.commit(); len(m.pages) > limits.Pages || len(waiting) == 0 && len(m.pages) > 0 {
				t.Fatalf("seed %d: the mirror has %d pages for %d messages", seed, len(m.pages), len(waiting))
			}
		}
	}
}

func TestWritesReachTheMirrorOnlyWhileAMessageNeedsThem(t *testing.T) {
	m := newMaster(replaced.Limits{Pages: 2, Targets: 10})
	if m.write(version(1), 7); m.commit() > 0 {
		t.Error("a write is mirrored although no message has failed")
	}
	m.Wait(replaced.Waiter{Version: version(2), Targets: replaced.Targets{7}})
	for stamp := range int64(3) {
		m.write(version(3+stamp), 8)
	}
	m.commit()
	if m.write(version(6), 9); m.commit() > 0 || len(m.pages) > 0 {
		t.Errorf("the log is mirrored although it is of no use any more: %v", m.pages)
	}
	m.write(version(7), 7)
	m.takeOver(t)
	if got := m.Check(version(2), []ports.Digest{7}); got != (replaced.Verdict{Newer: "7"}) {
		t.Errorf("its own target: %+v", got)
	}
	if got := m.Check(version(2), []ports.Digest{5}); got != (replaced.Verdict{Unknown: true}) {
		t.Errorf("another target, as after an edit: %+v", got)
	}
}

func TestWritesBeforeTheFailureAndUnderWay(t *testing.T) {
	part := func(number string) replaced.Version { return replaced.Version{Stamp: 5, ID: "5!1." + number} }
	for name, c := range map[string]struct {
		writer, failed replaced.Version
		outdated       bool
	}{
		"an earlier message":      {version(4), version(5), false},
		"a later message":         {version(6), version(5), true},
		"the message itself":      {version(5), version(5), false},
		"the rest of its message": {version(5), part("2"), true},
		"an earlier part":         {part("1"), part("2"), false},
		"a later part":            {part("3"), part("2"), true},
	} {
		m, target := newMaster(replaced.DefaultLimits), []ports.Digest{7}
		page := m.Begin(replaced.Write{Version: c.writer, Targets: target})
		underWay := m.Check(c.failed, target)
		m.End(page, 1, target)
		m.Wait(replaced.Waiter{Version: c.failed, Targets: target})
		m.takeOver(t)
		if written := m.Check(c.failed, target); written != underWay || (written.Newer != "") != c.outdated {
			t.Errorf("%s: %+v while it is under way, and %+v afterwards", name, underWay, written)
		}
	}
}

func TestRefusedWriteOutdatesNothing(t *testing.T) {
	m, target := newMaster(replaced.DefaultLimits), []ports.Digest{7}
	m.Wait(replaced.Waiter{Version: version(1), Targets: target})
	m.End(m.Begin(replaced.Write{Version: version(2), Targets: target}), 1, nil)
	m.takeOver(t)
	if got := m.Check(version(1), target); got != (replaced.Verdict{}) {
		t.Errorf("%+v", got)
	}
}

func TestWriteUnderWayAtACrashCountsAsMade(t *testing.T) {
	m, target := newMaster(replaced.DefaultLimits), []ports.Digest{7}
	m.Wait(replaced.Waiter{Version: version(1), Targets: target})
	refused := m.Begin(replaced.Write{Version: version(2), Targets: target})
	m.Begin(replaced.Write{Version: version(3), Targets: target})
	m.End(refused, 1, nil)
	for range 2 {
		m.takeOver(t)
		if got := m.Check(version(1), target); got.Newer != "3" {
			t.Errorf("%+v", got)
		}
	}
}

package counters_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/counters"
)

var seeds = flag.Uint64("seeds", 2000, "the number of simulated runs")

// flaw is a rule that the simulated master breaks on purpose.
type flaw string

const (
	usesBeforeCommit  flaw = "a number is used before its commit"
	releasesFirst     flaw = "old memos are released before the new one exists"
	ignoresIncomplete flaw = "an incomplete mirror is ignored"
	ignoresSetbacks   flaw = "a restore is ignored"
	forgetsDoubt      flaw = "the doubt is not committed"
)

// mirror has the committed memos.
type mirror struct {
	memos map[string][]byte
	doubt string
}

func (m mirror) clone() mirror { return mirror{maps.Clone(m.memos), m.doubt} }

// request is a change of a counter that waits for the mirror. count is 0 for a raise.
type request struct {
	name         string
	first, count uint64
	ticket       counters.Ticket
}

type master struct {
	book    *counters.Book
	waiting []request
	// writes are on their way to the mirror, in any order.
	writes []counters.Write
}

// world is a cluster with its receivers.
type world struct {
	*rand.Rand
	flaw   flaw
	terms  int
	master *master
	// cutOff is the previous master. It commits nothing, but may return with its memos.
	cutOff         *master
	mirror, backup mirror
	setback        string
	// given has the numbers that the receivers have.
	given map[string]map[uint64]bool
	// suspended has the counters that may wait: there was a loss since they were last raised.
	suspended map[string]bool
}

func names() []string { return []string{"invoices", "edi"} }

func (w *world) takeOver(incomplete bool) {
	w.terms++
	w.cutOff, w.master = w.master, &master{book: counters.New(fmt.Sprintf("%d:n", w.terms))}
	for _, id := range slices.Sorted(maps.Keys(w.mirror.memos)) {
		w.master.book.Inherit(id, w.mirror.memos[id])
	}
	start := counters.Start{Doubt: w.mirror.doubt, Incomplete: incomplete && w.flaw != ignoresIncomplete}
	if w.flaw != ignoresSetbacks {
		start.Setback = w.setback
	}
	if doubt := w.master.book.Begin(start); doubt != "" && w.flaw != forgetsDoubt {
		w.mirror.doubt = doubt
	}
}

// loseMirror goes back to an earlier mirror, by a restore or by a takeover of a node that was not in sync.
func (w *world) loseMirror() {
	w.mirror = w.backup.clone()
	for _, name := range names() {
		w.suspended[name] = true
	}
	isRestore := w.IntN(2) == 0
	if isRestore {
		w.setback = fmt.Sprint("restore ", w.terms)
	}
	w.takeOver(!isRestore)
	w.cutOff = nil
}

func (w *world) take(name string) error {
	m, count := w.master, 1+w.Uint64N(3)
	first, ticket, err := m.book.Take(name, count)
	if errors.Is(err, counters.ErrWaits) && w.suspended[name] {
		return nil
	} else if err != nil {
		return fmt.Errorf("%s gives no number: %w", name, err)
	}
	r := request{name, first, count, ticket}
	if w.flaw == usesBeforeCommit {
		return w.use(r)
	}
	m.waiting = append(m.waiting, r)
	return nil
}

// raise is an operator who has asked the receivers.
func (w *world) raise(name string) error {
	next := w.master.book.Status(name).Next
	for number := range w.given[name] {
		next = max(next, number+1)
	}
	ticket, err := w.master.book.Raise(name, next+w.Uint64N(2))
	w.master.waiting = append(w.master.waiting, request{name: name, ticket: ticket})
	return err
}

func (w *world) use(r request) error {
	if r.count == 0 {
		w.suspended[r.name] = false
	}
	for number := r.first; number < r.first+r.count; number++ {
		if w.given[r.name][number] || number == 0 {
			return fmt.Errorf("%s gives %d again", r.name, number)
		}
		w.given[r.name][number] = true
	}
	return nil
}

// advance lets a request begin a write, or end.
func (w *world) advance() error {
	m := w.master
	if len(m.waiting) == 0 {
		return nil
	}
	i := w.IntN(len(m.waiting))
	r := m.waiting[i]
	if write, needed := m.book.Unsaved(r.ticket); needed {
		m.writes = append(m.writes, write)
		return nil
	}
	m.waiting = slices.Delete(m.waiting, i, i+1)
	return w.use(r)
}

// deliver lets a write reach the mirror. The write, its answer and its releases can each be lost.
func (w *world) deliver() {
	m := w.master
	if len(m.writes) == 0 {
		return
	}
	i := w.IntN(len(m.writes))
	write := m.writes[i]
	m.writes = slices.Delete(m.writes, i, i+1)
	release := func() {
		for _, id := range write.Replaces {
			delete(w.mirror.memos, id)
		}
	}
	if w.flaw == releasesFirst {
		release()
	}
	if w.IntN(8) == 0 {
		return
	}
	w.mirror.memos[write.ID] = write.Payload
	if w.IntN(8) == 0 {
		return
	}
	m.book.Saved(write)
	if w.IntN(8) > 0 {
		w.mirror.memos[write.ID] = write.Confirmation
		release()
	}
}

func (w *world) adopt() error {
	if w.cutOff == nil {
		return nil
	}
	for _, write := range w.cutOff.writes {
		w.mirror.memos[write.ID] = write.Payload
		if both, overlaps := w.master.book.Adopt(write.ID, write.Payload); overlaps {
			return fmt.Errorf("a false report of two masters: %+v", both)
		}
	}
	w.cutOff = nil
	return nil
}

func (w *world) step() error {
	name := names()[w.IntN(len(names()))]
	switch n := w.IntN(100); {
	case n < 20:
		return w.take(name)
	case n < 55:
		return w.advance()
	case n < 85:
		w.deliver()
	case n < 90:
		return w.raise(name)
	case n < 94:
		w.takeOver(false)
	case n < 97:
		return w.adopt()
	case n < 99:
		w.backup = w.mirror.clone()
	default:
		w.loseMirror()
	}
	return nil
}

func simulate(seed uint64, broken flaw) (given int, _ error) {
	w := &world{
		Rand: rand.New(rand.NewPCG(seed, 1)), flaw: broken, mirror: mirror{memos: map[string][]byte{}},
		given: map[string]map[uint64]bool{}, suspended: map[string]bool{},
	}
	for _, name := range names() {
		w.given[name] = map[uint64]bool{}
	}
	w.backup = w.mirror.clone()
	w.takeOver(false)
	for step := range 400 {
		if err := w.step(); err != nil {
			return 0, fmt.Errorf("seed %d, step %d: %w", seed, step, err)
		}
	}
	return len(w.given[names()[0]]), nil
}

// TestSimulation requires that no number is given twice, and that a counter waits only between a loss and its raise.
func TestSimulation(t *testing.T) {
	var total uint64
	for seed := range *seeds {
		given, err := simulate(seed, "")
		if err != nil {
			t.Fatal(err)
		}
		total += uint64(given)
	}
	if total < 10**seeds {
		t.Errorf("only %d numbers were given in %d runs", total, *seeds)
	}
}

func TestFlawsAreNoticed(t *testing.T) {
	for _, broken := range []flaw{usesBeforeCommit, releasesFirst, ignoresIncomplete, ignoresSetbacks, forgetsDoubt} {
		var err error
		for seed := uint64(0); seed < 2000 && err == nil; seed++ {
			_, err = simulate(seed, broken)
		}
		if err == nil {
			t.Errorf("not noticed: %s", broken)
		}
	}
}

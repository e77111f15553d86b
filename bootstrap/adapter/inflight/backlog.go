package inflight

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// backlog stands for the failed messages that the table does not have yet.
type backlog struct {
	families []uint64
	// filter has a bit for each family, which spares most ids the search. A map would take too long to build.
	filter []uint64
	// searches counts those of families. Many of them, as for the memos of the messages, use sorted instead.
	searches atomic.Int64
	sorted   func() []uint64
	counts   map[string]uint64
	// postponed counts those of each workflow that get another attempt. Guarded by Table.mu.
	postponed map[string]int
	load      func(*Table)
	// begun is set by the goroutine that loads, which then closes done.
	begun atomic.Bool
	done  chan struct{}
}

func (b *backlog) place(family uint64) (word *uint64, bit uint64) {
	return &b.filter[family/64%uint64(len(b.filter))], 1 << (family % 64)
}

// Defer gives an empty table a cluster.Backlog. Any method that is called with an id of its families first waits for Complete, so no caller
// takes a failed message for a new one. Count includes the backlog at once, and Each only after Complete.
//
// load is called once, and puts the messages into the table that it is given.
func (t *Table) Defer(families []uint64, counts map[string]uint64, load func(*Table)) {
	b := &backlog{families: families, filter: make([]uint64, len(families)+1), counts: counts, load: load, done: make(chan struct{})}
	b.postponed = map[string]int{}
	for _, family := range families {
		word, bit := b.place(family)
		*word |= bit
	}
	b.sorted = sync.OnceValue(func() []uint64 { return slices.Sorted(slices.Values(families)) })
	t.backlog.Store(b)
}

// IsDeferred reports whether an id belongs to a family that has not been loaded yet.
func (t *Table) IsDeferred(id string) bool {
	b := t.backlog.Load()
	if b == nil {
		return false
	}
	family := cluster.Family(id)
	word, bit := b.place(family)
	if *word&bit == 0 || b.searches.Add(1) < 200 {
		return *word&bit != 0 && slices.Contains(b.families, family)
	}
	_, found := slices.BinarySearch(b.sorted(), family)
	return found
}

// Complete loads the backlog, or waits for the goroutine that does.
func (t *Table) Complete() {
	switch b := t.backlog.Load(); {
	case b == nil:
	case b.begun.Swap(true):
		<-b.done
	default:
		loaded := &Table{rows: make(map[string]*row, len(b.families)), counts: map[string]*[flow.Statuses]int{}}
		b.load(loaded)
		t.merge(loaded)
		close(b.done)
	}
}

// lockFor takes the lock when the table has all that is known about an id.
func (t *Table) lockFor(id string) {
	if t.IsDeferred(id) {
		t.Complete()
	}
	t.mu.Lock()
}

// merge ends the backlog. The two tables have no id in common. It copies the rows of t, which are few.
func (t *Table) merge(loaded *Table) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(loaded.lines) > 0 {
		for id, r := range loaded.rows {
			t.updateLineLocked(id, r)
		}
	}
	for _, p := range loaded.postponed {
		t.addPostponedLocked(p)
	}
	maps.Copy(loaded.rows, t.rows)
	for workflow, counts := range t.counts {
		if more := loaded.counts[workflow]; more != nil {
			for status, n := range more {
				counts[status] += n
			}
		}
		loaded.counts[workflow] = counts
	}
	for workflow, more := range loaded.tallies {
		tally := t.tallyLocked(workflow)
		tally.Unfinished = tally.Unfinished.Plus(more.Unfinished)
	}
	t.rows, t.counts = loaded.rows, loaded.counts
	t.backlog.Store(nil)
}

package cachesync

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// A backlog is a slice of entries, whatever blocks it has.
func TestBacklogKeepsWhatIsNeeded(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	b := backlog{before: 7}
	var want []ledger.LogEntry // after b.before
	for next := uint64(8); next < 20_000; {
		for range random.IntN(3 * blockEntries) {
			e := ledger.LogEntry{Position: cluster.Position{Index: next}, Op: cluster.Op{Payload: make([]byte, random.IntN(100))}}
			b.push(e)
			want, next = append(want, e), next+1
		}
		n := random.IntN(len(want) + 1)
		if random.IntN(3) == 0 {
			n = min(n, 3)
		}
		b.dropTo(b.before + uint64(n))
		want = want[n:]
		if b.last() != next-1 || b.before != next-1-uint64(len(want)) {
			t.Fatalf("it has %d to %d, want %d up to %d", b.before, b.last(), len(want), next-1)
		}
		skip, limit := random.IntN(len(want)+1), random.IntN(100_000)
		size, batch := 0, 0
		for i := range want[skip:] {
			if n := want[skip+i].Size(); batch == i && (i == 0 || size+n <= limit) {
				batch++
			}
			size += want[skip+i].Size()
		}
		if got := b.after(b.before + uint64(skip)); got != size {
			t.Fatalf("%d bytes after %d, want %d", got, skip, size)
		}
		got, _ := b.take(nil, b.before+uint64(skip), limit)
		if !slices.EqualFunc(got, want[skip:skip+batch], func(a, b ledger.LogEntry) bool { return a.Position == b.Position }) {
			t.Fatalf("%d entries taken after %d, want %d", len(got), skip, batch)
		}
	}
	if b.dropTo(b.last()); b.after(b.before) != 0 {
		t.Error("something is left")
	}
	for _, block := range append(b.blocks.all(), b.spare...) {
		if slices.ContainsFunc(block, func(e logged) bool { return e.Op.Payload != nil }) {
			t.Fatal("the payload of a forgotten entry is kept")
		}
	}
}

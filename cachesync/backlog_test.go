package cachesync

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/loggroup"
)

// backlogOfTens has the indexes 11 to 40 in three groups of this size.
func backlogOfTens() (b *backlog, size int) {
	b = &backlog{before: 10}
	for range 3 {
		entries := make([]ledger.LogEntry, 10)
		for i := range entries {
			entries[i].Position.Index = b.last() + 1 + uint64(i)
		}
		b.push(loggroup.Of(entries...))
	}
	return b, b.size / 3
}

func TestBacklogContinuesFromAnyIndex(t *testing.T) {
	b, size := backlogOfTens()
	for after := uint64(10); after <= 40; after++ {
		for limit, count := range map[int]uint64{1: 1, 2*size - 1: 1, 2 * size: 2, math.MaxInt: 3} {
			groups, bytes := b.take(after, limit)
			last := after
			for _, e := range loggroup.AppendEntries(nil, groups) {
				last++
				if e.Position.Index != last {
					t.Fatalf("after %d: index %d, want %d", after, e.Position.Index, last)
				}
			}
			if want := min(40, (after/10+count)*10); last != want || bytes != len(groups)*size {
				t.Errorf("after %d with a limit of %d: %d bytes up to %d, want up to %d", after, limit, bytes, last, want)
			}
		}
	}
}

func TestBacklogKeepsWhatIsNeeded(t *testing.T) {
	b, size := backlogOfTens()
	all := b.groups.all()
	for index := uint64(10); index <= 45; index++ {
		b.dropTo(index)
		if kept := 4 - int(index/10); b.before != index/10*10 || b.last() != 40 || b.after(0) != kept*size || b.after(index) != kept*size {
			t.Errorf("dropped to %d: it has %d bytes from %d to %d", index, b.after(0), b.before, b.last())
		}
	}
	for _, dropped := range all {
		if dropped.group != nil {
			t.Error("a dropped group is still referenced")
		}
	}
}

func TestBacklogDiscardsOnlyTheGivenEncodings(t *testing.T) {
	b, _ := backlogOfTens()
	for i, l := range b.groups.all() {
		packed := l.group.Packed()
		b.discardPacked(20, 35)
		if discarded := l.group.Packed() != packed; discarded != (i == 1) {
			t.Errorf("the encoding of group %d is discarded: %t", i, discarded)
		}
	}
}

func TestBacklogCountsBytesWhileItGrowsAndShrinks(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var b backlog
	sizeUpTo := []int{0}
	for last := uint64(1); last < 5000; last++ {
		var e ledger.LogEntry
		e.Position.Index, e.Op.Payload = last, make([]byte, random.IntN(100))
		b.push(loggroup.Of(e))
		sizeUpTo = append(sizeUpTo, sizeUpTo[last-1]+e.Size())
		index := b.before + random.Uint64N(last-b.before+1)
		if random.IntN(50) == 0 {
			b.dropTo(index)
		}
		groups, size := b.take(index, math.MaxInt)
		if want := sizeUpTo[last] - sizeUpTo[index]; size != want || b.after(index) != want || len(groups) != int(last-index) {
			t.Fatalf("from %d to %d: %d groups with %d bytes, want %d bytes", index, last, len(groups), size, want)
		}
	}
}

package ledger

import (
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestSnapshotsOfAWindowOutlastItsBlocks(t *testing.T) {
	for _, count := range []int{1, blockIDs - 1, blockIDs, 2*blockIDs + 1} {
		w, taken := newWindow(Limits{DedupeCount: count, DedupeTime: time.Hour}), map[int]remembered{}
		for i := range 5 * blockIDs {
			if w.add(Finished{MessageID: strconv.Itoa(i)}); i%73 == 0 {
				taken[i+1] = w.remembered()
			}
		}
		for added, snapshot := range taken {
			ids := snapshot.inOrder()
			if len(ids) != min(added, count) {
				t.Fatalf("a window of %d has %d of %d ids", count, len(ids), added)
			}
			for i, id := range ids {
				if want := strconv.Itoa(added - len(ids) + i); id.MessageID != want {
					t.Fatalf("a window of %d has %q after %d ids, want %q", count, id.MessageID, added, want)
				}
			}
		}
	}
}

// The ids of a window share few objects, and those are freed as their ids leave.
func TestIDsOfAWindowShareTheirMemory(t *testing.T) {
	const count = 20_000
	liveObjects := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapObjects)
	}
	before, w := liveObjects(), newWindow(Limits{DedupeCount: count, DedupeTime: time.Hour})
	for i := range 10 * count {
		w.add(Finished{MessageID: strings.Repeat("f", 100) + strconv.Itoa(i)})
	}
	if objects := liveObjects() - before; objects > count/50 {
		t.Errorf("%d ids are in %d objects", count, objects)
	}
	runtime.KeepAlive(&w)
}

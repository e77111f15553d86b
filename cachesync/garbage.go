package cachesync

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
)

// someGarbage is how much garbage is always allowed. A smaller heap is collected as in any Go program.
const someGarbage = 24 << 20

// muchGarbage is the amount from which memory matters more than the collector's work.
const muchGarbage = 64 << 20

// BoundGarbage lowers the process's GC percentage while the table is large, until ctx ends. The plugin does not call it if GOGC is set.
//
// Go lets the heap double before it collects. Master and standbys hold the same table, so they would all run out of memory at the same
// time, and a table in memory would be lost. With 512 MiB in flight the plugin's peak is 600 MiB with this, and 950 to 1,060 MiB without.
// Collecting sooner is cheap, because payloads have no pointers and are not scanned. A fixed low
// percentage would be costly for a table of many small messages, and a memory limit would need a figure from the user.
func (r *Replicator) BoundGarbage(ctx context.Context) {
	defer debug.SetGCPercent(usualPercent)
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	for set := usualPercent; ; {
		changed := r.Changed()
		metrics.Read(heap)
		if percent := garbagePercent(heap[0].Value.Uint64(), heap[1].Value.Uint64()); percent != set {
			debug.SetGCPercent(percent)
			set = percent
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// usualPercent is Go's default: as much garbage as live data.
const usualPercent = 100

// leastPercent applies to the largest tables.
const leastPercent = 3

// garbagePercent returns the GC percentage that allows about as much garbage as the collector has to scan, or someGarbage if that is more.
// The work per byte collected then stays what it is by default, except that a large table gets only muchGarbage, or a quarter of its size.
func garbagePercent(live, scanned uint64) int {
	enough := min(max(scanned, someGarbage), max(muchGarbage, live/4))
	for _, percent := range []int{usualPercent, 80, 70, 60, 50, 25, 12, 6} { // steps, because each change pauses the process
		if live/100*uint64(percent) <= enough {
			return percent
		}
	}
	return leastPercent
}

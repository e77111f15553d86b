package javascript

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"time"
)

const (
	// watchInterval is how often the heap is measured. Most scripts end before the first measurement.
	watchInterval = 10 * time.Millisecond
	// garbageAllowance is by how much the heap may exceed twice its limit while the collector runs.
	garbageAllowance = 256 << 20
)

// limits apply to one run of a script.
type limits struct {
	Timeout   time.Duration
	MaxMemory int64
}

// watch returns nil when done is closed, or an error as soon as a limit is exceeded. before is the size of the heap at the start of the script.
//
// Time is counted in ticks, which are dropped while the machine stalls, so that a stall does not fail a message. The script continues during
// a collection, so watch does not wait for one.
func (l limits) watch(done <-chan struct{}, before int64) error {
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	limit := before + l.MaxMemory
	collected, collecting := make(chan int64, 1), false
	for left := l.Timeout; left > 0; {
		var live int64
		select {
		case <-done:
			return nil
		case live = <-collected:
			collecting = false
		case <-ticker.C:
			left -= watchInterval
		}
		switch size := heapSize(); {
		case live > limit || size > 2*limit+garbageAllowance:
			return fmt.Errorf("exceeded its max-memory of %d bytes", l.MaxMemory)
		case size > limit && !collecting:
			collecting = true
			go func() { runtime.GC(); collected <- metric("/gc/heap/live:bytes") }()
		}
	}
	return fmt.Errorf("exceeded its timeout of %v", l.Timeout)
}

// heapSize includes garbage.
func heapSize() int64 { return metric("/memory/classes/heap/objects:bytes") }

func metric(name string) int64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

package profiler

import "sync/atomic"

const (
	// batchSize is how many events go into a batch. Smaller ones cost calls, larger ones memory that is no longer in the
	// processor's cache when it is used again.
	batchSize = 256
	// shut is the value of taken in a closed batch. Late writers increment it further, and get no slot.
	shut = 1 << 32
)

// batch is a buffer that any number of goroutines write events into, and that the agents then read without copying. A writer reserves a
// slot by incrementing taken, and increments written afterwards; the batch is complete when written reaches batchSize. A batch is never
// reused, so a late writer always finds it full, but its slots are recycled.
type batch struct {
	taken   atomic.Uint64
	written atomic.Uint32
	// size is how many events there are in the end.
	size int
	next atomic.Pointer[batch]
	*places
	// holders counts the readers of the events. The last reader clears the slots.
	holders atomic.Int32
}

type places struct {
	events [batchSize]StepEvent
	// agents are the outlets that an event is for, a bit each.
	agents [batchSize]uint32
}

func newBatch(p *places) *batch { return &batch{size: batchSize, places: p} }

// shutIt closes the batch to writers that have not reserved a slot yet. It reports whether the batch is complete now.
func (b *batch) shutIt() (complete bool) {
	n := b.taken.Swap(shut)
	if n >= batchSize { // it was full, or shut before
		return false
	}
	b.size = int(n)
	return b.written.Add(batchSize-uint32(n)) == batchSize
}

// waits reports whether the batch has events and is not yet full.
func (b *batch) waits() bool {
	n := b.taken.Load()
	return n > 0 && n < batchSize
}

// of counts the events that are for an agent.
func (b *batch) of(agent uint32) int {
	n := 0
	for _, agents := range b.agents[:b.size] {
		if agents&agent != 0 {
			n++
		}
	}
	return n
}

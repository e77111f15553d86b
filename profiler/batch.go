package profiler

import "sync/atomic"

const (
	// batchSize is how many events go into a batch. Smaller ones cost calls, larger ones memory that is no longer in the
	// processor's cache when it is used again.
	batchSize = 256
	// shut is what taken is of a batch that takes no more events. Who comes too late counts on from there.
	shut = 1 << 32
)

// batch is where events are written to, by any number of goroutines at once, and then what the agents get: no event is moved.
// Who counts taken up has a place; who counts written up to batchSize was the last, and all events are there. A batch is used
// once, so that who comes late sees that it is full, whenever that is; its places are used again.
type batch struct {
	taken   atomic.Uint64
	written atomic.Uint32
	// size is how many events there are in the end.
	size int
	next atomic.Pointer[batch]
	*places
	// holders are those who read the events. The last of them clears the places.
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

// waits reports whether there are events in the batch that wait for more.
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

package profiler

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// linger is the longest time that an event waits for its batch to fill.
	linger = 50 * time.Millisecond
	// flushTimeout is how long the exports at the end may take together.
	flushTimeout = 2 * time.Second
	// spareBatches are kept for the next events. More are made when agents are behind, and left to the garbage collector
	// when they have caught up.
	spareBatches = 8
	// maxOutlets is how many agents fit into the bits that go with an event.
	maxOutlets = 32
)

// Hub delivers step events to agents without blocking a message. An event is written once into a shared batch, however many agents want it,
// and the writer that completes the batch passes it to the agents. Each agent has its own queue, so a slow agent loses only its own events.
// Losses are counted per agent.
type Hub struct {
	outlets []*Outlet
	spare   chan *places

	_ [64]byte // read by every Record, and written once in a batch: a cache line of its own
	// open is the batch that accepts events. After the end marker, over, no events are accepted.
	open atomic.Pointer[batch]
	over *batch
	_    [48]byte

	// handing counts the goroutines that have requested delivery of batches. The first one delivers for all, and owns the following fields.
	handing atomic.Int32
	// oldest is the first undelivered batch or, if given is set, the last delivered one.
	oldest *batch
	given  bool
	// ended is closed when oldest reaches the end marker, over.
	ended chan struct{}

	// idle is set while Run waits on the channel first; the next event sends on it once.
	idle  atomic.Bool
	first chan struct{}
}

// NewHub returns a hub without agents.
func NewHub() *Hub {
	h := &Hub{
		spare: make(chan *places, spareBatches), over: newBatch(nil), ended: make(chan struct{}), first: make(chan struct{}, 1),
	}
	h.over.taken.Store(shut)
	h.oldest = newBatch(new(places))
	h.open.Store(h.oldest)
	return h
}

// tap is the Sink of some agents of a hub. Record allocates nothing but a batch once in a while, and never blocks.
type tap struct {
	hub    *Hub
	agents uint32
}

// Record takes an event, also before Run. After Run it is counted as dropped.
func (t *tap) Record(event StepEvent) {
	h := t.hub
	for {
		b := h.open.Load()
		place := b.taken.Add(1) - 1
		if place < batchSize {
			b.events[place], b.agents[place] = event, t.agents
			if b.written.Add(1) == batchSize {
				h.hand()
			}
			if place == 0 && h.idle.Load() {
				h.wake()
			}
			return
		}
		if b == h.over {
			h.refuse(t.agents)
			return
		}
		h.follow(b)
	}
}

func (h *Hub) refuse(agents uint32) {
	for _, o := range h.outlets {
		if agents&o.bit != 0 {
			o.refused.Add(1)
		}
	}
}

// follow opens a new batch behind one that is full, unless another goroutine has done so.
func (h *Hub) follow(full *batch) {
	if full.next.Load() != nil {
		h.open.CompareAndSwap(full, full.next.Load())
		return
	}
	var p *places
	select {
	case p = <-h.spare:
	default:
		p = new(places)
	}
	if next := newBatch(p); h.link(full, next) != next {
		h.keep(p)
	}
}

// link appends next to a closed batch, unless it already has a successor, and makes the successor the open batch.
func (h *Hub) link(full, next *batch) *batch {
	full.next.CompareAndSwap(nil, next)
	next = full.next.Load()
	h.open.CompareAndSwap(full, next)
	return next
}

func (h *Hub) keep(p *places) {
	select {
	case h.spare <- p:
	default:
	}
}

// hand delivers all complete batches to the agents, in order, which preserves the order of each goroutine's events. If another goroutine is
// already delivering, hand leaves the work to it.
func (h *Hub) hand() {
	calls := h.handing.Add(1)
	if calls > 1 {
		return
	}
	for calls > 0 {
		for h.handNext() {
		}
		calls = h.handing.Add(-calls)
	}
}

// handNext does one step, and reports whether there was one to do.
func (h *Hub) handNext() bool {
	b := h.oldest
	if !h.given {
		if b.written.Load() != batchSize {
			return false
		}
		h.distribute(b)
		h.given = true
	}
	next := b.next.Load()
	if next == nil {
		return false
	}
	h.oldest, h.given = next, false
	if next == h.over {
		close(h.ended)
	}
	return true
}

// distribute adds a batch to the queue of each agent that has events in it.
func (h *Hub) distribute(b *batch) {
	all, some := ^uint32(0), uint32(0)
	for _, agents := range b.agents[:b.size] {
		all &= agents
		some |= agents
	}
	b.holders.Store(1)
	for _, o := range h.outlets {
		switch {
		case some&o.bit == 0:
		case all&o.bit != 0: // mostly: who wants one event of a batch wants them all
			o.put(b, b.size)
		default:
			o.put(b, b.of(o.bit))
		}
	}
	h.release(b)
}

// release is called by each holder of a batch.
func (h *Hub) release(b *batch) {
	if b.holders.Add(-1) > 0 {
		return
	}
	clear(b.events[:b.size]) // let go of their strings
	h.keep(b.places)
}

// wake signals to Run that there is an event.
func (h *Hub) wake() {
	if h.idle.CompareAndSwap(true, false) {
		h.first <- struct{}{}
	}
}

// Pending reports whether events are on their way through the hub.
func (h *Hub) Pending() bool {
	if h.open.Load().waits() {
		return true
	}
	for _, o := range h.outlets {
		if o.Stats().Pending > 0 {
			return true
		}
	}
	return false
}

// Run delivers events until ctx ends. A batch is sent when it is full, or 50 ms after its first event; under load, full batches are sent
// together every 10 ms. When ctx ends, Run stops accepting events, exports the rest for at most two seconds, and returns. It is called
// once.
func (h *Hub) Run(ctx context.Context) {
	// Exports outlive ctx by the time of the flush.
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(flushTimeout, cancel) })
	defer stop()
	var exporting sync.WaitGroup
	for _, o := range h.outlets {
		exporting.Go(func() { o.run(work, ctx) })
	}
	h.shutInTime(ctx)
	h.end()
	for _, o := range h.outlets {
		close(o.queue)
	}
	exporting.Wait()
}

// shutInTime shuts batches that do not fill up, until ctx ends.
func (h *Hub) shutInTime(ctx context.Context) {
	timer := time.NewTimer(linger)
	defer timer.Stop()
	for {
		// Set idle before checking for events, so that a writer after the check sees the flag and wakes this goroutine.
		h.idle.Store(true)
		if !h.open.Load().waits() || !h.idle.CompareAndSwap(true, false) {
			select {
			case <-h.first:
			case <-ctx.Done():
				return
			}
		}
		timer.Reset(linger)
		select {
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		if b := h.open.Load(); b.waits() && b.shutIt() {
			h.hand()
		}
	}
}

// end stops accepting events, waits for writers that have reserved a slot, and returns when all batches are queued for the agents.
func (h *Hub) end() {
	for b := h.open.Load(); b != h.over; {
		b.shutIt()
		b = h.link(b, h.over)
	}
	h.hand()
	<-h.ended
}

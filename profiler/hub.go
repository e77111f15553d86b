package profiler

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// linger is how long an event waits for others, at most.
	linger = 50 * time.Millisecond
	// flushTimeout is how long the exports at the end may take together.
	flushTimeout = 2 * time.Second
	// spareBatches are kept for the next events. More are made when agents are behind, and left to the garbage collector
	// when they have caught up.
	spareBatches = 8
	// maxOutlets is how many agents fit into the bits that go with an event.
	maxOutlets = 32
)

// Hub carries step events to agents without ever holding a message up. A message pays for one event once, however many agents want it: it
// writes it into a batch, and who writes the last one gives the batch to the agents. Each has its own queue, so that one which is slow or
// hangs loses only its own events. All losses are counted, by agent.
type Hub struct {
	outlets []*Outlet
	spare   chan *places

	_ [64]byte // read by every Record, and written once in a batch: a cache line of its own
	// open is the batch that takes events. Behind over nothing is taken.
	open atomic.Pointer[batch]
	over *batch
	_    [48]byte

	// handing counts those who want batches to be given to the agents: the first does it for all. What follows is his.
	handing atomic.Int32
	// oldest is the first batch that has not been given yet, or, if given, the last that has.
	oldest *batch
	given  bool
	// ended is closed when oldest is over.
	ended chan struct{}

	// idle: Run waits for first, which is sent once for that.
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

// link puts next behind a batch that takes no more, or lets it be if there is one already, and opens that which is there.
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

// hand gives the agents all batches that are complete, in their order: events of one goroutine stay in theirs. If another goroutine is
// already doing so, it is left to that one.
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

// distribute puts a batch into the queues of those whom it concerns.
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

// Run carries events until ctx ends: a batch as soon as it is full, or 50 ms after its first event; of those that fill up one after
// the other several together, every 10 ms. Then nothing is taken any
// more, what there is is exported for at most two seconds, and Run returns. It is called once.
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
		// First the wish, then the look: who writes after the look sees the wish. A wish that was seen is answered.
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

// end takes nothing any more, and returns when the agents have been given everything. Who has a place in a batch is waited for.
func (h *Hub) end() {
	for b := h.open.Load(); b != h.over; {
		b.shutIt()
		b = h.link(b, h.over)
	}
	h.hand()
	<-h.ended
}

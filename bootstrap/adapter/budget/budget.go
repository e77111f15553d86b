// Package budget keeps the messages in flight within the memory of a node.
//
// A Budget counts bytes of message content. A source reserves the size of a message before the workflow gets it, a step that enlarges
// the message grows that reservation, and the worker releases it when the message is finished. Parsing, splitting and mirroring need
// several times the size of the content, so the capacity is the node's memory divided by Overhead.
//
// A request is granted in these cases, and otherwise waits in the order of arrival:
//
//   - It fits into the capacity.
//   - It is small, and fits into a reserve for small messages. These need not wait behind large ones.
//   - Its workflow holds little, and it fits into the reserve for such workflows; see package reserve. It then passes those that wait.
//   - It is for a new message, and no other message is being worked on. So a message of any size proceeds.
//   - It is for a message that grows, and no other message has grown beyond the capacity. So growing messages cannot block each other.
//
// A message that is unfinished after ten seconds is usually waiting for a receiver, and needs far less than Overhead times its size.
// From then on the measured heap counts in its place. So a stuck workflow blocks the others only if it really holds half of the memory.
// Even then an operator's retries proceed, one at a time.
package budget

import (
	"container/list"
	"context"
	"log/slog"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster/reserve"
)

const (
	// Overhead is how many bytes of memory are set aside for one byte of content.
	Overhead = 16
	// PartSize is what each part of a split message counts in addition to its content.
	PartSize = 64
	// estimateFor is how long a reservation counts with its full size.
	estimateFor = 10 * time.Second
	// recheck is how often a waiting request is examined although nothing was released.
	recheck = 250 * time.Millisecond
	// logEvery is the shortest time between two log lines about waiting.
	logEvery = time.Minute
	// The reserve for small messages is 1/smallReserve of the capacity, and a small message has up to 1/smallMessage of it.
	smallReserve, smallMessage = 8, 256
)

// Budget is the memory budget of a node. It is safe for concurrent use. A nil Budget grants everything.
type Budget struct {
	memory, capacity int64
	log              *slog.Logger
	// heap returns the bytes of live objects, after a garbage collection if collect is set.
	heap func(collect bool) int64

	mu sync.Mutex // guards the fields below, and those of all reservations
	// use has the sum of the reservations of each workflow. small is the part of that which is in one of the two reserves, and lent the part
	// of small which is in the reserve for workflows.
	use         reserve.Use
	small, lent int64
	// shortage is the latest period in which requests have had to wait for long.
	shortage shortage
	// recent has the reservations that count with their full size, the oldest first. recentBytes is their sum.
	recent      list.List
	recentBytes int64
	// overdrawn counts the reservations that have grown beyond the capacity, recentOverdrawn those of them that are recent.
	overdrawn, recentOverdrawn int
	// urged is the one overdrawn reservation that may ignore the measured heap, or nil; see Reservation.Urge.
	urged *Reservation
	// queue has the waiting requests: those of growing messages first, then those of new ones.
	queue []*request
	waits uint64
	// starved is closed and replaced when a request can only proceed if an old reservation is released.
	starved           chan struct{}
	logged, collected time.Time
	// setGCPercent is nil unless BoundGarbage was called. gcPercent is its last argument, and changes counts those of used.
	setGCPercent       func(int) int
	gcPercent, changes int
	// workflows is the argument of SetWorkflows.
	workflows int
}

// request asks for more bytes for a reservation. granted is closed when it has them.
type request struct {
	reservation *Reservation
	bytes       int64
	// grows is set if the message is being worked on already.
	grows   bool
	granted chan struct{}
	// since is when it began to wait.
	since time.Time
}

// New returns the budget of a node that may use this many bytes of memory.
func New(memory int64, log *slog.Logger) *Budget {
	return &Budget{memory: memory, capacity: memory / Overhead, log: log, heap: liveHeap, starved: make(chan struct{})}
}

func liveHeap(collect bool) int64 {
	if collect {
		runtime.GC()
	}
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

// Usage is the state of a Budget.
type Usage struct {
	// Memory is what the node may use. Capacity and Used count the content of messages. All are in bytes.
	Memory, Capacity, Used int64
	// Waiting is the number of requests that wait now, Waits the number of those that have had to wait since the start.
	Waiting int
	Waits   uint64
}

// Usage returns the current state.
func (b *Budget) Usage() Usage {
	if b == nil {
		return Usage{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return Usage{Memory: b.memory, Capacity: b.capacity, Used: b.use.Total(), Waiting: len(b.queue), Waits: b.waits}
}

// Starved returns a channel that is closed the next time a request cannot proceed until a long-held reservation is released. A
// component that holds messages until more arrive has to pass them on then.
func (b *Budget) Starved() <-chan struct{} {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.starved
}

// Reserve waits until there is room for a new message of this workflow and size. It returns the error of ctx if that ends first. If there
// is room at once, it succeeds even with a context that has ended.
func (b *Budget) Reserve(ctx context.Context, workflow string, bytes int64) (*Reservation, error) {
	r := b.Empty(workflow)
	if err := r.Grow(ctx, bytes); err != nil {
		return nil, err
	}
	return r, nil
}

// Empty returns a reservation of no bytes for a message of this workflow.
func (b *Budget) Empty(workflow string) *Reservation {
	if b == nil {
		return nil
	}
	return &Reservation{budget: b, workflow: workflow}
}

// acquire waits until the reservation has more bytes. atWork is set if a worker has the message.
func (b *Budget) acquire(ctx context.Context, r *Reservation, bytes int64, atWork bool) error {
	if bytes <= 0 {
		return nil
	}
	b.mu.Lock()
	q := request{reservation: r, bytes: bytes, grows: atWork || r.bytes > 0}
	if b.grantSmallLocked(q) || (q.grows || len(b.queue) == 0) && b.grantLocked(q) || b.lendLocked(q) {
		b.mu.Unlock()
		return nil
	}
	waiting := b.enqueueLocked(q)
	b.mu.Unlock()

	ticker := time.NewTicker(recheck)
	defer ticker.Stop()
	for {
		select {
		case <-waiting.granted:
			return nil
		case <-ticker.C:
			b.review(waiting)
		case <-ctx.Done():
			if b.withdraw(waiting) {
				return ctx.Err()
			}
			return nil
		}
	}
}

func (b *Budget) enqueueLocked(q request) *request {
	q.granted, q.since = make(chan struct{}), time.Now()
	at := len(b.queue)
	if q.grows {
		b.retireLocked(q.reservation) // it needs no more memory while it waits
		if i := slices.IndexFunc(b.queue, func(other *request) bool { return !other.grows }); i >= 0 {
			at = i
		}
	}
	b.queue = slices.Insert(b.queue, at, &q)
	b.waits++
	b.serveLocked()
	return &q
}

// withdraw removes a request from the queue. It returns false if the request was granted meanwhile.
func (b *Budget) withdraw(q *request) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.Index(b.queue, q)
	if i < 0 {
		return false
	}
	b.queue = slices.Delete(b.queue, i, i+1)
	b.serveLocked()
	return true
}

// review examines the queue again if q is at its head: reservations age, and the heap changes.
func (b *Budget) review(q *request) {
	b.mu.Lock()
	if len(b.queue) == 0 || b.queue[0] != q {
		b.mu.Unlock()
		return
	}
	b.serveLocked()
	blocked := len(b.queue) > 0 && b.queue[0] == q
	// Only the measured heap is in the way then, and the last measurement may be outdated.
	collect := blocked && (b.recent.Len() == 0 || q.grows && b.recentOverdrawn == 0) && time.Since(b.collected) >= estimateFor
	report := blocked && time.Since(b.logged) >= logEvery
	if blocked {
		b.shortage.note(q.since, time.Now())
	}
	if collect {
		b.collected = time.Now()
	}
	if report {
		b.logged = time.Now()
	}
	used, waiting := b.use.Total(), len(b.queue)
	b.mu.Unlock()

	if report {
		b.log.Warn("the memory budget is used up: messages wait until others are finished",
			"used-bytes", used, "budget-bytes", b.capacity, "waiting", waiting, "memory.limit", b.memory)
	}
	if collect {
		b.heap(true)
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.serveLocked(); slices.Contains(b.queue, q) {
			close(b.starved)
			b.starved = make(chan struct{})
		}
	}
}

// serveLocked grants waiting requests in their order. If only old reservations are in the way of the first, it may wait for hours, so a
// later one that has room passes it. Only one does at a time, so the first gets the next chance.
func (b *Budget) serveLocked() {
	for len(b.queue) > 0 && b.grantLocked(*b.queue[0]) {
		close(b.queue[0].granted)
		b.queue = slices.Delete(b.queue, 0, 1)
	}
	b.lendToWaitingLocked()
	if len(b.queue) < 2 {
		return
	}
	b.retireOldLocked()
	for i := 1; i < len(b.queue) && b.recent.Len() == 0; i++ {
		if b.grantLocked(*b.queue[i]) {
			close(b.queue[i].granted)
			b.queue = slices.Delete(b.queue, i, i+1)
		}
	}
}

// grantSmallLocked grants a request from the reserve for small messages, if possible.
func (b *Budget) grantSmallLocked(q request) bool {
	r := q.reservation
	if r.bytes != r.small || r.bytes+q.bytes > b.capacity/smallMessage || b.small-b.lent+q.bytes > b.capacity/smallReserve {
		return false
	}
	b.addSmallLocked(r, q.bytes, 0)
	return true
}

// addSmallLocked adds bytes from the reserves to a reservation. lent is the part of them that comes from the reserve for workflows.
func (b *Budget) addSmallLocked(r *Reservation, bytes, lent int64) {
	r.bytes += bytes
	r.small += bytes
	r.lent += lent
	b.use.Add(r.workflow, bytes)
	b.small += bytes
	b.lent += lent
}

// grantLocked grants a request from the capacity or beyond it, if possible.
func (b *Budget) grantLocked(q request) bool {
	r := q.reservation
	ignoresHeap := r.urgent && b.urged == nil
	switch {
	case r.overdrawn || b.fitsLocked(q):
	case q.grows && (b.overdrawn == 0 || b.recentOverdrawn == 0 && (ignoresHeap || b.heapHasRoomLocked(q))):
		b.retireLocked(r)
		r.overdrawn = true
		b.overdrawn++
		if ignoresHeap {
			b.urged = r
		}
	case !q.grows && (b.use.Total() == b.small || b.recent.Len() == 0 && b.heapHasRoomLocked(q)):
	default:
		return false
	}
	b.addLocked(r, q.bytes)
	return true
}

// heapHasRoomLocked reports whether at most half of the memory is in use after a request. A message is in memory at least twice, as its
// content and in its encoded form; that counts if the last measurement of the heap is lower.
func (b *Budget) heapHasRoomLocked(q request) bool {
	return max(b.heap(false), 2*b.use.Total())+2*q.bytes < b.memory/2
}

// fitsLocked reports whether a request fits into the capacity.
func (b *Budget) fitsLocked(q request) bool {
	counted := b.use.Total() - b.small
	if counted+q.bytes <= b.capacity {
		return true
	}
	b.retireOldLocked()
	estimated := b.recentBytes
	if r := q.reservation; r.element == nil {
		estimated += r.bytes - r.small
	}
	// Measured memory may fill only half of the limit, because the garbage collector needs the rest.
	return estimated < counted && estimated+q.bytes+2*max(b.heap(false), counted-estimated)/Overhead <= b.capacity
}

// addLocked adds bytes to a reservation, which counts with its full size from now on.
func (b *Budget) addLocked(r *Reservation, bytes int64) {
	b.retireLocked(r)
	r.bytes += bytes
	b.use.Add(r.workflow, bytes)
	b.adjustGCLocked()
	r.since, r.element = time.Now(), b.recent.PushBack(r)
	b.recentBytes += r.bytes - r.small
	if r.overdrawn {
		b.recentOverdrawn++
	}
}

// retireOldLocked retires the reservations that have counted with their full size for long enough.
func (b *Budget) retireOldLocked() {
	for e := b.recent.Front(); e != nil; e = b.recent.Front() {
		oldest := e.Value.(*Reservation)
		if time.Since(oldest.since) < estimateFor {
			break
		}
		b.retireLocked(oldest)
	}
}

// retireLocked takes a reservation out of the recent ones.
func (b *Budget) retireLocked(r *Reservation) {
	if r.element == nil {
		return
	}
	b.recent.Remove(r.element)
	r.element = nil
	b.recentBytes -= r.bytes - r.small
	if r.overdrawn {
		b.recentOverdrawn--
	}
}

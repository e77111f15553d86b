package adapter

import (
	"context"
	"sync"
)

// flights makes sure that a message id is under way only once: a source may deliver a message again before its first delivery has
// ended. To enter a flight is to lock the id.
type flights struct {
	mu sync.Mutex
	// open has the ids under way. Guarded by mu.
	open map[string]flight
}

// flight is an id under way.
type flight struct {
	// ended is closed when the flight ends. The first goroutine that waits for that makes it.
	ended chan struct{}
	// carried is the message; nil as long as no worker has it. interrupt cancels the work on it, or its wait for a worker; it may be
	// nil.
	carried   *message
	interrupt func()
	// drop is the order to drop the message; nil without.
	drop *dropOrder
	// producedElsewhere says that a receiver may have the message from another node.
	producedElsewhere bool
}

// enter waits until id is free and takes it. It returns false if ctx ended first.
func (f *flights) enter(ctx context.Context, id string) bool {
	for {
		ended := f.tryEnter(id)
		if ended == nil {
			return true
		}
		select {
		case <-ended:
		case <-ctx.Done():
			return false
		}
	}
}

// tryEnter takes id and returns nil, or returns a channel that is closed when id is free.
func (f *flights) tryEnter(id string) <-chan struct{} { return f.tryCarry(id, nil, nil) }

// tryCarry is tryEnter for a worker that has the message already.
func (f *flights) tryCarry(id string, m *message, interrupt func()) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	fl, busy := f.open[id]
	if !busy {
		if f.open == nil {
			f.open = map[string]flight{}
		}
		f.open[id] = flight{carried: m, interrupt: interrupt}
		return nil
	}
	if fl.ended == nil {
		fl.ended = make(chan struct{})
		f.open[id] = fl
	}
	return fl.ended
}

// carry says that a worker has the message whose flight has been entered. An order to drop it may have come before.
func (f *flights) carry(m *message, interrupt func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fl := f.open[m.id]
	fl.carried, fl.interrupt = m, interrupt
	f.open[m.id] = fl
	if fl.drop != nil {
		m.drop.Store(fl.drop)
	}
	if fl.producedElsewhere {
		m.producedElsewhere.Store(true)
	}
}

// await says that the message whose flight has been entered waits for a worker, until interrupt is called.
func (f *flights) await(id string, interrupt func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fl := f.open[id]
	fl.interrupt = interrupt
	f.open[id] = fl
	if fl.drop != nil { // a drop has come first
		interrupt()
	}
}

// digestOf returns the digest of the message that a worker has under this id; "" if there is none.
func (f *flights) digestOf(id string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if m := f.open[id].carried; m != nil {
		return m.digest
	}
	return ""
}

// markDuplicate notes that a receiver may have the message of a flight. It reports whether there is such a flight.
func (f *flights) markDuplicate(id string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	fl, open := f.open[id]
	if !open {
		return false
	}
	fl.producedElsewhere = true
	f.open[id] = fl
	if fl.carried != nil {
		fl.carried.producedElsewhere.Store(true)
	}
	return true
}

// leave frees id. From then on no drop interrupts the worker that had it.
func (f *flights) leave(id string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ended := f.open[id].ended; ended != nil {
		close(ended)
	}
	delete(f.open, id)
}

// drop passes an order to the owner of a flight, and returns the effective order, which may be an earlier one. A message that a worker
// has is not dropped without force: then busy is true, and at is the step that works on it.
func (f *flights) drop(id string, order *dropOrder) (effective *dropOrder, busy bool, at string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fl, open := f.open[id]
	switch {
	case !open:
		return order, false, "" // it has just been left
	case fl.drop != nil:
		order = fl.drop
	case fl.carried != nil && !order.Force:
		return nil, true, fl.carried.currentStep()
	}
	fl.drop = order
	f.open[id] = fl
	if fl.carried != nil {
		fl.carried.drop.Store(order)
	}
	if fl.interrupt != nil {
		fl.interrupt()
	}
	return order, false, ""
}

// list calls see for each id under way, with its message if a worker has that.
func (f *flights) list(see func(id string, carried *message)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, fl := range f.open {
		see(id, fl.carried)
	}
}

package adapter

import (
	"context"
	"time"
)

// A producer that puts several messages into one batch has to be given the next message before the one in hand is delivered. So in such
// a workflow pool bounds the messages on their way to the producer, and those that it has taken wait beside them. The order stays: a
// message begins when the one before has been taken.

// gatherSlots has the places of messages on their way to a producer that gathers them.
type gatherSlots struct {
	taken chan struct{}
	// offered gives the place of a worker that has nothing to do to one that has to produce its message again.
	offered chan struct{}
	// last is closed when no more messages will come.
	last chan struct{}
}

func newGatherSlots(pool int) *gatherSlots {
	return &gatherSlots{taken: make(chan struct{}, pool), offered: make(chan struct{}), last: make(chan struct{})}
}

// end says that no more messages will come, when the producer has taken all that did.
func (r *gatherSlots) end(ctx context.Context) {
	for range cap(r.taken) {
		select {
		case r.taken <- struct{}{}:
			defer func() { <-r.taken }()
		case <-ctx.Done():
		}
	}
	close(r.last)
}

// acquireSlot waits for a place; false if ctx ends first. A worker that has a message already can get that of one which has none.
func (w *worker) acquireSlot(ctx context.Context, hasMessage bool) bool {
	r := w.loop.slots
	if r == nil || w.hasSlot {
		return true
	}
	var offered <-chan struct{}
	if hasMessage {
		offered = r.offered
	}
	select {
	case r.taken <- struct{}{}:
	case <-offered:
	case <-ctx.Done():
		return false
	}
	w.hasSlot = true
	return true
}

func (w *worker) releaseSlot() {
	if w.hasSlot {
		w.hasSlot = false
		<-w.loop.slots.taken
	}
}

// takeWithSlot is take for a worker that has a place, and gives it away while there is nothing to do.
func (w *worker) takeWithSlot() (j job, more bool) {
	for {
		select {
		case j, more = <-w.jobs:
			return j, more
		case j = <-w.loop.injected:
			return j, true
		case w.loop.slots.offered <- struct{}{}:
			w.hasSlot = false
			if !w.acquireSlot(w.loop.ctx, false) {
				return job{}, false
			}
		}
	}
}

// Gathering is for a Producer that waits for more messages before it sends one (Traits.Gathers). A nil one has no workflow.
type Gathering struct{ worker *worker }

type gatheringKey struct{}

// GatheringOf returns that of the context of a produce.
func GatheringOf(ctx context.Context) *Gathering {
	g, _ := ctx.Value(gatheringKey{}).(*Gathering)
	return g
}

// Taken lets the next message come. It is called by the goroutine that called Produce.
func (g *Gathering) Taken() {
	if g != nil {
		g.worker.releaseSlot()
	}
}

// Repeat reports whether a batch that has failed is to be sent again, after so many repeats, and returns when it is time for that. So the
// messages in it keep their order. With an error they are not: that is what their Produce has to return.
func (g *Gathering) Repeat(ctx context.Context, failure error, tries int) error {
	if g == nil {
		return failure
	}
	l := g.worker.loop
	step := &stepError{step: l.workflow.producer.id, err: failure}
	one := &message{} // stands for those in the batch
	if !l.acknowledgesEarly() {
		one.settle = func(context.Context, error) error { return nil }
	}
	if !l.shouldRetry(one, step, tries) {
		return &givenUpError{failure}
	}
	if tries >= l.workflow.cfg.Retry.Max {
		l.producerFailed(step)
	}
	wait := l.retryPauses()
	for range tries {
		wait.NextBackOff()
	}
	pause := wait.NextBackOff()
	l.workflow.counters.failure(step)
	l.workflow.log.Warn("the produce of several messages failed, trying again", "step", step.step, "error", failure, "pause", pause)
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-l.waiting.Done():
		return ErrNotSent
	}
}

// givenUpError marks a failure that has been repeated as often as the workflow says.
type givenUpError struct{ error }

func (e *givenUpError) Unwrap() error { return e.error }

// Last is closed when no more messages will come, so that nothing is worth waiting for.
func (g *Gathering) Last() <-chan struct{} {
	if g == nil {
		return nil
	}
	return g.worker.loop.slots.last
}

package adapter

import (
	"context"
	"time"
)

// A producer that puts several messages into one batch needs the next message before the current one is delivered. In such a workflow
// pool bounds only the messages on their way to the producer, and further workers wait with the messages that it has taken. The order
// is kept: a message begins when the producer has taken the one before.

// gatherSlots has one slot for each message that may be on its way to a gathering producer.
type gatherSlots struct {
	taken chan struct{}
	// offered passes the slot of an idle worker to a worker that has to produce its message again.
	offered chan struct{}
	// last is closed when no more messages will come.
	last chan struct{}
}

func newGatherSlots(pool int) *gatherSlots {
	return &gatherSlots{taken: make(chan struct{}, pool), offered: make(chan struct{}), last: make(chan struct{})}
}

// end waits until the producer has taken all messages, and then says that no more will come.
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

// acquireSlot waits for a slot, and returns false if ctx ends first. A worker that has a message already can get the slot of an idle
// worker.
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

// takeWithSlot is take for a worker that has a slot. It offers the slot to others while it has no job.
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

// Gathering is the workflow's side of a Producer that waits for more messages before it sends a batch (Traits.Gathers). It is nil
// outside of a workflow, and its methods allow for that.
type Gathering struct {
	// worker is nil for an on-error.
	worker *worker
	last   <-chan struct{}
	// persistent says that the message is tried until it is delivered, see retriesUntilSuccess.
	persistent bool
}

// withGathering returns the context for the produce of a message.
func (l *loop) withGathering(ctx context.Context, m *message) context.Context {
	return context.WithValue(ctx, gatheringKey{}, &Gathering{worker: m.worker, last: l.slots.last, persistent: l.retriesUntilSuccess(m)})
}

// Persistent reports whether the message is tried until it is delivered, as one is whose sender has been acknowledged. If a batch has
// such a message, the Gathering of that message has to decide about repeats.
func (g *Gathering) Persistent() bool { return g != nil && g.persistent }

// withoutGathering returns the context for the produce of an on-error. No workers wait for its batches, so it has to send at once.
func withoutGathering(ctx context.Context) context.Context {
	last := make(chan struct{})
	close(last)
	return context.WithValue(ctx, gatheringKey{}, &Gathering{last: last})
}

type gatheringKey struct{}

// GatheringOf returns the Gathering in the context of a produce.
func GatheringOf(ctx context.Context) *Gathering {
	g, _ := ctx.Value(gatheringKey{}).(*Gathering)
	return g
}

// Taken lets the next message come. It is called by the goroutine that called Produce.
func (g *Gathering) Taken() {
	if g != nil && g.worker != nil {
		g.worker.releaseSlot()
	}
}

// Repeat decides whether a failed batch is sent again; tries is how many repeats there have been. It returns nil after the pause, and
// the producer then repeats the batch as it is, so that its messages keep their order. An error means no repeat, and is what the
// Produce of each message has to return.
func (g *Gathering) Repeat(ctx context.Context, failure error, tries int) error {
	if g == nil || g.worker == nil {
		return failure
	}
	l := g.worker.loop
	step := &stepError{step: l.workflow.producer.id, err: failure}
	if !l.workflow.shouldRetry(step, tries, g.persistent) {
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

// Starved is closed when the memory budget admits no more messages until those that wait for their batch are delivered, so that an
// incomplete batch has to be sent.
func (g *Gathering) Starved() <-chan struct{} {
	if g == nil || g.worker == nil {
		return nil
	}
	return g.worker.loop.run.options.Memory.Starved()
}

// Last is closed when no more messages will come, so that an incomplete batch has to be sent.
func (g *Gathering) Last() <-chan struct{} {
	if g == nil {
		return nil
	}
	return g.last
}

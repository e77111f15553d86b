package worker

import (
	"context"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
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
	if r == nil {
		return
	}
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

// gathering implements ports.Gatherer for the produce of one message.
type gathering struct {
	worker     *worker
	persistent bool
}

func (g *gathering) Persistent() bool         { return g.persistent }
func (g *gathering) Taken()                   { g.worker.releaseSlot() }
func (g *gathering) Starved() <-chan struct{} { return g.worker.loop.term.Memory.Starved() }

func (g *gathering) Repeat(ctx context.Context, err error, tries int) error {
	l, w := g.worker.loop, g.worker.loop.Workflow
	failure := &flow.Failure{Step: w.Producer.ID, Err: err}
	if !w.Policy.ShouldRetry(failure, tries, g.persistent) {
		return &flow.GivenUpError{Err: err}
	}
	if tries >= w.Policy.Retry.Max {
		l.producerFailed(failure)
	}
	pause := w.retryPause(tries)
	w.Stats.Failure(failure)
	w.Producer.Counts.Failed(err)
	w.Log.Warn("the produce of several messages failed, trying again", "step", failure.Step, "error", failure.Text(), "pause", pause)
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-l.waiting.Done():
		return ports.ErrNotSent
	}
}

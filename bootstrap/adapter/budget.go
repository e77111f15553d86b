package adapter

import (
	"context"

	"github.com/understudy-ha/understudy/bootstrap/budget"
)

// Sized is a Batch that reports its size for the memory budget. It is found by assertion.
type Sized interface {
	// Size returns about how many bytes of content the parts have.
	Size() int64
}

// reserve waits until the memory budget has room for a delivery, unless its consumer has reserved that already. When ctx ends the
// delivery proceeds without a reservation: it has been read, and a workflow that stops has to settle it.
func (l *loop) reserve(ctx context.Context, d *Delivery) {
	if sized, is := d.Batch.(Sized); is && d.Memory == nil && l.run.options.Memory != nil {
		d.Memory, _ = l.run.options.Memory.Reserve(ctx, sized.Size())
	}
}

// holdMemory makes the worker the owner of a job's reservation. For a replay or a retry it waits for room. If the workflow stops
// meanwhile, the first step of the message notices that.
func (w *worker) holdMemory(j job) {
	if j.delivery != nil {
		w.memory.Absorb(j.delivery.Memory)
		return
	}
	_ = budget.Grow(w.ctx, int64(len(j.entry.Payload)))
}

// releaseMemory is called when the worker has finished a job. A job that it handles while another one waits in enter is released with
// that one.
func (w *worker) releaseMemory() {
	if !w.entering {
		w.memory.Release()
	}
}

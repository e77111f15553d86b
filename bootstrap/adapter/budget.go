package adapter

import (
	"context"
	"errors"
	"fmt"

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

// ErrPayloadTooLarge is the error of BoundedCodec.MarshalUpTo.
var ErrPayloadTooLarge = errors.New("the encoded message is too large")

// BoundedCodec is a Codec that can refuse a payload before it allocates it. It is found by assertion.
type BoundedCodec interface {
	// MarshalUpTo is Marshal, but returns ErrPayloadTooLarge if the payload would have more than limit bytes.
	MarshalUpTo(batches []Batch, forms Forms, limit int64) ([]byte, error)
}

// stepSnapshot is takeSnapshot after a service. A result that the mirror would refuse is not encoded: each part has its own copy of the
// metadata in a payload, so that of a large split is many times larger than the message.
func (l *loop) stepSnapshot(m *message) (s snapshot, err error) {
	l.dropCheckedCredentials(m)
	codec, bounded := l.run.adapter.codec.(BoundedCodec)
	if !bounded || l.run.Unmirrored || l.run.options.MaxMirrored == 0 {
		return l.takeSnapshot(m)
	}
	defer recovered("encoding for the mirror", &err)
	s.encoded, err = codec.MarshalUpTo(m.batches, m.forms, l.run.options.MaxMirrored)
	if errors.Is(err, ErrPayloadTooLarge) {
		m.shared = true
		return snapshot{batches: m.batches}, nil
	}
	return s, err
}

// mirrorSnapshot is mirrorStep for a result of stepSnapshot.
func (l *loop) mirrorSnapshot(m *message, s *serviceStep, now snapshot) error {
	if now.batches == nil {
		return l.mirrorStep(m, s, now.encoded)
	}
	if m.mirrorBehind = true; s.checkpoint {
		failure := fmt.Errorf("the mirror does not take what it has made: the result has more than %d bytes with the metadata of its parts",
			l.run.options.MaxMirrored)
		return &stepError{step: s.id, err: &ContentError{Err: failure}, needsRewind: true}
	}
	return nil
}

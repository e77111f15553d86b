package component

import (
	"context"
	"io"
)

// Traits are the properties of a component that the node needs before it builds the workflow. They apply only to components that are
// compiled into the node.
type Traits struct {
	// Streams is set for a consumer that delivers its content as a [Stream], and for a producer that accepts one. The workflow of such a
	// consumer must have such a producer and no services. The mirror and the store of failed messages do not get the content, so a
	// message that fails is returned to its source.
	Streams bool
	// Gathers is how many messages may have to wait in a producer until it can write them together; see [Gathering].
	Gathers int
}

// Stream is content that stays in its source, and is read by the producer. It is valid until its delivery is settled.
type Stream struct {
	Size int64
	// Open returns the content from an offset on. It may be called several times. ctx bounds the life of the reader. If the content has
	// changed, the reader fails before it has returned Size bytes.
	Open func(ctx context.Context, offset int64) (io.ReadCloser, error)
}

// Gathering is the workflow's side of a producer that waits for more messages before it writes (Traits.Gathers).
type Gathering interface {
	// Taken lets the next message follow, although Produce has not returned. Call it from the goroutine of Produce.
	Taken()
	// Repeat applies the workflow's retry policy to a failed write; tries is the number of retries so far. It returns nil after the pause,
	// or the error for Produce to return.
	Repeat(ctx context.Context, failure error, tries int) error
	// Starved is closed when the node has no memory for more messages, and Last when no more will come. Write what waits then.
	Starved() <-chan struct{}
	Last() <-chan struct{}
}

type gatheringKey struct{}

// WithGathering returns a context for a call of Produce.
func WithGathering(ctx context.Context, gathering Gathering) context.Context {
	return context.WithValue(ctx, gatheringKey{}, gathering)
}

// GatheringFrom returns the Gathering of a call of Produce. Where no more messages can follow, its Last is closed.
func GatheringFrom(ctx context.Context) Gathering {
	if gathering, is := ctx.Value(gatheringKey{}).(Gathering); is {
		return gathering
	}
	return alone{}
}

type alone struct{}

func (alone) Taken()                                               {}
func (alone) Repeat(_ context.Context, failure error, _ int) error { return failure }
func (alone) Starved() <-chan struct{}                             { return nil }

func (alone) Last() <-chan struct{} {
	last := make(chan struct{})
	close(last)
	return last
}

package ports

import "context"

// Gathering is the workflow's side of a Producer that waits for more messages before it sends a batch (Traits.Gathers). It is nil
// outside of a workflow, and its methods allow for that.
type Gathering struct {
	// workflow is nil for an on-error.
	workflow Gatherer
	last     <-chan struct{}
}

// Gatherer is how the engine implements a Gathering for one message. See the methods of Gathering.
type Gatherer interface {
	Persistent() bool
	Taken()
	Repeat(ctx context.Context, failure error, tries int) error
	Starved() <-chan struct{}
}

type gatheringKey struct{}

// WithGathering returns the context for the produce of a message.
func WithGathering(ctx context.Context, workflow Gatherer, last <-chan struct{}) context.Context {
	return context.WithValue(ctx, gatheringKey{}, &Gathering{workflow: workflow, last: last})
}

// WithoutGathering returns the context for the produce of an on-error. No workers wait to fill its batches, so the producer must send
// immediately.
func WithoutGathering(ctx context.Context) context.Context {
	last := make(chan struct{})
	close(last)
	return WithGathering(ctx, nil, last)
}

// GatheringOf returns the Gathering in the context of a produce.
func GatheringOf(ctx context.Context) *Gathering {
	g, _ := ctx.Value(gatheringKey{}).(*Gathering)
	return g
}

func (g *Gathering) inWorkflow() bool { return g != nil && g.workflow != nil }

// Persistent reports whether the message is retried until it is delivered, for example because its sender has been acknowledged. If a batch
// contains such a message, the producer must call Repeat on that message's Gathering.
func (g *Gathering) Persistent() bool { return g.inWorkflow() && g.workflow.Persistent() }

// Taken signals that the producer has accepted the message, so that the next one may follow. It is called by the goroutine that called
// Produce.
func (g *Gathering) Taken() {
	if g.inWorkflow() {
		g.workflow.Taken()
	}
}

// Repeat decides whether a failed batch is retried; tries is the number of retries so far. It returns nil after the pause, and the producer
// then resends the batch unchanged, so that its messages keep their order. An error means no retry, and the Produce of each message must
// return it.
func (g *Gathering) Repeat(ctx context.Context, failure error, tries int) error {
	if !g.inWorkflow() {
		return failure
	}
	return g.workflow.Repeat(ctx, failure, tries)
}

// Starved is closed when the memory budget admits no more messages until those that wait for their batch are delivered, so that an
// incomplete batch has to be sent.
func (g *Gathering) Starved() <-chan struct{} {
	if !g.inWorkflow() {
		return nil
	}
	return g.workflow.Starved()
}

// Last is closed when no more messages will come, so that an incomplete batch has to be sent.
func (g *Gathering) Last() <-chan struct{} {
	if g == nil {
		return nil
	}
	return g.last
}

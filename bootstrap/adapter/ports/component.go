// Package ports has the interfaces between the message engine and everything around it: components, the gate, the mirror, the store
// of failed messages and the agents.
package ports

import (
	"context"
	"errors"

	"github.com/understudy-ha/understudy/bootstrap/budget"
)

// ErrEndOfInput is returned by Consumer.Receive when nothing will ever come again.
var ErrEndOfInput = errors.New("end of input")

// Delivery is one message as a consumer hands it over.
type Delivery struct {
	// MessageID is the source's own id, the same each time the message is delivered, and unlike that of any
	// other source of the adapter: the mirror knows a message by nothing else. Empty: the source has none,
	// and the engine gives a new UUID.
	MessageID string
	Batch     Batch
	// Digest, if not empty, is a short line of text that stands for the content. A delivery with a known MessageID and another Digest is no
	// repeat, and is settled with ErrIDReused. A repeat is settled with the result of the first delivery.
	Digest string
	// Fault, if not nil, is why the message must not be processed without a decision of the operator. The message fails with it before
	// its first step, and goes to the on-error like any other.
	Fault error
	// Settle ends the delivery, once: nil acknowledges it, an error gives it back, to be delivered again if
	// the source can do that (see Traits.Transient).
	Settle func(ctx context.Context, failure error) error
	// Memory is what the consumer has reserved before it read the message; the engine releases it. If it is nil, the engine reserves
	// the size of Batch, and receives nothing more until the budget has room for that.
	Memory *budget.Reservation
}

// Consumer is where messages come from. Receive is called from one goroutine, Settle from any.
type Consumer interface {
	// Open connects. It returns when the consumer is ready or has started to try. ctx bounds the opening, not
	// the life of the consumer.
	Open(ctx context.Context) error
	// Receive waits for the next message, until ctx ends. Consumers limit by themselves how much they hold. See IsLast.
	Receive(ctx context.Context) (*Delivery, error)
	// Close is called when every delivery has been settled. Safe without Open, and twice.
	Close(ctx context.Context) error
	// Redelivers reports whether the source delivers an unacknowledged message again, with the same MessageID, after a restart on any
	// node. Such a message is not replayed from the mirror: its entry waits for the source.
	Redelivers() bool
}

// Rescanner is a Consumer that can tell when it has offered everything that was in the source when it was opened. The engine then stops
// waiting for redeliveries that will not come.
type Rescanner interface {
	// Rescanned is closed when everything has been offered.
	Rescanned() <-chan struct{}
}

// Service changes messages. Process may be called from as many goroutines as the workflow has in flight.
type Service interface {
	// Process takes the batch over. No batches back means that the message was filtered; several that it was
	// split. A part that failed carries its error (Batch.Failures); an error return is the whole batch's failure.
	// ContentError says that a repeat would fail alike.
	Process(ctx context.Context, batch Batch) ([]Batch, error)
	// Close is called when no Process is under way.
	Close(ctx context.Context) error
}

// PureService is a Service that may have no effect but its result; then the gate need not be asked ahead of it. It is found by assertion.
type PureService interface {
	Pure() bool
}

// MergingService is a Service that may put several parts into one: parts that are missing afterwards count as merged, not as filtered.
// It is found by assertion.
type MergingService interface {
	Merges() bool
}

// Producer is where messages go. Produce may be called from as many goroutines as the workflow has in flight.
type Producer interface {
	// Open connects, as Consumer.Open does.
	Open(ctx context.Context) error
	// Produce returns when the receiver has the batch. It must give up when ctx ends, and must not change the batch, which may be
	// produced again. A PartErrors names the parts that the receiver has not got. A ContentError says that the receiver will never take
	// them.
	Produce(ctx context.Context, batch Batch) error
	// Close is called when no Produce is under way. Safe without Open.
	Close(ctx context.Context) error
	// Idempotent reports whether a second produce of the same message id changes nothing. It is asked for each message, because some
	// receivers say what they can do only once there is a connection.
	Idempotent() bool
}

package ports

import (
	"context"
	"errors"
)

// GroupProducer is a Producer that can deliver several messages with one commit at its receiver.
type GroupProducer interface {
	// Grouping does not change after Open.
	Grouping() Grouping
	// ProduceGroup delivers messages in their order, and returns for each what Produce would. A content error concerns its message alone.
	// After any other failure it begins no later message: those get ErrNotAttempted or, if the receiver may have them, a failure.
	ProduceGroup(ctx context.Context, group Group) []error
}

// Grouping is what a producer does with groups.
type Grouping uint8

// The values of Grouping.
const (
	// NoGroups: ProduceGroup is not called.
	NoGroups Grouping = iota
	// TakesGroups: the producer gets groups while it is idempotent, or if the workflow has a window.
	TakesGroups
	// Appends: the producer recognises a repeat by Write.Position. It gets groups although it is not idempotent. As the producer of a workflow
	// it gets a single message as a group, too.
	Appends
)

// GroupingOf returns the Grouping of any producer.
func GroupingOf(p Producer) Grouping {
	if grouper, is := p.(GroupProducer); is {
		return grouper.Grouping()
	}
	return NoGroups
}

// Group is the messages of one call of ProduceGroup.
type Group struct {
	Writes []Write
	// Record is set for a producer that Appends, which must call it before it writes anything, and write nothing if it fails. It commits one
	// short position for each write to the mirror, together with the record of the produce. "" leaves a position unchanged.
	Record func(positions []string) error
}

// Write is one message of a Group.
type Write struct {
	// Context has the Call of this message, and ends with the context of the group.
	Context context.Context
	Batch   Batch
	// Position is what an earlier attempt, on any node, has recorded for this message; "" if none has.
	Position string
}

// ErrNotAttempted is the result of a message of a group that the receiver certainly does not have. It is produced again, and that does not
// count as a retry. If it is the result of the first message, that one is produced alone.
var ErrNotAttempted = errors.New("not attempted, because another message of its group has failed")

// ErrRevoked is the failure of a delivery that its source has taken back; see Delivery.Revoked.
var ErrRevoked = errors.New("the source delivers it again after an earlier message")

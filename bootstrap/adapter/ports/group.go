package ports

import (
	"context"
	"errors"

	"github.com/understudy-ha/understudy/plugins/component"
)

// GroupProducer is a Producer that can deliver several messages with one commit at its receiver.
type GroupProducer interface {
	// Grouping is called for each message, as Producer.Idempotent is.
	Grouping() Grouping
	// ProduceGroup delivers messages in their order, and returns for each what Produce would. A content error concerns its message alone.
	// After any other failure it begins no later message: those get ErrNotAttempted or, if the receiver may have them, a failure.
	ProduceGroup(ctx context.Context, group Group) []error
}

// Grouping is what a producer does with groups.
type Grouping = component.Grouping

// The values of Grouping.
const (
	NoGroups    = component.NoGroups
	TakesGroups = component.TakesGroups
	Appends     = component.Appends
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
	// SetNotes is Notes.Set for several of the messages, with one commit. It is nil if they have no Notes.
	SetNotes func([]Note) error
}

// Note is a change of the Notes of one message.
type Note struct {
	Of        Notes
	Key, Text string
}

// Write is one message of a Group.
type Write struct {
	// Context has the Call of this message, and ends with the context of the group.
	Context context.Context
	Batch   Batch
}

// ErrNotAttempted is the result of a message of a group that the receiver certainly does not have. It is produced again, and that does not
// count as a retry. If it is the result of the first message, that one is produced alone.
var ErrNotAttempted = component.ErrNotAttempted

// ErrRevoked is the failure of a delivery that its source has taken back; see Delivery.Revoked.
var ErrRevoked = errors.New("the source delivers it again after an earlier message")

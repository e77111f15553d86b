package ports

import (
	"context"
	"errors"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Grouping is what a producer does with groups.
type Grouping = component.Grouping

// The values of Grouping.
const (
	NoGroups    = component.NoGroups
	TakesGroups = component.TakesGroups
	Appends     = component.Appends
)

// RecognisesGroups reports whether a producer removes the repeat of a whole group. An idempotent one that takes no groups may recognise only
// the latest write.
func RecognisesGroups(g Grouping, idempotent bool) bool {
	return g == Appends || g == TakesGroups && idempotent
}

// Ledger is what a producer records of its writes. It spares the engine waits for the mirror. The zero value promises nothing.
type Ledger struct {
	// Has, if not nil, reports whether the receiver has committed a write with this key.
	Has func(ctx context.Context, key string) (bool, error)
	// NotesFirst says that Produce has no effect for a message without notes until it has set one, from the calling goroutine.
	NotesFirst bool
	// Recognises, if not nil, predicts RecognisesGroups for the branches that a batch will take, or with nil for the best branch.
	Recognises func(Batch) bool
	// Obstacle, if not nil, returns why branches get their messages one at a time, or "". The text follows the id of the producer.
	Obstacle func() string
	// OnlyResponded, if not nil, reports whether a produced batch has gone to its sender, and to no receiver.
	OnlyResponded func(Batch) bool
	// TakesRuns says that ProduceGroup keeps no state of a message in its Call, of which it needs only the format, Stopping and Answer.
	TakesRuns bool
}

// Singly is embedded by a Producer that takes no groups, and has no Ledger.
type Singly struct{}

// Grouping returns NoGroups.
func (Singly) Grouping() Grouping { return NoGroups }

// Ledger returns the zero value.
func (Singly) Ledger() Ledger { return Ledger{} }

// ProduceGroup attempts nothing.
func (Singly) ProduceGroup(_ context.Context, g Group) []error {
	return component.NotAttempted(len(g.Writes))
}

// Group is the messages of one call of ProduceGroup.
type Group struct {
	Writes []Write
	// Selective ends the group before the first message for a branch that would not recognise its repeat; see Ledger.Recognises.
	Selective bool
	// SetNotes is Notes.Set for several of the messages, with one commit. It is nil if they have no Notes.
	SetNotes func([]Note) error
}

// Note is a change of the Notes of one message.
type Note struct {
	Of        Notes
	Key, Text string
}

// Write is one message of a Group, or one batch of a message that a service has split.
type Write struct {
	// Context has the Call of this message, and ends with the context of the group.
	Context context.Context
	Batch   Batch
	// Term is set for a record of a run, whose batch lacks MetaTerm. Setting that copies all its metadata, which a producer may not need.
	Term string
}

// ErrNotAttempted is the result of a message of a group that the receiver certainly does not have. It is produced again, and that does not
// count as a retry. If it is the result of the first message, that one is produced alone.
var ErrNotAttempted = component.ErrNotAttempted

// ErrRevoked is the failure of a delivery that its source has taken back; see Delivery.Revoked.
var ErrRevoked = errors.New("the source delivers it again after an earlier message")

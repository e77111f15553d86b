package ports

import (
	"context"
	"errors"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Entry is the mirror's entry of a message in flight. The engine also sets Released for a part that was split off: like a released
// message, it does not wait for its source.
type Entry struct {
	cluster.Entry
	// Takeovers is how many terms have ended since the mirror recorded progress of the message; 0 if that was in this term.
	Takeovers int
}

// What a Mirror answers when it will not write.
var (
	// ErrNotLeading: this node no longer writes the term. The engine stops at once.
	ErrNotLeading = errors.New("the mirror is written by another term")
	// ErrRefused: the change does not fit the state of the mirror, and will not later. The engine leaves the message as it is.
	ErrRefused = errors.New("the mirror refused the change")
)

// Mirror keeps the messages in flight for the next master. All methods may be called from several goroutines; changes of one message
// are applied in the order of the calls. After any other error than ErrNotLeading and ErrRefused the engine calls again until the gate
// shuts, so a repeated call is answered like the first; that includes Receive of an id that is in flight.
type Mirror interface {
	// Receive commits a new message and returns when every in-sync standby has it. done is true, and nothing
	// is written, if the id was finished before.
	Receive(ctx context.Context, entry Entry) (done bool, err error)
	// Step says that a service has finished. payload is nil if it changed nothing. It waits for the standbys
	// only if wait is true. ErrRefused says that the mirror stays where it is, because the payload is too large for it.
	Step(ctx context.Context, messageID, step string, payload []byte, wait bool) error
	// Producing commits that the produce is about to begin.
	Producing(ctx context.Context, messageID string) error
	// Done commits that the message is finished: the entry is removed, and its id is remembered in the dedupe window.
	Done(ctx context.Context, messageID string) error
	// Release removes the entry without remembering the id: the source has the message still.
	Release(ctx context.Context, messageID string) error
	// Hold keeps the message for an operator. Any later change ends the hold.
	Hold(ctx context.Context, messageID, reason string) error
}

// Introducer is a Mirror that can receive a message ahead of its turn. It is found by assertion: without it each message is received
// when its turn comes.
type Introducer interface {
	// Introduce is Receive without waiting: the reception travels to the standbys together with the change that the caller makes next.
	// An entry in the state EntryProducing is committed as received and as producing. done waits for the result, which is the same as
	// that of Receive.
	Introduce(ctx context.Context, entry Entry) (done func(ctx context.Context) (bool, error))
}

// Pipeline is a Mirror that takes changes without waiting for their commits, which keep the order of the calls. It is found by
// assertion: without it a workflow's window has no effect.
type Pipeline interface {
	// SendReceived is Introducer.Introduce for a change that does not wait for a next one.
	SendReceived(ctx context.Context, entry Entry) (done func(ctx context.Context) (bool, error))
	// SendDone is Done without waiting. committed waits for its result.
	SendDone(ctx context.Context, messageID string) (committed func(ctx context.Context) error)
}

// Resumer is a Mirror that can end the hold of a message without another change. It is found by assertion: older mirrors, and those of
// tests, lack it. Resume returns ErrRefused if the mirror behind it cannot do so after all.
type Resumer interface {
	Resume(ctx context.Context, messageID string) error
}

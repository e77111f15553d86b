package ports

import (
	"context"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Entry is the mirror's entry of a message in flight. The engine also sets Released for a part that was split off: like a released
// message, it does not wait for its source.
type Entry struct {
	cluster.Entry
	// Takeovers is how many terms have ended since the mirror recorded progress of the message; 0 if that was in this term.
	Takeovers int
}

// The errors with which a Mirror rejects a change.
var (
	// ErrNotLeading means that this node's term may no longer write to the mirror. The engine stops immediately.
	ErrNotLeading = errors.New("the mirror is written by another term")
	// ErrRefused means that the change is invalid in the mirror's state, and that a retry will not help. The engine leaves the message
	// unchanged.
	ErrRefused = errors.New("the mirror refused the change")
)

// Mirror keeps the messages in flight for the next master. It is safe for concurrent use, and applies the changes of one message in the
// order of the calls. After any error except ErrNotLeading and ErrRefused the engine retries until the gate closes, so every method must be
// idempotent, including Receive of an id that is in flight.
type Mirror interface {
	// Receive commits a new message and returns when every in-sync standby has it. done is true, and nothing
	// is written, if the id was finished before.
	Receive(ctx context.Context, entry Entry) (done bool, err error)
	// Step records that a service has finished. payload is nil if the service changed nothing. Step waits for the standbys only if wait is
	// true. ErrRefused means that the entry is unchanged, for example because the payload is too large.
	Step(ctx context.Context, messageID, step string, payload []byte, wait bool) error
	// Producing commits that the produce is about to begin.
	Producing(ctx context.Context, messageID string) error
	// Done commits that the message is finished: the entry is removed, and its id is remembered in the dedupe window.
	Done(ctx context.Context, messageID string) error
	// Release removes the entry without adding its id to the dedupe window, because the source still has the message.
	Release(ctx context.Context, messageID string) error
	// Hold keeps the message for an operator. Any later change ends the hold.
	Hold(ctx context.Context, messageID, reason string) error
	// Resume ends the hold of a message without another change. It returns ErrRefused if the plugin does not support that.
	Resume(ctx context.Context, messageID string) error

	// Pipelines reports whether the mirror takes changes without waiting for their commits, which keep the order of the calls. The
	// following methods are called only then.
	Pipelines() bool
	// Introduce is an asynchronous Receive: the change is sent to the standbys together with the caller's next change. An entry in the
	// state EntryProducing is committed as received and as producing. done waits for the result, which is the same as that of Receive.
	Introduce(ctx context.Context, entry Entry) (done func(ctx context.Context) (bool, error))
	// SendReceived is like Introduce, but sends the change without waiting for a next one.
	SendReceived(ctx context.Context, entry Entry) (done func(ctx context.Context) (bool, error))
	// SendDone is Done without waiting. committed waits for its result.
	SendDone(ctx context.Context, messageID string) (committed func(ctx context.Context) error)
}

// NoMirror is the Mirror of an adapter that has none. It stores nothing.
type NoMirror struct{}

// Receive knows no id.
func (NoMirror) Receive(context.Context, Entry) (bool, error) { return false, nil }

// Step does nothing.
func (NoMirror) Step(context.Context, string, string, []byte, bool) error { return nil }

// Producing does nothing.
func (NoMirror) Producing(context.Context, string) error { return nil }

// Done does nothing.
func (NoMirror) Done(context.Context, string) error { return nil }

// Release does nothing.
func (NoMirror) Release(context.Context, string) error { return nil }

// Hold refuses.
func (NoMirror) Hold(_ context.Context, id, reason string) error {
	return fmt.Errorf("hold message %s (%s): there is no mirror: %w", id, reason, ErrRefused)
}

// Resume refuses.
func (NoMirror) Resume(context.Context, string) error { return ErrRefused }

// Pipelines returns false.
func (NoMirror) Pipelines() bool { return false }

// Introduce is not called.
func (NoMirror) Introduce(context.Context, Entry) func(context.Context) (bool, error) { return nil }

// SendReceived is not called.
func (NoMirror) SendReceived(context.Context, Entry) func(context.Context) (bool, error) { return nil }

// SendDone is not called.
func (NoMirror) SendDone(context.Context, string) func(context.Context) error { return nil }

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

	// Pipelines reports whether the mirror supports Commit.
	Pipelines() bool
	// Commit sends one or more changes, which share their calls and writes, without waiting for them. It sets their times. They are applied
	// in order, but not atomically: a crash may cut off the later ones.
	Commit(ctx context.Context, ops []cluster.Op) Committed
}

// Committed waits for the results of a Mirror.Commit, one for each change.
type Committed func(ctx context.Context) []CommitResult

// CommitResult is the result of one change. Done is that of Mirror.Receive.
type CommitResult struct {
	Done bool
	Err  error
}

// Received returns the change that adds a message to the mirror.
func Received(e Entry) cluster.Op {
	if e.Payload == nil {
		e.Payload = []byte{}
	}
	return cluster.Op{Kind: cluster.OpReceived, MessageID: e.MessageID, WorkflowID: e.WorkflowID, Payload: e.Payload, Receipt: e.Receipt}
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

// Commit is not called.
func (NoMirror) Commit(context.Context, []cluster.Op) Committed { return nil }

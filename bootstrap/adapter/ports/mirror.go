package ports

import (
	"cmp"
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

// Mirror keeps the messages in flight for the next master. It is safe for concurrent use. After any error except ErrNotLeading and
// ErrRefused the engine repeats the changes until the gate closes, so each must be idempotent.
type Mirror interface {
	// Commit sends one or more changes, which share their calls and writes, without waiting for them. It sets their times. They are applied
	// in the order of the calls, but not atomically: a crash may cut off the later ones.
	Commit(ctx context.Context, ops []cluster.Op) Committed
}

// Committed waits until every in-sync standby has the changes of a Mirror.Commit, and all earlier ones. It returns a result for each.
type Committed func(ctx context.Context) []CommitResult

// CommitResult is the result of a change. Done is set, and nothing is written, for the reception of an id that was finished before.
type CommitResult struct {
	Done bool
	Err  error
}

// JoinResults returns the result of changes that belong together. It is a refusal only if no change has to be repeated.
func JoinResults(results []CommitResult) (joined CommitResult) {
	for _, r := range results {
		if r.Done || r.Err != nil && !errors.Is(r.Err, ErrRefused) {
			return r
		}
		joined.Err = cmp.Or(joined.Err, r.Err)
	}
	return joined
}

// Commit sends changes that belong together, and waits for them.
func Commit(ctx context.Context, mirror Mirror, ops ...cluster.Op) CommitResult {
	return JoinResults(mirror.Commit(ctx, ops)(ctx))
}

// Received returns the change that adds a message to the mirror. If the id is in flight, it only replaces the receipt.
func Received(e Entry) cluster.Op {
	if e.Payload == nil {
		e.Payload = []byte{}
	}
	return cluster.Op{Kind: cluster.OpReceived, MessageID: e.MessageID, WorkflowID: e.WorkflowID, Payload: e.Payload, Receipt: e.Receipt}
}

// Change returns a change that needs only the id of its message.
func Change(kind cluster.OpKind, id string) cluster.Op {
	if kind == cluster.OpDone {
		return cluster.Op{Kind: kind, MessageID: id, Receipt: cluster.KeepReceipt}
	}
	return cluster.Op{Kind: kind, MessageID: id}
}

// Dropped returns the change that ends a message which an operator or on-takeover has dropped.
func Dropped(id string) cluster.Op {
	op := Change(cluster.OpDone, id)
	op.Step = cluster.NotDelivered
	return op
}

// Stepped returns the change that records the result of a service. payload is nil if the service has changed nothing.
func Stepped(id, step string, payload []byte) cluster.Op {
	return cluster.Op{Kind: cluster.OpStepped, MessageID: id, Step: step, Payload: payload}
}

// Held returns the change that keeps a message for an operator. Any later change ends the hold.
func Held(id, reason string) cluster.Op {
	return cluster.Op{Kind: cluster.OpHeld, MessageID: id, Reason: reason}
}

// NoMirror is the Mirror of an adapter that has none. It stores nothing.
type NoMirror struct{}

// Commit refuses to hold or resume a message.
func (NoMirror) Commit(_ context.Context, ops []cluster.Op) Committed {
	results := make([]CommitResult, len(ops))
	for i := range ops {
		if op := &ops[i]; op.Kind == cluster.OpHeld || op.Kind == cluster.OpResumed {
			results[i].Err = fmt.Errorf("hold message %s (%s): there is no mirror: %w", op.MessageID, op.Reason, ErrRefused)
		}
	}
	return func(context.Context) []CommitResult { return results }
}

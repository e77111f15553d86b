package ports

import (
	"context"
	"errors"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// ErrGateShut is returned by Gate.Check, and by whatever was cancelled because the gate was shut.
var ErrGateShut = errors.New("the gate is shut: this node does not lead")

// ErrFenced is returned by Producer.Produce if the receiver has seen a newer term than the batch carries: another node is master, although
// this one has not detected that yet. The message has not failed, so the engine leaves it unchanged.
var ErrFenced = errors.New("fenced off by a newer master")

// FencedError is an ErrFenced that includes the receiver's newer term, so that it can be reported to the election.
type FencedError struct {
	// By is the newer term.
	By cluster.Term
	// Err has the details, and wraps ErrFenced.
	Err error
}

// Error is that of Err.
func (e *FencedError) Error() string { return e.Err.Error() }

// Unwrap gives Err.
func (e *FencedError) Unwrap() error { return e.Err }

// ErrNobodyWaits is returned by Producer.Produce if it replies to a request whose sender is no longer connected, because the message was
// replayed. Such a message is done: a retry would not reach the sender either.
var ErrNobodyWaits = errors.New("nobody waits for the answer")

// Gate is checked before a message is received, and before each service that may have a side effect, each produce and each acknowledgement.
type Gate interface {
	// Check returns nil while this node may work, else an error that wraps ErrGateShut and says why. It costs
	// one clock read.
	Check() error
	// Context ends when the gate closes. Work that has passed the gate runs under it. The engine calls it once, at the start, so a new
	// context requires a new Adapter.
	Context() context.Context
	// Term is the term for which the gate was opened, as "number:node". Every produce carries it.
	Term() string
}

type gateKey struct{}

// WithGate returns a context in which StillLeads checks this gate.
func WithGate(ctx context.Context, gate Gate) context.Context {
	return context.WithValue(ctx, gateKey{}, gate)
}

// StillLeads checks the gate, for a component that cannot rely on the engine's earlier check. It returns an error that wraps ErrGateShut if
// the node does not lead, and nil if ctx has no gate.
func StillLeads(ctx context.Context) error {
	if gate, is := ctx.Value(gateKey{}).(Gate); is {
		return gate.Check()
	}
	return nil
}

// ErrStopping is the failure that a source receives for a message that was not finished because the adapter is stopping.
var ErrStopping = errors.New("the adapter is stopping")

// ErrWorkflowStopping is the failure of a message that was not finished because its workflow stops while the adapter continues.
var ErrWorkflowStopping = errors.New("the workflow is stopping")

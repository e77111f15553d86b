package ports

import (
	"context"
	"errors"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// ErrGateShut is returned by Gate.Check, and by whatever was cancelled because the gate was shut.
var ErrGateShut = errors.New("the gate is shut: this node does not lead")

// ErrFenced is what Producer.Produce returns if the receiver has heard of a newer term than the batch carries: another
// node leads, though this one does not know it yet. The message has not failed, so the engine leaves it as it is.
var ErrFenced = errors.New("fenced off by a newer master")

// FencedError is an ErrFenced of a receiver that says which term it knows, so that the election hears of it.
type FencedError struct {
	// By is the newer term.
	By cluster.Term
	// Err says more, and wraps ErrFenced.
	Err error
}

// Error is that of Err.
func (e *FencedError) Error() string { return e.Err.Error() }

// Unwrap gives Err.
func (e *FencedError) Unwrap() error { return e.Err }

// ErrNobodyWaits is what Producer.Produce returns if it answers a request whose sender is gone, because the message was replayed. Such
// a message is done: another attempt would find no sender either.
var ErrNobodyWaits = errors.New("nobody waits for the answer")

// Gate is asked before a message is received, before each service that may have an effect, each produce and each acknowledgement.
type Gate interface {
	// Check returns nil while this node may work, else an error that wraps ErrGateShut and says why. It costs
	// one clock read.
	Check() error
	// Context ends when the gate is shut. Work that has passed the gate runs under it. The engine asks for it
	// once, at the start: a gate that opens again needs another Adapter.
	Context() context.Context
	// Term is the mastership that the gate was opened for, as "number:node"; every produce carries it.
	Term() string
}

type gateKey struct{}

// WithGate returns a context in which StillLeads asks this gate.
func WithGate(ctx context.Context, gate Gate) context.Context {
	return context.WithValue(ctx, gateKey{}, gate)
}

// StillLeads is for a component that must know whether this node leads now, not only when the engine asked last. It returns an error
// that wraps ErrGateShut if the node does not lead, and nil if ctx has no gate.
func StillLeads(ctx context.Context) error {
	if gate, is := ctx.Value(gateKey{}).(Gate); is {
		return gate.Check()
	}
	return nil
}

// ErrStopping is what a source is told about a message that was not finished because the adapter is stopping.
var ErrStopping = errors.New("the adapter is stopping")

// ErrWorkflowStopping is the failure of a message that was not finished because its workflow stops while the adapter continues.
var ErrWorkflowStopping = errors.New("the workflow is stopping")

package failover

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/failover/election"
)

// ErrStopped is returned by calls to a node whose Run has ended.
var ErrStopped = errors.New("the failover node has stopped")

// Front connects the goroutine of a node's Run with all other goroutines. It holds the node's published state and the calls waiting for its
// loop. It is independent of the protocol, so package interlok uses it too. Begin, End, Publish and PublishStopped are for the goroutine of
// Run; the other methods may be called from any goroutine.
type Front struct {
	name    string
	running atomic.Bool
	calls   chan func()
	done    chan struct{}

	mu      sync.Mutex // guards state and changed
	state   State
	changed chan struct{}
}

// NewFront returns the Front of a node that is not running yet. name prefixes its errors.
func NewFront(name string) *Front {
	return &Front{
		name: name, calls: make(chan func()), done: make(chan struct{}),
		state: State{Decision: election.Decision{Role: election.Starting, Reason: "not running yet"}}, changed: make(chan struct{}),
	}
}

// Begin marks the start of Run. It returns an error if Run was called before.
func (f *Front) Begin() error {
	if f.running.Swap(true) {
		return errors.New(f.name + ": Run was called twice")
	}
	return nil
}

// End marks the end of Run: waiting and future callers get ErrStopped. It must be called once, after Begin.
func (f *Front) End() { close(f.done) }

// Done is closed by End.
func (f *Front) Done() <-chan struct{} { return f.done }

// Calls delivers the functions passed to Do. The loop of Run must call each one that it receives.
func (f *Front) Calls() <-chan func() { return f.calls }

// Do runs call on the goroutine of Run and waits for it to return. It fails with the error of ctx if ctx ends before the loop accepts the
// call, or with ErrStopped.
func (f *Front) Do(ctx context.Context, call func()) error {
	finished := make(chan struct{})
	select {
	case f.calls <- func() { defer close(finished); call() }:
		<-finished // The loop has accepted the call, and never blocks.
		return nil
	case <-f.done:
		return ErrStopped
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", f.name, context.Cause(ctx))
	}
}

// Publish stores state, and wakes the waiting goroutines if it has changed.
func (f *Front) Publish(state State) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := f.state
	f.state = state
	before.Valid, state.Valid = 0, 0 // A lease renewal does not count as a change.
	if before != state {
		close(f.changed)
		f.changed = make(chan struct{})
	}
}

// PublishStopped publishes the final state of a node: standby, with the given reason.
func (f *Front) PublishStopped(reason string) {
	f.Publish(State{Decision: election.Decision{Role: election.Standby, Reason: reason}})
}

// State returns the current state and a channel that is closed at its next change, other than a renewal of Valid. A slow caller may miss
// intermediate states, but never the latest one.
func (f *Front) State() (State, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state, f.changed
}

// AwaitMaster returns nil as soon as the node is the master, else the error of ctx, or ErrStopped.
func (f *Front) AwaitMaster(ctx context.Context) error {
	for {
		state, changed := f.State()
		if state.Role == election.Master {
			return nil
		}
		select {
		case <-changed:
		case <-f.done:
			return ErrStopped
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

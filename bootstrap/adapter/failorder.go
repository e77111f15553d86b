package adapter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/internal/wait"
)

// ErrNotMoved is the error of Fail for a message that exists.
var ErrNotMoved = errors.New("was not moved to the failed-message store")

// Fail looks this often for a message that has returned to its source, and pauses in between.
const (
	redeliveryLooks = 200
	redeliveryPause = 10 * time.Millisecond
)

// Fail moves a message in flight to the failed-message store, with reason as its error. If a receiver has some of its parts, each
// of the others becomes a failed message; stored counts them. The order stays in effect when ctx ends.
func (a *Adapter) Fail(ctx context.Context, id, reason string) (stored int, err error) {
	return a.FailSupervised(ctx, id, reason, Supervision{})
}

// FailSupervised is Fail with a Supervision.
func (a *Adapter) FailSupervised(ctx context.Context, id, reason string, s Supervision) (stored int, err error) {
	r := a.current.Load()
	if r == nil {
		return 0, ErrNotRunning
	}
	if r.Store == nil && r.HandOver == nil {
		return 0, notMoved(id, errors.New("this node has none"))
	}
	f, known := a.Flight(id)
	if !known {
		return 0, fmt.Errorf("%w: %q", ErrNoSuchInFlight, id)
	}
	if err := s.check(id); err != nil {
		return 0, err
	}
	if u := a.unit(f.Workflow); u != nil && u.isPlaceholder() {
		return 0, notMoved(id, errors.New("its workflow cannot be built on this node, so it blocks nothing"))
	}
	if last, _, _ := strings.Cut(f.Reason, "; it is "); last != "" { // without the next attempt
		reason += "; its last error: " + last
	}
	order := r.Table.OrderFail(id, reason)
	if order == nil {
		order = a.failWaiting(ctx, f, reason)
	}
	if order == nil {
		return 0, notMoved(id, fmt.Errorf("no worker has it, so it blocks nothing: %s", f.Activity))
	}
	for order != nil {
		select {
		case <-order.Done:
		case <-ctx.Done():
			s.continues(id, order.Done, func() (Outcome, error) { return Outcome{State: RetryDone}, r.failError(id, order) })
			return 0, notMoved(id, errors.New("its step has not stopped yet; it is moved then, unless this node steps down first"))
		}
		if err := r.failError(id, order); !errors.Is(err, errEndedFirst) {
			return order.Stored, err
		}
		order = nil
		for looks := 0; order == nil && looks < redeliveryLooks && wait.Sleep(ctx, redeliveryPause); looks++ {
			order = r.Table.OrderFail(id, reason)
		}
		if order == nil && ctx.Err() == nil { // its workflow may have stopped meanwhile
			order = a.failWaiting(ctx, f, reason)
		}
	}
	return 0, notMoved(id, errEndedFirst)
}

var errEndedFirst = errors.New("it has just finished, or returned to its source")

func notMoved(id string, why error) error {
	return fmt.Errorf("message %s %w: %w", id, ErrNotMoved, why)
}

// failError returns why an order that has ended has not moved its message, or nil.
func (r *run) failError(id string, order *inflight.FailOrder) error {
	halted := r.Halted()
	switch {
	case order.Refused == nil && halted != nil && (order.Applied || order.Stored > 0): // only this node's store may have it
		return inDoubt{fmt.Errorf("message %s: this node stopped to lead during its move, so the next master may have it in flight: %w", id, halted)}
	case order.Stored > 0 && order.Refused == nil:
		return nil
	case !order.Applied:
		return notMoved(id, errEndedFirst)
	}
	return notMoved(id, cmp.Or(order.Refused, errors.New("the store is full, its workflow stops, or only its source has the content")))
}

// failWaiting returns nil unless the message waits for its source, or for the start of its workflow.
func (a *Adapter) failWaiting(ctx context.Context, f Flight, reason string) *inflight.FailOrder {
	r, unlock, err := a.lockWorkflows(ctx, f.Workflow)
	if err != nil {
		return nil
	}
	defer unlock()
	u := a.unit(f.Workflow)
	if u == nil || u.isPlaceholder() {
		return nil
	}
	defer u.lockLeftovers()()
	if l := u.loop.Load(); l != nil && State(u.state.Load()) == StateClosed {
		return l.FailAwaited(f.MessageID, reason) //nolint:contextcheck // the order stays in effect when ctx ends
	}
	return r.FailUnstarted(ctx, u.workflow.Workflow, f.MessageID, reason)
}

package adapter

import (
	"context"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// The owner of a message's flight drops it: the operator's call if no worker has the message, else its worker, between two steps. So no
// work can race with a drop. In a takeover the mirror decides, since its term fences every change.

// DropOrder is what an operator wants of Drop.
type DropOrder struct {
	// Force drops the message even if a worker has it, and cancels that work.
	Force bool
	// Mirrored: the mirror is known to have the message, so that it is dropped even if this adapter knows nothing of it.
	Mirrored bool
	// Who and Why name the operator and the reason, for the log.
	Who, Why string
	// FinishedBy is the node that has finished the message, if that is why; Who and Why are empty then.
	FinishedBy string
}

// Dropped is the result of Drop.
type Dropped struct {
	// Pending says that the message's worker has not stopped yet. It drops the message then, unless this node stops leading before.
	Pending  bool
	Workflow string
	// PossibleDuplicate: a receiver may have it.
	PossibleDuplicate bool
}

// dropOrder is a DropOrder under way. dropped and result are written by the worker that drops the message, before the end of
// its flight, and read after that.
type dropOrder struct {
	DropOrder
	dropped bool
	result  Dropped
}

// errDropped marks that an operator wants the message gone.
var errDropped = errors.New("an operator drops it")

// Drop forgets a message in flight for good: it is done, for the mirror and for its source. If a worker has it, that is
// refused with an ErrBusy, or, with force, the worker is interrupted and drops it; ctx bounds the wait for that. The error
// is an ErrNoSuchInFlight if there is no such message, or it came to its end first.
func (a *Adapter) Drop(ctx context.Context, id string, with DropOrder) (Dropped, error) {
	r := a.current.Load()
	if r == nil {
		return Dropped{}, ErrNotRunning
	}
	order := &dropOrder{DropOrder: with}
	for {
		ended := r.flights.tryEnter(id)
		if ended == nil {
			return a.dropIdle(r, id, with) //nolint:contextcheck // what has begun goes on when the caller has gone
		}
		effective, busy, at := r.flights.drop(id, order)
		if busy {
			if at != "" {
				at = ", at step " + at
			}
			return Dropped{}, fmt.Errorf("message %s %w%s: it was not dropped; with --force it would be", id, ErrBusy, at)
		}
		select {
		case <-ended:
		case <-ctx.Done():
			return Dropped{Pending: true}, nil
		}
		if effective.dropped {
			return effective.result, nil
		}
		if err := r.halted(); err != nil {
			return Dropped{}, fmt.Errorf("message %s was not dropped: %w", id, err)
		}
		order = &dropOrder{DropOrder: with} // the flight is over without a drop; perhaps the message waits now
	}
}

// dropIdle drops a message that no worker carries. The caller has entered its flight, which dropIdle leaves. It waits for the mirror as
// long as this node leads: a change that is on its way to the mirror cannot be taken back.
func (a *Adapter) dropIdle(r *run, id string, with DropOrder) (Dropped, error) {
	defer r.flights.leave(id)
	idle, putBack, found := r.takeUncarried(id)
	if !found && !with.Mirrored {
		return Dropped{}, fmt.Errorf("%w: %q", ErrNoSuchInFlight, id)
	}
	absent := false
	err := r.write(r.ctx, a.log, id, "done", func(ctx context.Context) error {
		err := r.Mirror.Done(ctx, id)
		if absent = errors.Is(err, ErrRefused); absent {
			return nil
		}
		return err
	})
	switch {
	case err != nil:
		if found {
			putBack()
		}
		return Dropped{}, fmt.Errorf("message %s: this node stopped to lead before its drop was committed, so the next master may have it: %w", id, err)
	case absent && !found:
		return Dropped{}, fmt.Errorf("%w: %q; it has just come to its end, or gone back to its source", ErrNoSuchInFlight, id)
	}
	r.partsLeft(idle, partDropped)
	out := Dropped{Workflow: idle.WorkflowID, PossibleDuplicate: idle.PossibleDuplicate || idle.State == cluster.EntryProducing}
	if with.FinishedBy != "" {
		// Only a produce of this node makes a duplicate. For a stored message it is not known which node tried that.
		out.PossibleDuplicate = idle.produceTried || idle.status == idleStored && idle.PossibleDuplicate
	}
	with.logDrop(a.log, id, out.PossibleDuplicate, "workflow", idle.WorkflowID, "step", idle.Step, "reason", idle.Reason)
	ctx, cancel := extended(r.ctx, r.options.Grace)
	defer cancel()
	if settle := r.parked.take(id); settle != nil {
		err = settle(ctx, nil)
	}
	if idle.status == idleStored && r.options.Failed != nil {
		err = errors.Join(err, r.options.Failed.Remove(ctx, id))
	}
	if err != nil {
		// It is dropped all the same: the mirror knows that it is done.
		a.log.Warn("a message was dropped, but its source or store could not be told", "message-id", id, "error", err)
	}
	return out, nil
}

// dropCarried drops a message in the hands of its worker. Its error is an errLeft.
func (l *loop) dropCarried(m *message) error {
	order := m.drop.Load()
	err := l.write(l.ctx, m.id, "done", func(ctx context.Context) error { return l.run.Mirror.Done(ctx, m.id) })
	if err != nil {
		return err
	}
	possibleDuplicate := m.produceTried || order.FinishedBy == "" && (m.state == stateProducing || m.possibleDuplicate)
	m.become(stateDropped)
	l.workflow.counters.parts.leave(m, partDropped, m.parts)
	order.dropped, order.result = true, Dropped{Workflow: l.workflow.cfg.ID, PossibleDuplicate: possibleDuplicate}
	order.logDrop(l.workflow.log, m.id, possibleDuplicate, "step", textAt(m.lastStep.Load()))
	m.outcome = Outcome{State: RetryDropped}
	l.removeFromStore(m)
	l.acknowledge(m)
	return nil
}

// takeUncarried removes a message that is idle, or waits for the start of its workflow. The caller has its flight. putBack undoes the
// removal.
func (r *run) takeUncarried(id string) (idle idleMessage, putBack func(), found bool) {
	if idle, found = r.idle.takeAny(id); found {
		if idle.status == idleAwaited {
			return idle, func() { r.idle.put(idle) }, true
		}
		r.gauge(idle).Add(-1)
		return idle, func() { r.putBack(idle) }, true
	}
	e, putBack, found := r.backlog.take(id)
	return idleMessage{Entry: e}, putBack, found
}

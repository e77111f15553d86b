package adapter

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// TakeUp gives a running adapter messages in flight that turned up after its start: messages that only a returning node had, and that
// are now committed in the mirror. They are treated like those of Run.InFlight. For a message that this adapter has already, only the
// mark of a possible duplicate is taken over. TakeUp returns when each message has been decided about, not when it is done. An error
// names the messages that could not be taken up; the others are taken up all the same.
func (a *Adapter) TakeUp(ctx context.Context, entries []Entry) error {
	if err := a.lockUntil(ctx); err != nil {
		return err
	}
	defer a.unlock()
	r := a.run
	if r == nil || r.receiving.Err() != nil {
		return ErrNotRunning
	}
	var faults []error
	awaiting := map[*loop]bool{}
	defer func() {
		for l := range awaiting { // an earlier awaitSource may have returned already
			r.background.Go(func() { l.awaitSource(l.receiving) })
		}
	}()
	for _, e := range entries {
		if workflow, ok := StopMark(e.MessageID); ok {
			a.ignoreMark(ctx, r, workflow)
			continue
		}
		if strings.HasPrefix(e.MessageID, trialPrefix) {
			r.endTrial(ctx, e.MessageID) // of a node that has come back
			continue
		}
		if IsMark(e.MessageID) {
			continue // this node's mark is newer
		}
		r.splitParts.add(e.MessageID)
		if e.PossibleDuplicate && r.markDuplicate(e.MessageID) {
			continue
		}
		if r.flights.tryEnter(e.MessageID) != nil {
			continue // it is under way
		}
		if doneSince(ctx, r, e) {
			r.flights.leave(e.MessageID)
			continue
		}
		if err := a.takeUp(ctx, r, e); err != nil {
			faults = append(faults, fmt.Errorf("take up message %s: %w", e.MessageID, err))
			if ctx.Err() != nil || r.halted() != nil {
				break // the others would fail alike
			}
		}
		if l := r.loops.get(e.WorkflowID); l != nil && r.idle.statusOf(e.MessageID) == idleAwaited {
			awaiting[l] = true
		}
	}
	return errors.Join(faults...)
}

// markDuplicate notes that a receiver may have a message, and reports whether this adapter has the message in any place.
func (r *run) markDuplicate(id string) bool {
	// The first two are in the order in which a worker takes a message, so that a message that moves is not missed.
	return r.idle.markDuplicate(id) || r.flights.markDuplicate(id) || r.backlog.markDuplicate(id)
}

// doneSince reports whether a message has been finished since the mirror took it: its source may have delivered it again.
func doneSince(ctx context.Context, r *run, e Entry) bool {
	if e.State == cluster.EntryHeld {
		return false
	}
	done, err := r.Mirror.Receive(ctx, e) // changes nothing for an id that is in flight
	return done && err == nil
}

// ignoreMark removes the stop mark of a workflow that an operator stopped on a node which led alone. The stop does not count here.
func (a *Adapter) ignoreMark(ctx context.Context, r *run, workflow string) {
	if u := a.unit(workflow); u == nil || r.stopMarks[workflow] {
		return
	}
	r.stopMarks[workflow] = true
	err := r.unmark(ctx, workflow)
	a.log.Warn("a workflow was stopped by an operator on a node that led alone; it is not stopped here", "workflow", workflow, "error", err)
}

// takeUp decides about one message. The caller has entered its flight, which takeUp leaves or hands to a worker.
func (a *Adapter) takeUp(ctx context.Context, r *run, e Entry) error {
	l := r.loops.get(e.WorkflowID)
	switch {
	case e.FinishedElsewhere:
		defer r.flights.leave(e.MessageID)
		return a.conclude(ctx, r, e)
	case l == nil && a.unit(e.WorkflowID) != nil:
		r.flights.leave(e.MessageID)
		r.postpone(a.unit(e.WorkflowID), e)
		return nil
	case l == nil:
		defer r.flights.leave(e.MessageID)
		return a.holdStray(ctx, r, e)
	}
	r.countParts(l.unit, &e)
	replay, err := l.decide(ctx, e)
	if err != nil || !replay {
		r.flights.leave(e.MessageID)
		return err
	}
	r.background.Go(func() {
		select {
		case l.injected <- job{entry: e}:
		case <-l.receiving.Done():
			r.flights.leave(e.MessageID)
			r.backlog.addLeftover(e)
		}
	})
	return nil
}

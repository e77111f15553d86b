package adapter

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/internal/logid"
)

// retirement is the stop of the workflows that a reload changes or removes.
type retirement struct {
	// byOperator has the ids of those that were stopped before.
	byOperator map[string]bool
	// interrupted were running or restarting, and have stopped. stuck, by their ids, have not stopped.
	interrupted []*unit
	stuck       map[string]*unit
	faults      []error
}

// stopRetired stops the old units. Nothing starts until all have stopped, because the new ones may take over their sources, ports, queues
// and resources. So those that may take long stop first and together, while the others still take messages.
func (n *reloadPlan) stopRetired(ctx context.Context) *retirement {
	a := n.adapter
	t := &retirement{byOperator: map[string]bool{}, stuck: map[string]*unit{}}
	var slow, others []*unit
	a.unlocked(func() {
		n.emptyLines(ctx)
		slow, others = n.stopSlow(ctx)
	})
	together, cancel := context.WithTimeout(ctx, a.options.RestartDrain)
	defer cancel()
	t.stop(together, a, slow)
	t.stop(ctx, a, others)
	return t
}

func (t *retirement) stop(ctx context.Context, a *Adapter, units []*unit) {
	failures := a.stopUnits(ctx, units, a.options.RestartDrain)
	for _, u := range units {
		state := State(u.state.Load())
		t.byOperator[u.cfg.ID] = state == StateStopped
		if err := failures[u]; err != nil {
			t.faults = append(t.faults, fmt.Errorf("workflow %s: %w", u.cfg.ID, err))
		}
		if u.loop.Load() != nil {
			t.stuck[u.cfg.ID] = u
			continue
		}
		u.opening = nil // so that no restart begins
		if state != StateStopped && state != StateFailed {
			t.interrupted = append(t.interrupted, u)
		}
	}
}

// undo starts the old workflows again, and returns why the stuck ones cannot be replaced.
func (t *retirement) undo(r *run) (err error) {
	for _, u := range t.interrupted {
		u.open(r)
	}
	flights := r.adapter.Flights()
	for _, u := range r.adapter.units() {
		if t.stuck[u.cfg.ID] == nil {
			continue
		}
		what := "a component"
		for _, f := range flights {
			if f.Workflow == u.cfg.ID && f.At != "" {
				what = fmt.Sprintf("step %s with message %s", f.At, logid.Of(f.MessageID))
			}
		}
		reason := fmt.Errorf("%s has not stopped %s after it was cancelled, and may still write; the workflow takes no messages until that "+
			"returns, or this node is restarted", what, r.Grace)
		u.stats.Failure(reason)
		if isClosed(u.opening.done) { // otherwise the end of the opening sets the state
			u.state.CompareAndSwap(uint32(StateClosed), uint32(StateRestarting))
		}
		err = errors.Join(err, fmt.Errorf("workflow %s cannot be replaced: %w", u.cfg.ID, reason))
	}
	return err
}

// stopSlow begins the stop of the retired units that may take long: a message waits, for a retry or for a response, or they are opening.
// The age of a message is no sign of that: a busy workflow with a backlog would then be paused for the whole drain of another.
func (n *reloadPlan) stopSlow(ctx context.Context) (slow, others []*unit) {
	a, waits := n.adapter, map[string]bool{}
	for _, f := range a.Flights() {
		if f.Activity == ActivityWorking && f.Reason != "" {
			waits[f.Workflow] = true
		}
	}
	var becomesSlow map[string]bool
	if unknown := slices.DeleteFunc(idsOf(n.retired), func(id string) bool { return waits[id] }); len(unknown) > 1 {
		becomesSlow = slowWorkflows(ctx, &a.table, unknown, slowAfter)
	}
	for _, u := range n.retired {
		switch l := u.loop.Load(); {
		case l != nil && u.opening != nil && !isClosed(u.opening.done):
			slow = append(slow, u)
		case l != nil && (waits[u.cfg.ID] || becomesSlow[u.cfg.ID]):
			l.StopReceiving()
			slow = append(slow, u)
		default:
			others = append(others, u)
		}
	}
	return slow, others
}

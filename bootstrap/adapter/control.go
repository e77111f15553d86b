package adapter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/profiler"
)

// ErrNoSuchWorkflow is returned if there is neither a workflow nor a channel with an id.
var ErrNoSuchWorkflow = errors.New("no such workflow or channel")

// StopWorkflows stops a workflow, or all of a channel, while the others continue: nothing new is received, what is under way is finished
// until ctx ends, the rest is returned to its source. The workflow stays stopped until StartWorkflows, also under another master; without a
// mirror, until the end of this term. A workflow that is stopped already is no error. It returns the status of the workflows that id names.
func (a *Adapter) StopWorkflows(ctx context.Context, id string) ([]WorkflowStatus, error) {
	return a.control(ctx, id, func(r *run, c *channel, units []*unit) error {
		var errs []error
		for _, u := range slices.Backward(units) {
			// The memo comes first, so that the stop survives a takeover in between.
			if err := r.stopMemos.add(ctx, u.cfg.ID); err != nil {
				errs = append(errs, err)
			}
		}
		failures := a.stopUnits(ctx, units, 0)
		for _, u := range slices.Backward(units) {
			if err := failures[u]; err != nil {
				errs = append(errs, fmt.Errorf("stop workflow %s: %w", u.cfg.ID, err))
				if u.loop.Load() != nil {
					continue // it does not stop
				}
			}
			u.state.Store(uint32(StateStopped))
			a.log.Info("the workflow is stopped at an operator's request", "workflow", u.cfg.ID)
		}
		if c != nil && len(errs) == 0 && c.node.State() == StateStarted {
			errs = append(errs, c.node.change(ctx, profiler.TransitionStop, StateStopped, nothing))
		}
		return errors.Join(errs...)
	})
}

// StartWorkflows starts workflows that were stopped, or have failed too often. A workflow that runs already is no error.
func (a *Adapter) StartWorkflows(ctx context.Context, id string) ([]WorkflowStatus, error) {
	return a.control(ctx, id, func(r *run, c *channel, units []*unit) error {
		if c != nil && c.node.State() == StateStopped {
			if err := c.node.change(ctx, profiler.TransitionStart, StateStarted, nothing); err != nil {
				return err
			}
		}
		var errs []error
		var idle []*unit
		keepsTrying := map[*unit]bool{}
		for _, u := range units {
			if err := r.stopMemos.remove(ctx, u.cfg.ID); err != nil {
				errs = append(errs, err)
			}
			a.unlocked(func() { errs = append(errs, u.endOpening(r)) })
			if u.loop.Load() != nil {
				continue
			}
			keepsTrying[u] = !u.hasRun && State(u.state.Load()) != StateStopped
			u.budget = restartBudget{}
			idle = append(idle, u)
		}
		failures := r.startUnits(ctx, idle)
		for _, u := range idle {
			if err := failures[u]; err != nil {
				if !keepsTrying[u] {
					u.state.Store(uint32(StateStopped))
				}
				errs = append(errs, fmt.Errorf("start workflow %s: %w", u.cfg.ID, err))
				continue
			}
			a.log.Info("the workflow is started at an operator's request", "workflow", u.cfg.ID)
		}
		return errors.Join(errs...)
	})
}

// nothing is a change that has no work of its own.
func nothing(context.Context) error { return nil }

// control finds the workflows that an id names, and changes them. A workflow's id takes precedence over a channel's; CHANNEL/ always
// names the channel.
func (a *Adapter) control(
	ctx context.Context, id string, change func(*run, *channel, []*unit) error,
) ([]WorkflowStatus, error) {
	_, reserved := a.find(id)
	r, unlock, err := a.lockWorkflows(ctx, idsOf(reserved)...)
	if err != nil {
		return nil, err
	}
	c, units := a.find(id)
	if !slices.Equal(units, reserved) { // a reload came first
		unlock()
		return a.control(ctx, id, change)
	}
	defer unlock()
	if len(units) == 0 {
		return nil, fmt.Errorf("%w: %q; there are %s", ErrNoSuchWorkflow, id, strings.Join(a.names(), ", "))
	}
	err = change(r, c, units)
	status := make([]WorkflowStatus, len(units))
	for i, u := range units {
		status[i] = a.statusOf(u)
	}
	return status, err
}

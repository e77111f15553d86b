package adapter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"golang.org/x/time/rate"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
)

// channel is a channel of the file.
type channel struct {
	id   string
	cfg  *spec.ChannelConfig
	node *node
	// errorNodes are the nodes of the channel's own on-error.
	errorNodes []*node
	// onError are the on-errors of the channel and the adapter, the nearest first.
	onError []*errorHandler
	units   []*unit // guarded by Adapter.mu
}

// attach makes the channel's parts its node's children, in the order of starting.
func (c *channel) attach() {
	c.node.children = slices.Clone(c.errorNodes)
	for _, u := range c.units {
		c.node.children = append(c.node.children, u.workflow.node)
	}
}

// attach makes the adapter's parts its node's children. The caller has mu, or the adapter is new.
func (a *Adapter) attach() {
	if a.errorNodes == nil {
		a.errorNodes = append([]*node{}, a.root.children...)
	}
	a.root.children = slices.Clone(a.errorNodes)
	a.byID = map[string]*unit{}
	for _, c := range a.channels {
		a.root.children = append(a.root.children, c.node)
		for _, u := range c.units {
			a.byID[u.cfg.ID] = u
		}
	}
}

// unit is a workflow of the file, through all its restarts in one adapter. Its fields are guarded by the adapter's
// lifecycle lock.
type unit struct {
	channel *channel
	cfg     *spec.WorkflowConfig
	stats   *stats.Workflow
	// workflow is what was built last; after a stop it is closed.
	workflow *workflow
	// loop is at work, nil if the unit is stopped.
	loop *worker.Loop
	// state is StateStopped, StateRestarting or StateFailed for a unit that does not run. It is StateClosed while the unit runs, or
	// before its first start.
	state atomic.Uint32
	// shown is a copy of workflow that Status can read without the lock.
	shown atomic.Pointer[workflow]
	// budget counts its restarts.
	budget restartBudget
	// limiter is nil without a throttle.
	limiter *rate.Limiter
}

func newUnit(c *channel, cfg *spec.WorkflowConfig, counts *stats.Workflow) *unit {
	u := &unit{channel: c, cfg: cfg, stats: counts}
	if t := cfg.Throttle; t.Count > 0 {
		u.limiter = rate.NewLimiter(rate.Limit(float64(t.Count)/t.Per.Seconds()), t.Burst)
	}
	counts.Configure(cfg.Metrics.Slice, cfg.Metrics.Slices)
	return u
}

func (u *unit) set(w *workflow) {
	u.workflow = w
	u.shown.Store(w)
}

// units returns all workflows, in the order of the file. It may be called at any time.
func (a *Adapter) units() []*unit {
	a.mu.RLock()
	defer a.mu.RUnlock()
	var units []*unit
	for _, c := range a.channels {
		units = append(units, c.units...)
	}
	return units
}

// unit returns the workflow with this id, or nil.
func (a *Adapter) unit(id string) *unit {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.byID[id]
}

// stopUnit stops a running workflow and closes all its components. Messages in flight may finish until ctx ends; the rest are cancelled and
// returned to their source. If a component does not stop, stopUnit returns an error, and the unit cannot be started again.
func (r *run) stopUnit(ctx context.Context, u *unit) error {
	l := u.loop
	if l == nil {
		return nil
	}
	l.StopReceiving()
	select {
	case <-l.Finished():
	case <-ctx.Done():
	case <-r.Receiving.Done():
		return ports.ErrStopping // the whole adapter stops, with a deadline of its own
	}
	l.Cancel()
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.Grace)
	defer cancel()
	select {
	case <-l.Finished():
	case <-grace.Done():
		return stuck(r.Grace, []string{u.cfg.ID})
	}
	r.giveBackParked(ctx, u.cfg.ID, ports.ErrWorkflowStopping)
	r.withdraw(u)
	ctx, release := worker.Extended(ctx, r.Grace)
	defer release()
	return errors.Join(u.workflow.node.stop(ctx), u.workflow.node.close(ctx))
}

// startUnit rebuilds a stopped workflow, opens it and starts it.
func (a *Adapter) startUnit(ctx context.Context, r *run, u *unit) error {
	w, err := a.rebuild(ctx, u.channel, u.cfg, u.stats)
	if err != nil {
		return err
	}
	if err := u.workflow.node.close(ctx); err != nil { // if it was only built, and never started
		a.log.Warn("what a workflow was made of before could not be closed", "workflow", u.cfg.ID, "error", err)
	}
	a.replace(u, w)
	return a.startBuilt(ctx, r, u)
}

// startBuilt opens a workflow that has just been built, and lets it work.
func (a *Adapter) startBuilt(ctx context.Context, r *run, u *unit) error {
	w := u.workflow
	err := w.node.init(ctx)
	if err == nil {
		err = w.node.start(r.consumerContext(ctx))
	}
	if err != nil {
		return a.abandon(ctx, w, err)
	}
	r.prepare(u)
	u.state.Store(uint32(StateClosed))
	r.decideUndecided(u)
	r.launch(u) //nolint:contextcheck // a loop has the contexts of its term
	return nil
}

// abandon closes a workflow that could not be started.
func (a *Adapter) abandon(ctx context.Context, w *workflow, failure error) error {
	ctx, cancel := worker.Extended(ctx, a.options.Grace)
	defer cancel()
	return errors.Join(failure, w.node.close(ctx))
}

// rebuild makes the components of a workflow. Its node has no place in the tree yet.
func (a *Adapter) rebuild(ctx context.Context, c *channel, cfg *spec.WorkflowConfig, counts *stats.Workflow) (*workflow, error) {
	b := a.builder.withFactory(a.builder.factory)
	w := b.workflow(c, cfg, counts)
	if len(b.errs) > 0 {
		ctx, cancel := worker.Extended(ctx, a.options.Grace)
		defer cancel()
		return nil, fmt.Errorf("build workflow %s: %w", cfg.ID, errors.Join(append(b.errs, w.node.close(ctx))...))
	}
	return w, nil
}

// replace gives a workflow the place of the unit's old one.
func (a *Adapter) replace(u *unit, w *workflow) {
	u.set(w)
	u.channel.attach()
}

package adapter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/internal/oserr"
)

// Reload changes what differs between the adapter and cfg, which has been checked. factory was made for cfg. After Reload the caller
// may close the old factory if there was no error, and else the new one.
//
// Everything new is built before anything is touched; if that fails nothing has changed. In a running adapter the workflows that differ
// are then stopped, each within Options.RestartDrain and all until ctx ends, and the new ones are started. Unchanged workflows run all
// the while, and can be stopped and restarted. If a workflow does not stop, or the change keeps one from starting, the reload is undone,
// and the error says why. With ErrStopping nothing has changed, and change says what the next adapter will differ in.
func (a *Adapter) Reload(ctx context.Context, cfg *spec.Config, factory ports.Factory) (change Change, faults []error, err error) {
	releaseFile, err := a.reserved.take(ctx, theFile)
	if err != nil {
		return change, nil, err
	}
	defer releaseFile()
	if err := a.lockUntil(ctx); err != nil {
		return change, nil, err
	}
	defer a.unlock()
	switch cfg = a.options.view(cfg); {
	case cfg.ID != a.id:
		return change, nil, fmt.Errorf("adapter.id is %q, and was %q: it identifies the adapter in the cluster; restart to change it", cfg.ID, a.id)
	case a.stuck != nil:
		return change, nil, a.stuck
	case a.root.State() == StateStopped || a.root.disposed || a.startFailed || a.stopping():
		change, _ := a.compare(cfg, a.builder.withFactory(factory))
		return change, nil, ports.ErrStopping
	}
	oldCfg, oldBuilder := a.cfg, a.builder
	n, err := a.plan(ctx, cfg, factory, nil)
	if err != nil {
		return change, nil, err
	}
	release, err := n.reserve(ctx, nil)
	if err != nil {
		return change, nil, n.discard(ctx, err)
	}
	defer release()
	if a.stopping() {
		return n.change, nil, n.discard(ctx, ports.ErrStopping)
	}
	n.successions = spec.Successions(oldCfg, cfg)
	if err := n.refusal(ctx); err != nil {
		return change, nil, n.discard(ctx, err)
	}
	retirement := n.stopRetired(ctx)
	if len(retirement.stuck) > 0 && !a.stopping() {
		return change, nil, n.discard(ctx, retirement.undo(a.run)) //nolint:contextcheck // the workflows run on within the term
	}
	failures := n.apply(ctx, retirement)
	if a.stopping() {
		a.log.Info("the adapter stops while it changes over to another file; the next one is built by that", "unfinished", errors.Join(failures...))
		return n.change, nil, nil
	}
	if failed := n.unstarted(oldBuilder); failed != nil {
		err := n.rollBack(ctx, oldCfg, oldBuilder.factory)
		if err == nil {
			return change, nil, fmt.Errorf("the reload was rolled back, because the new file does not start: %w", failed)
		}
		failures = append(failures, fmt.Errorf("the reload cannot be rolled back: %w", err))
	}
	failures = append(failures, a.recordStoppedRules()) //nolint:contextcheck // the stop of the workflows may have used up ctx
	for _, fault := range append(failures, n.finish(ctx)...) {
		if fault != nil {
			faults = append(faults, fault)
		}
	}
	return n.change, faults, nil
}

// stopping says whether all workflows are being stopped.
func (a *Adapter) stopping() bool { return a.run != nil && a.run.Receiving.Err() != nil }

// rollBack undoes a plan that has been applied. Old workflows that do not start any more, either, are restarted.
func (n *reloadPlan) rollBack(ctx context.Context, cfg *spec.Config, factory ports.Factory) error {
	a := n.adapter
	ctx, cancel := worker.Extended(ctx, a.options.Grace)
	defer cancel()
	back, err := a.plan(ctx, cfg, factory, n.retired)
	if err != nil {
		return err
	}
	release, err := back.reserve(ctx, n.workflows())
	if err != nil {
		return back.discard(ctx, err)
	}
	defer release()
	back.rollsBack = true
	if err := errors.Join(append(back.apply(ctx, back.stopRetired(ctx)), back.finish(ctx)...)...); err != nil {
		a.log.Warn("the rollback of the reload had errors", "error", err)
	}
	return nil
}

// reloadPlan is the adapter as it will be after a reload.
type reloadPlan struct {
	adapter *Adapter
	change  Change
	// rebuildAll says that the adapter's own on-error differs, which every workflow uses.
	rebuildAll bool
	// rollsBack says that the plan undoes another one, so nothing may refuse it.
	rollsBack  bool
	cfg        *spec.Config
	builder    *builder
	onError    []*errorHandler
	errorNodes []*node
	channels   []*channel
	// built are the new units, and retired the old units that are not needed any more.
	built, retired []*unit
	successions    []spec.Succession
	// queues is the plan of cfg. concernsQueues says that it or the adapter has any.
	queues         queues.Plan
	concernsQueues bool
	// newNodes are on-errors and channels that are new.
	newNodes []*node
	// failures are why units of built do not start in a running adapter, nodeFailures why newNodes do not.
	failures     map[*unit]error
	nodeFailures []error
	// refused is the refusal after the stop.
	refused error
}

// workflows returns the ids of the workflows that the plan stops or starts.
func (n *reloadPlan) workflows() []string { return idsOf(slices.Concat(n.retired, n.built)) }

// reserve waits for the workflows of the plan, except those that the caller has reserved.
func (n *reloadPlan) reserve(ctx context.Context, except []string) (release func(), err error) {
	ids := slices.DeleteFunc(n.workflows(), func(id string) bool { return slices.Contains(except, id) })
	n.adapter.unlocked(func() { release, err = n.adapter.reserved.take(ctx, ids...) })
	if err != nil {
		err = fmt.Errorf("a workflow that would change is still being stopped or started: %w", err)
	}
	return release, err
}

// unstarted returns the failures to start that require a rollback, or nil.
func (n *reloadPlan) unstarted(oldBuilder *builder) error {
	if n.refused != nil {
		return n.refused
	}
	faults := slices.Clone(n.nodeFailures)
	for _, u := range n.built {
		if err := n.failures[u]; err != nil && !n.failsAnyway(u, oldBuilder) {
			faults = append(faults, fmt.Errorf("workflow %s: %w", u.cfg.ID, err))
		}
	}
	return errors.Join(faults...)
}

// failsAnyway reports whether a rollback would not start a workflow either: it was not built or had the same failure before, or the
// component that does not open is unchanged.
func (n *reloadPlan) failsAnyway(u *unit, oldBuilder *builder) bool {
	failure, is := errors.AsType[*openError](n.failures[u])
	i := slices.IndexFunc(n.retired, func(old *unit) bool { return old.cfg.ID == u.cfg.ID })
	if i >= 0 && n.retired[i].isPlaceholder() {
		return true
	}
	if !is || i < 0 {
		return false
	}
	old := n.retired[i]
	if before := old.unstarted.Load(); before != nil && before.Error() == failure.Error() {
		return true
	}
	if oserr.AddressInUse(failure) { // another workflow of the new file may have taken it
		return false
	}
	text := n.builder.connectorText(u.cfg, failure.path)
	return text != "" && text == oldBuilder.connectorText(old.cfg, failure.path)
}

// plan builds what is new. A workflow keeps the counters that it has in the adapter or, in a rollback, had in earlier.
func (a *Adapter) plan(ctx context.Context, cfg *spec.Config, factory ports.Factory, earlier []*unit) (*reloadPlan, error) {
	b := a.builder.withFactory(factory)
	b.imported = cfg.Imported
	change, stay := a.compare(cfg, b)
	maps.DeleteFunc(stay, func(id string, u *unit) bool {
		return u.isPlaceholder() || slices.ContainsFunc(earlier, func(old *unit) bool { return old.cfg.ID == id && old.isPlaceholder() })
	})
	n := &reloadPlan{adapter: a, change: change, cfg: cfg, builder: b, onError: a.onError, errorNodes: a.root.children, failures: map[*unit]error{}}
	n.queues, n.concernsQueues = a.queuesAfter(cfg, factory)
	n.rebuildAll = !a.sameHandler(a.cfg.OnError, cfg.OnError, b)
	if n.rebuildAll {
		holder := &node{at: a.root.at}
		n.onError = b.onError(holder, cfg.OnError)
		n.errorNodes, n.newNodes = holder.children, slices.Clone(holder.children)
	}
	counts := map[string]*stats.Workflow{}
	for _, u := range slices.Concat(earlier, a.units()) {
		counts[u.cfg.ID] = u.stats
	}
	n.retired = slices.DeleteFunc(a.units(), func(u *unit) bool { return stay[u.cfg.ID] != nil })
	for i := range cfg.Channels {
		old, _ := a.find(cfg.Channels[i].ID + "/")
		n.channel(&cfg.Channels[i], old, stay, counts)
	}
	if len(b.errs) == 0 {
		return n, nil
	}
	return nil, n.discard(ctx, b.errs...)
}

// refusal returns why waiting messages forbid the plan. It is called before the workflows stop, as in a dry run, and again for the
// messages that the stop has left unfinished.
func (n *reloadPlan) refusal(ctx context.Context) error {
	if n.adapter.run == nil || n.rollsBack {
		return nil
	}
	if n.concernsQueues {
		if _, err := n.adapter.run.queues.Forecast(ctx, n.queues); err != nil {
			return err
		}
	}
	for _, old := range n.retired {
		if old.onlyGainsOrLosesBuild(n.cfg) {
			continue
		}
		var after *flow.Policy
		if i := slices.IndexFunc(n.built, func(u *unit) bool { return u.cfg.ID == old.cfg.ID }); i >= 0 {
			after = &n.built[i].workflow.Policy
		}
		if err := n.adapter.run.refusal(ctx, old, after, n.successions); err != nil {
			return fmt.Errorf("workflow %s: %w", old.cfg.ID, err)
		}
	}
	return nil
}

// discard closes what a plan has built, and returns the reasons as one error.
func (n *reloadPlan) discard(ctx context.Context, errs ...error) error {
	for _, u := range n.built {
		errs = append(errs, u.workflow.node.end(ctx))
	}
	for _, node := range n.newNodes {
		errs = append(errs, node.end(ctx))
	}
	return fmt.Errorf("nothing was changed: %w", errors.Join(errs...))
}

// channel rebuilds a channel, and reuses the unchanged parts of the old one.
func (n *reloadPlan) channel(cfg *spec.ChannelConfig, old *channel, stay map[string]*unit, counts map[string]*stats.Workflow) {
	a := n.adapter
	var c *channel
	if old != nil && !n.rebuildAll && a.sameChannelHandler(old.cfg, cfg, n.builder) {
		// Keep the lifecycle node, and with it the open components.
		c = &channel{id: old.id, cfg: cfg, node: old.node, onError: old.onError}
	} else {
		c = n.builder.channel(a.root, cfg, n.onError)
		n.newNodes = append(n.newNodes, c.node)
	}
	for k := range cfg.Workflows {
		w := &cfg.Workflows[k]
		u := stay[w.ID]
		if u == nil {
			u = n.builder.unit(c, w, cmp.Or(counts[w.ID], &stats.Workflow{}))
			n.built = append(n.built, u)
		}
		c.units = append(c.units, u)
	}
	n.channels = append(n.channels, c)
}

// apply starts what the plan has built, in place of what stopRetired has stopped. faults may contain nils.
func (n *reloadPlan) apply(ctx context.Context, retirement *retirement) (faults []error) {
	a := n.adapter
	stopped, stuck, faults := retirement.byOperator, retirement.stuck, retirement.faults
	for _, u := range stuck {
		u.state.Store(uint32(StateStopped))
	}
	ctx, cancel := worker.Extended(ctx, a.options.Grace) // the stop may have used up the time
	defer cancel()
	for _, u := range n.built { // before they are visible: other nodes follow the state of a workflow with nodes: all
		// A workflow that is added may have been stopped too: before the reload that is rolled back, or under a master whose file has it.
		if a.run != nil && (stopped[u.cfg.ID] || a.run.stopMemos.stopped[u.cfg.ID]) {
			stopped[u.cfg.ID] = true
			u.state.Store(uint32(StateStopped))
		}
	}
	faults = append(faults, n.closeOldOnErrors(ctx))
	n.swap(stuck)
	defer n.attach()
	faults = append(faults, n.builder.factory.ChangeOver(ctx))
	if a.root.State() == StateClosed {
		return faults
	}
	for _, node := range n.newNodes {
		switch err := node.init(ctx); {
		case a.run == nil:
			faults = append(faults, err)
		case err != nil:
			n.nodeFailures = append(n.nodeFailures, err)
		default:
			a.unlocked(func() { n.nodeFailures = append(n.nodeFailures, node.start(ctx, nothing)) })
		}
	}
	n.refused = n.refusal(ctx)
	if a.run != nil && n.concernsQueues && n.refused == nil {
		n.refused = a.run.queues.Change(ctx, n.queues, n.rollsBack)
	}
	var starting []*unit
	for _, u := range n.built {
		switch {
		case stuck[u.cfg.ID] != nil, stopped[u.cfg.ID]:
			faults = append(faults, u.workflow.node.close(ctx))
		case a.run == nil:
			faults = append(faults, u.workflow.node.init(ctx))
		case n.refused != nil:
			n.failures[u] = n.refused
		case u.isPlaceholder():
			u.open(a.run)
		default:
			starting = append(starting, u)
		}
	}
	if len(starting) > 0 {
		maps.Copy(n.failures, a.run.startUnits(ctx, starting))
	}
	return faults
}

// closeOldOnErrors closes the on-errors of the adapter and its channels that the plan does not keep. Only retired workflows have used them.
func (n *reloadPlan) closeOldOnErrors(ctx context.Context) (err error) {
	a := n.adapter
	before, after := sharedOnErrors(a.root.children, a.channels), sharedOnErrors(n.errorNodes, n.channels)
	a.unlocked(func() {
		for _, old := range slices.Backward(before) {
			if !slices.Contains(after, old) {
				err = errors.Join(err, old.end(ctx))
			}
		}
	})
	return err
}

// finish completes a change that is not rolled back. A workflow that did not start is restarted.
func (n *reloadPlan) finish(ctx context.Context) (faults []error) {
	r := n.adapter.run
	if r == nil {
		return nil
	}
	for _, u := range n.built {
		err := n.failures[u]
		if err == nil {
			continue
		}
		if u.opening == nil { // it was refused
			u.open(r)
		}
		faults = append(faults, fmt.Errorf("workflow %s does not start, and is tried again: %w", u.cfg.ID, err))
	}
	for _, workflow := range n.change.Removed {
		r.holdLeftovers(ctx, workflow)
	}
	r.checkEnd()
	return append(faults, n.nodeFailures...)
}

// swap puts the new channels and workflows in the places of the old ones. Those that cannot be stopped keep theirs.
func (n *reloadPlan) swap(stuck map[string]*unit) {
	a := n.adapter
	a.mu.Lock()
	defer a.mu.Unlock()
	a.byID = map[string]*unit{}
	for _, c := range n.channels {
		for i, u := range c.units {
			u.channel, c.units[i] = c, cmp.Or(stuck[u.cfg.ID], u)
			a.byID[u.cfg.ID], u.unbuilt = c.units[i], c.cfg.Workflows[i].Unbuilt
		}
	}
	a.channels = n.channels
	a.cfg, a.builder, a.onError, a.root.children = n.cfg, n.builder, n.onError, n.errorNodes
	a.queuePlan = n.queues
}

// attach puts the channels and workflows into the lifecycle tree. Until then a new channel changes its state without its workflows.
func (n *reloadPlan) attach() {
	root := n.adapter.root
	root.members = nil
	for _, c := range n.channels {
		c.attach()
		root.members = append(root.members, c.node)
	}
}

// sharedOnErrors returns the components in the on-errors of the adapter and its channels.
func sharedOnErrors(ofAdapter []*node, channels []*channel) []*node {
	all := slices.Clone(ofAdapter)
	for _, c := range channels {
		all = append(all, c.node.children...)
	}
	return all
}

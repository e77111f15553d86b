package adapter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/profiler"
)

// Agents can change while an adapter runs. Lifecycle hooks, step events and traces follow at once, through their profiler.Point. So do the
// agents that are asked about messages at a step that is hooked already. But the policy of a workflow depends on which of its steps are
// hooked, so a change of that needs a new loop: see FollowAgents.

// pointAt returns the point of a component for one of the weaver's methods.
func pointAt[T any](weaver ports.Weaver, lookup func(ports.Weaver, profiler.Kind, string, string) T, at profiler.Joinpoint, typ string) *profiler.Point[T] {
	return profiler.NewPoint(weaver.Changes(), func() T { return lookup(weaver, at.Kind, at.Path, typ) })
}

// hookable returns the steps before which agents can be asked. They cannot refuse what an on-error does.
func hookable(w *worker.Workflow) []*worker.Step {
	steps := []*worker.Step{&w.Step, &w.Producer.Step}
	for i := range w.Services {
		steps = append(steps, &w.Services[i].Step)
	}
	return steps
}

// followAgents hooks the steps of a workflow that is not at work, and sets its policy accordingly.
func (b *builder) followAgents(w *worker.Workflow) {
	steps := hookable(w)
	for _, s := range steps {
		s.FollowAgents()
	}
	w.Policy.Agents = w.Producer.IsHooked() || len(w.Services) == 0 && w.Step.Hook != nil
	w.Policy.Hooked = slices.ContainsFunc(steps, (*worker.Step).IsHooked)
	w.Policy.HookedInside = slices.ContainsFunc(steps, func(s *worker.Step) bool { return s.HookedInside })
	if w.Policy.Hooked {
		w.Uncounted = b.uncounted(w)
	}
}

func (w *workflow) hasOutdatedHooks() bool {
	return slices.ContainsFunc(hookable(w.Workflow), (*worker.Step).IsOutdated)
}

// rehooked returns a copy of a workflow with the same components and the current hooks, or nil if these need another consumer.
func (b *builder) rehooked(old *workflow) *workflow {
	next := *old
	w := new(*old.Workflow)
	next.Workflow, w.Services, w.Producer = w, slices.Clone(w.Services), new(*w.Producer)
	b.followAgents(w)
	if b.mayStream(w) != b.mayStream(old.Workflow) {
		return nil
	}
	if w.Policy.Source.Waits() {
		w.Credentials, w.Policy.Public = worker.Inspect(b.factory, w.Config, old.onErrors, &w.Policy)
	}
	return &next
}

// FollowAgents is called after the agents of the weaver have changed. It pauses only the workflows in which a step gains its first agent
// for messages or loses its last one, each for itself, until the messages under way are finished. It cancels none of them, and waits at
// most for Options.RestartDrain. It returns an error for each workflow that is not at work with its new hooks afterwards.
func (a *Adapter) FollowAgents(ctx context.Context) (faults []error) {
	releaseFile, err := a.reserved.take(ctx, theFile) // a reload that is under way may have built its workflows before the change
	if err != nil {
		return []error{err}
	}
	units := a.units()
	releaseFile()
	faults = make([]error, len(units))
	var following sync.WaitGroup
	for i, u := range units {
		follow := func() {
			if err := a.followAgentsIn(ctx, u.cfg.ID); err != nil && !errors.Is(err, ports.ErrStopping) {
				faults[i] = fmt.Errorf("workflow %s: %w", u.cfg.ID, err)
			}
		}
		if a.current.Load() == nil {
			follow() // one at a time, so that Start does not have to wait for all
		} else {
			following.Go(follow)
		}
	}
	following.Wait()
	return slices.DeleteFunc(faults, func(err error) bool { return err == nil })
}

func (a *Adapter) followAgentsIn(ctx context.Context, id string) error {
	release, err := a.reserved.take(ctx, id)
	if err != nil {
		return err
	}
	defer release()
	if err := a.lockUntil(ctx); err != nil {
		return err
	}
	defer a.unlock()
	u := a.unit(id)
	switch {
	case a.stuck != nil, a.startFailed, a.stopping(), a.root.State() == StateStopped:
		return nil
	case u == nil, !u.workflow.hasOutdatedHooks():
		return nil
	case a.run != nil:
		return u.rehookAtWork(ctx, a.run)
	case u.workflow.node.disposed: // its next start builds it again
		return nil
	}
	return a.rehookBeforeStart(ctx, u)
}

// rehookBeforeStart gives its current hooks to a workflow of an adapter that has not been started.
func (a *Adapter) rehookBeforeStart(ctx context.Context, u *unit) error {
	b := a.builder.withFactory(a.builder.factory)
	if next := b.rehooked(u.workflow); next != nil {
		u.set(next)
		return nil
	}
	old, next := u.workflow, b.workflow(u.channel, u.cfg, u.stats)
	if len(b.errs) > 0 {
		return fmt.Errorf("it keeps its hooks, because it cannot be built again: %w", errors.Join(append(b.errs, next.node.end(ctx))...))
	}
	if old.node.State() == StateInitialised {
		if err := next.node.init(ctx); err != nil {
			return fmt.Errorf("it keeps its hooks, because it cannot be initialised again: %w", errors.Join(err, next.node.end(ctx)))
		}
	}
	u.set(next)
	u.channel.attach()
	a.logUnclosed(old.node.end(ctx))
	return nil
}

// rehookAtWork gives its current hooks to a workflow of a running adapter. A source that forgets its messages stays open, so that its senders
// notice nothing, and it does not begin again. Any other workflow is restarted as in a reload, because its source delivers the messages that
// were returned to it when it is opened again.
func (u *unit) rehookAtWork(ctx context.Context, r *run) error {
	a, l := r.adapter, u.loop.Load()
	if l == nil || u.opening == nil { // its next start builds it again
		return nil
	}
	opened := isClosed(u.opening.done)
	if opened && State(u.state.Load()) != StateClosed { // it is stuck, and is built again if that ends
		return nil
	}
	source := u.workflow.Policy.Source
	staysOpen := opened && (source.Transient || source.Sender != flow.SenderAbsent) && u.rehooked(r) != nil
	switch {
	case staysOpen:
		l.Yield()
	case !l.Ended().IsZero(): // a restart would read its input again
		return nil
	case u.unbuilt != nil:
		return fmt.Errorf("it keeps its hooks: %w", u.cannotBuild())
	case !opened:
		return u.reopen(ctx, r)
	default:
		l.StopReceiving()
	}
	a.unlocked(func() {
		select {
		case <-l.Idle():
		case <-time.After(a.options.RestartDrain):
		case <-ctx.Done():
		case <-r.Receiving.Done():
		}
	})
	switch {
	case a.stopping():
		return ports.ErrStopping
	case isClosed(l.Idle()):
		return u.rehookIdle(ctx, r, staysOpen)
	}
	r.Background.Go(func() { u.rehookLater(r, l, staysOpen) }) //nolint:contextcheck // it outlives the caller, and ends with the run
	return errStillInProgress
}

var errStillInProgress = errors.New("a message is still in progress, so it takes no new ones; it continues with its new hooks when that message " +
	"is finished; bootstrap inflight list shows the message")

// rehookLater waits for the last message of a loop. It has no reservation meanwhile, so operators can stop the workflow or drop the message.
func (u *unit) rehookLater(r *run, l *worker.Loop, staysOpen bool) {
	select {
	case <-l.Idle():
	case <-r.Receiving.Done():
	}
	_, unlock, err := r.adapter.lockWorkflows(r.Receiving, u.cfg.ID)
	if err != nil {
		return
	}
	defer unlock()
	if u.loop.Load() != l || State(u.state.Load()) != StateClosed || r.stopMemos.stopped[u.cfg.ID] {
		return
	}
	if err := u.rehookIdle(r.Receiving, r, staysOpen); err != nil && !errors.Is(err, ports.ErrStopping) {
		u.workflow.Log.Warn("the workflow has not followed a change of the agents", "error", err)
	}
}

// rehookIdle replaces a loop that has no messages left. staysOpen is set if that loop has yielded.
func (u *unit) rehookIdle(ctx context.Context, r *run, staysOpen bool) error {
	l, next := u.loop.Load(), u.rehooked(r)
	switch {
	case staysOpen && next != nil && l.HandOn():
		u.resume(ctx, r, next)
	case !l.Ended().IsZero(): // its input has ended meanwhile
		l.StopReceiving()
		<-l.Finished()
		u.resume(ctx, r, cmp.Or(next, u.workflow))
	default:
		return u.reopen(ctx, r)
	}
	return nil
}

func (u *unit) rehooked(r *run) *workflow {
	b := r.adapter.builder
	return b.withFactory(b.factory).rehooked(u.workflow)
}

// reopen stops a workflow, and builds and starts it again.
func (u *unit) reopen(ctx context.Context, r *run) error {
	a := r.adapter
	if err := a.stopUnits(ctx, []*unit{u}, a.options.RestartDrain)[u]; u.loop.Load() != nil || a.stopping() {
		return err
	}
	if err := r.startUnits(ctx, []*unit{u})[u]; err != nil {
		return fmt.Errorf("it does not start with its new hooks, and is tried again: %w", err)
	}
	return nil
}

// resume runs a new loop with the components that the previous one has left open.
func (u *unit) resume(ctx context.Context, r *run, w *workflow) {
	l, o := worker.NewLoop(r.Term, w.Workflow), u.opening //nolint:contextcheck // it has the contexts of the term
	u.set(w)
	u.loop.Swap(l).Cancel()
	replays := u.concludeOpening(ctx, r, nil)
	r.Background.Go(func() { //nolint:contextcheck // the loop outlives the caller, and ends with the run
		if cause := l.Run(replays, u.limiter, r.checkEnd); cause != nil {
			u.restart(r, o, cause)
		}
	})
}

// Started returns the components that are started now, without the steps nested in them. a may be nil.
func (a *Adapter) Started() (started []spec.Component) {
	if a == nil {
		return nil
	}
	a.mu.RLock()
	defer a.mu.RUnlock()
	var add func(n *node)
	add = func(n *node) {
		if n.State() == StateStarted && n.typ != "" { // neither a nested step nor a workflow that could not be built has a type
			started = append(started, spec.Component{Kind: n.at.Kind, ID: n.at.ID, Path: n.at.Path, Type: n.typ})
		}
		for _, child := range n.children {
			add(child)
		}
	}
	add(a.root)
	for _, c := range a.channels {
		add(c.node)
		for _, u := range c.units {
			add(u.shown.Load().node)
		}
	}
	return started
}

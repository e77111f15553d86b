package adapter

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
)

// unit is a workflow of the file, through all its restarts in one adapter. Its fields change only with both its reservation and the
// lifecycle lock; see locking.go.
type unit struct {
	channel *channel
	cfg     *spec.WorkflowConfig
	stats   *stats.Workflow
	// channelID never changes, so it can be read without the lock while a reload replaces channel.
	channelID string
	// fingerprint is nil until Adapter.fingerprintOf needs it.
	fingerprint *fingerprint
	// unbuilt is spec.WorkflowConfig.Unbuilt in the current file, which cfg may precede.
	unbuilt error
	// workflow is what was built last; after a stop it is closed.
	workflow *workflow
	// loop is nil unless the workflow is opening or at work.
	loop atomic.Pointer[worker.Loop]
	// opening is the last one, or nil.
	opening *opening
	// leftovers is a lock: an opening must not miss a message that an operator's order has taken and may put back.
	leftovers chan struct{}
	// hasRun is set once the workflow has opened. Until then failedStarts counts the attempts, and unstarted is for Adapter.Unstarted.
	hasRun       bool
	failedStarts int
	unstarted    atomic.Pointer[openError]
	// unopened is the failure of the last opening, or nil unless a component has failed to open.
	unopened atomic.Pointer[openError]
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

func (b *builder) unit(c *channel, cfg *spec.WorkflowConfig, counts *stats.Workflow) *unit {
	u := &unit{channel: c, channelID: c.id, cfg: cfg, stats: counts, leftovers: make(chan struct{}, 1)}
	if t := cfg.Throttle; t.Count > 0 {
		u.limiter = rate.NewLimiter(rate.Limit(float64(t.Count)/t.Per.Seconds()), t.Burst)
	}
	counts.Configure(cfg.Metrics.Slice, cfg.Metrics.Slices)
	u.set(b.workflow(c, cfg, counts))
	return u
}

func (u *unit) set(w *workflow) {
	u.workflow = w
	u.shown.Store(w)
}

func (u *unit) lockLeftovers() (unlock func()) {
	u.leftovers <- struct{}{}
	return func() { <-u.leftovers }
}

// opening is an attempt to open a workflow without the lifecycle lock. Until done is closed, nothing else may change the workflow.
type opening struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error
}

// slowOpening is the time after which a workflow that is still opening is reported like one that has failed.
const slowOpening = 5 * time.Second

// open opens the workflow and runs it, in the background. If either fails, the workflow is restarted.
//
//nolint:contextcheck // the loop and the next attempt outlive the caller, and end with the run
func (u *unit) open(r *run) *opening { return u.openAfter(r, nil) }

// openAfter is open for a workflow that waits until turn is closed, unless that is nil.
//
//nolint:contextcheck // as for open
func (u *unit) openAfter(r *run, turn <-chan struct{}) *opening {
	if u.isPlaceholder() {
		return u.openPlaceholder(r)
	}
	ctx, cancel := context.WithCancel(r.Receiving)
	o := &opening{cancel: cancel, done: make(chan struct{}), err: u.prepare(ctx, r)}
	u.opening = o
	l := u.loop.Load()
	r.Background.Go(func() {
		if o.err == nil && turn != nil {
			select {
			case <-turn:
			case <-ctx.Done():
				o.err = context.Cause(ctx)
			}
		}
		if o.err == nil {
			o.err = errors.Join(r.checkTags(ctx, u.workflow), r.recordRule(ctx, u.workflow), r.recordTransient(ctx, u.workflow),
				r.recordReserve(ctx), r.checkCounters(u.cfg.ID, u.workflow.Counters))
		}
		if o.err == nil {
			o.err = u.openComponents(r.consumerContext(ctx))
		}
		replays := u.concludeOpening(ctx, r, o.err)
		cancel()
		close(o.done)
		cause := o.err
		if cause == nil && r.awaitStart() {
			r.awaitLines(l)
			cause = l.Run(replays, u.limiter, r.checkEnd)
		}
		if cause != nil {
			u.restart(r, o, cause)
		}
	})
	return o
}

// prepare gives the unit initialised components and a loop, unless Start has.
func (u *unit) prepare(ctx context.Context, r *run) error {
	if u.loop.Load() != nil {
		return nil
	}
	if u.workflow.node.disposed {
		if u.unbuilt != nil {
			return u.cannotBuild()
		}
		b := r.adapter.builder.withFactory(r.adapter.builder.factory)
		w := b.workflow(u.channel, u.cfg, u.stats)
		if len(b.errs) > 0 {
			return fmt.Errorf("build workflow %s: %w", u.cfg.ID, errors.Join(append(b.errs, w.node.end(ctx))...))
		}
		u.set(w)
		u.channel.attach()
	}
	if err := u.workflow.node.init(ctx); err != nil {
		return err
	}
	u.loop.Store(worker.NewLoop(r.Term, u.workflow.Workflow))
	r.decideUndecided(u) //nolint:contextcheck // it has the contexts of the term
	return nil
}

func (u *unit) openComponents(ctx context.Context) error {
	result := make(chan error, 1)
	go func() { result <- u.workflow.node.start(ctx, nothing) }()
	select {
	case err := <-result:
		return err
	case <-time.After(slowOpening):
		if u.state.CompareAndSwap(uint32(StateClosed), uint32(StateRestarting)) {
			u.stats.Failure(fmt.Errorf("a server or folder has not answered within %s of the start; bootstrap test-connection shows which", slowOpening))
		}
		return <-result
	}
}

// concludeOpening closes a workflow that has failed to open. Otherwise it claims the messages that wait for its start.
func (u *unit) concludeOpening(ctx context.Context, r *run, failure error) (replays []worker.Replay) {
	if failure != nil {
		if ctx.Err() == nil {
			u.stats.Failure(failure)
			ofComponent, _ := errors.AsType[*openError](failure)
			u.unopened.Store(ofComponent)
		}
		if !r.failsAll(failure) { // otherwise Close does it, in order
			r.adapter.logUnclosed(u.workflow.node.end(ctx))
			u.state.CompareAndSwap(uint32(StateClosed), uint32(StateRestarting))
		}
		u.withdraw()
		return nil
	}
	defer u.lockLeftovers()()
	for _, id := range r.Table.Pending(u.cfg.ID, flow.Leftover) {
		if u.workflow.Policy.IsKeyed() && r.Table.Standing(id).Workflow != "" { // it waits for its turn
			continue
		}
		if claim, _ := r.Table.TryClaim(id); claim != nil { // else an operator is dropping it
			w, _ := claim.Take(flow.Leftover)
			replays = append(replays, worker.Replay{Claim: claim, Record: w.Record})
		}
	}
	u.hasRun = true
	u.unstarted.Store(nil)
	u.unopened.Store(nil)
	if State(u.state.Swap(uint32(StateClosed))) == StateRestarting {
		u.workflow.Log.Info("the workflow has started again")
	}
	return replays
}

// endOpening cancels an opening and waits for it. Afterwards the unit has a loop only if that is at work.
func (u *unit) endOpening(r *run) error {
	if u.opening == nil {
		return nil
	}
	u.opening.cancel()
	return awaitEnd(u.opening.done, 2*r.Grace, u) // the closing has a grace of its own
}

// stop stops a workflow in any state, and closes all its components. Messages in flight may finish until ctx ends; the rest are cancelled
// and returned to their source. If a component does not stop, the unit keeps its loop, and is restarted when that has ended. stop needs
// the reservation of the workflow, but not the lifecycle lock.
func (u *unit) stop(ctx context.Context, r *run) error {
	if err := u.endOpening(r); err != nil {
		return err
	}
	if l := u.loop.Load(); l != nil {
		l.StopReceiving()
		select {
		case <-l.Finished():
		case <-ctx.Done():
		case <-r.Receiving.Done():
		}
		if r.Receiving.Err() != nil {
			return ports.ErrStopping // the whole adapter stops, with a deadline of its own
		}
		l.Cancel()
		if err := awaitEnd(l.Finished(), r.Grace, u); err != nil {
			u.restartAfter(r, l) //nolint:contextcheck // the restart belongs to the run, and outlasts this stop
			return err
		}
		r.giveBackParked(ctx, u.cfg.ID, ports.ErrWorkflowStopping)
		u.withdraw()
	}
	return u.workflow.node.end(ctx)
}

// withdraw forgets a loop that has ended, or has never run.
func (u *unit) withdraw() {
	if l := u.loop.Swap(nil); l != nil {
		l.Cancel()
	}
}

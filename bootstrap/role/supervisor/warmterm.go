package supervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/boottime"
	"github.com/understudy-ha/understudy/internal/wait"
)

var (
	errLeaseEnding = errors.New(whyLease)
	errStopped     = errors.New("the node gives up the role")
	errNotReady    = errors.New("the program is not ready")
)

// warmTerm promotes and demotes a warm program during one term.
type warmTerm struct {
	w *Warm
	m Mastership
	// ctx ends when the program must be demoted for the rest of the term, and overdue when the time for that demotion has run out.
	ctx, overdue context.Context
	stop, expire context.CancelCauseFunc
	// promoted has the result of the first promotion.
	promoted chan error
	// done is closed when the program is demoted or gone. stuck is set before, if it could not be killed.
	done  chan struct{}
	stuck error
	// served is set after the first promotion. reached is the highest position that a run had at the end of a promotion.
	served  bool
	reached uint64
}

// Start promotes the program. With an election it fails if the program is not ready, and without one it waits for that.
func (w *Warm) Start(ctx context.Context, m Mastership) error {
	t := &warmTerm{w: w, m: m, promoted: make(chan error, 1), done: make(chan struct{})}
	t.ctx, t.stop = context.WithCancelCause(m.Context)
	t.overdue, t.expire = context.WithCancelCause(context.WithoutCancel(ctx))
	w.term = t
	go t.run() //nolint:contextcheck // the term outlasts its start; Stop waits for it
	select {
	case err := <-t.promoted:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Stop demotes the program, and kills it if it has not confirmed that when ctx ends. When Stop returns without an error, the program is
// not working.
func (w *Warm) Stop(ctx context.Context) error {
	t := w.term
	if t == nil {
		return nil
	}
	w.term = nil
	defer t.expire(nil)
	defer context.AfterFunc(ctx, func() { t.expire(errors.New("stop.timeout has passed")) })()
	t.stop(errStopped)
	<-t.done
	return t.stuck
}

// Failed has an error when the program has exited, or could not be promoted again after a lapse of the lease. Stop must still be called.
func (w *Warm) Failed() <-chan error { return w.failed }

func (t *warmTerm) run() {
	defer close(t.done)
	for {
		err := t.promoteOnce()
		if t.served && t.stuck == nil && errors.Is(err, errSuspended) {
			if err = t.awaitRestart(); err == nil {
				continue
			}
		}
		switch {
		case t.ctx.Err() != nil:
			t.report(context.Cause(t.ctx))
			return
		case t.stuck == nil && errors.Is(err, errLeaseEnding):
			// The lease may be renewed in the same term.
		case t.stuck == nil && t.m.Lease == nil && !errors.As(err, new(*GaveUp)):
			// No other node can take over, so the program is promoted again after its restart.
		default:
			t.report(err)
			t.w.failed <- err
			return
		}
	}
}

func (t *warmTerm) report(err error) {
	select {
	case t.promoted <- err:
	default: // only the first result is read
	}
}

// acquire returns a run that is ready, with w.busy held.
func (t *warmTerm) acquire() (*warmRun, error) {
	for w := t.w; ; {
		w.busy.Lock()
		w.mu.Lock()
		run, changed := w.ready, w.changed
		w.mu.Unlock()
		if run.isUsable() {
			return run, nil
		}
		w.busy.Unlock()
		if t.served && w.Suspended() {
			return nil, errSuspended
		}
		if t.m.Lease != nil {
			return nil, errNotReady
		}
		select {
		case <-changed:
		case <-t.ctx.Done():
			return nil, context.Cause(t.ctx)
		}
	}
}

// promoteOnce promotes the program, waits until it must not work any more, and demotes or kills it. It returns the reason.
func (t *warmTerm) promoteOnce() error {
	w, cfg := t.w, t.w.opt.Config
	until, err := t.m.awaitLease(t.ctx, w.opt.Clock, cfg.StopTimeout+killMargin(w.opt.Lease))
	if err != nil {
		return err
	}
	run, err := t.acquire()
	if err != nil {
		return err
	}
	defer w.busy.Unlock()
	defer os.Remove(w.termFile())

	active, deactivate := context.WithCancelCause(t.ctx)
	defer deactivate(nil)
	defer context.AfterFunc(run.ctx, func() { deactivate(fmt.Errorf("%s: %w", cfg.Name(), context.Cause(run.ctx))) })()
	defer context.AfterFunc(run.wanted, func() { deactivate(errSuspended) })()
	var renewing sync.WaitGroup
	passive := make(chan struct{})
	defer func() {
		close(passive)
		renewing.Wait()
		run.order(order{Op: opLimit, Until: forever})
	}()

	promoting, cancel := context.WithTimeoutCause(active, cfg.Warm.PromoteTimeout, errors.New("workload.promote.timeout has passed"))
	defer cancel()
	if err = run.limit(promoting, until); err == nil {
		renewing.Go(func() { t.forwardLease(run, passive, deactivate) })
		err = t.promote(promoting, run)
	}
	if err != nil {
		interrupted := context.Cause(active)
		t.kill(run, "its promotion did not succeed: "+err.Error())
		if errors.Is(interrupted, errLeaseEnding) || errors.Is(interrupted, errSuspended) {
			return interrupted
		}
		return &GaveUp{Err: fmt.Errorf("workload.promote: %w", err), Pause: cfg.CoolDown}
	}
	t.served = true
	t.report(nil)
	<-active.Done()
	defer t.notePosition(run) // the final position, if the program survives its demotion
	t.notePosition(run)
	t.demote(run, context.Cause(active))
	return context.Cause(active)
}

// forwardLease moves the deadline of the shim with each renewal until passive is closed. It calls deactivate when only the time for a
// demotion is left of the lease.
func (t *warmTerm) forwardLease(run *warmRun, passive <-chan struct{}, deactivate context.CancelCauseFunc) {
	opt := t.w.opt
	margin := killMargin(opt.Lease)
	timer := time.NewTimer(forever)
	defer timer.Stop()
	for {
		until, renewed := t.m.until(opt.Clock)
		run.order(order{Op: opLimit, Until: until})
		demoteAt, killAt := before(until, opt.Config.StopTimeout+margin), before(until, margin/2)
		switch now := boottime.Now(); {
		case now >= killAt: // the shim may be frozen
			deactivate(errLeaseEnding)
			run.shim.endProgram(margin / 2)
		case now >= demoteAt:
			deactivate(errLeaseEnding)
			timer.Reset(killAt - now)
		default:
			timer.Reset(demoteAt - now)
		}
		select {
		case <-renewed:
		case <-timer.C:
		case <-passive:
			return
		}
	}
}

func (t *warmTerm) promote(ctx context.Context, run *warmRun) error {
	w, began := t.w, time.Now()
	w.change(func(s *Status) { s.State = StatePromoting })
	if err := os.WriteFile(w.termFile(), []byte(t.m.token()+"\n"), 0o644); err != nil {
		return err
	}
	if err := w.perform(ctx, run, w.opt.Config.Warm.Promote, "POST", &t.m, nil); err != nil {
		return err
	}
	w.change(func(s *Status) { s.State = StatePromoted })
	w.log.Info("the program has been promoted", "took", time.Since(began).Round(time.Millisecond).String())
	return nil
}

// demote returns when the program has confirmed its demotion or is gone.
func (t *warmTerm) demote(run *warmRun, reason error) {
	w, cfg, began := t.w, t.w.opt.Config, time.Now()
	switch {
	case run.ctx.Err() != nil:
		run.awaitEnd(cfg.StopTimeout)
		t.stuck = run.stuck
		return
	case cfg.Warm.Demote.signal() == sigkill:
		t.kill(run, "workload.demote is "+sigkill)
		return
	}
	w.change(func(s *Status) { s.State = StateDemoting })
	ctx, cancel := context.WithCancelCause(t.overdue)
	defer cancel(nil)
	defer context.AfterFunc(run.ctx, func() { cancel(context.Cause(run.ctx)) })()
	// A handover may take stop.timeout, but only as long as this node has the role.
	timeout := time.AfterFunc(forever, func() { cancel(errors.New("workload.stop.timeout has passed")) })
	defer timeout.Stop()
	if errors.Is(reason, errSuspended) {
		timeout.Reset(w.suspendTimeout())
	}
	if errors.Is(reason, errStopped) || errors.Is(reason, errSuspended) {
		defer context.AfterFunc(t.m.Context, func() { timeout.Reset(cfg.StopTimeout) })()
	} else {
		timeout.Reset(cfg.StopTimeout)
	}
	if err := t.confirmDemotion(ctx, run); err != nil {
		if run.ctx.Err() != nil { // an exit is a confirmation, once the other processes have followed
			run.killed.Store(true)
			run.awaitEnd(cfg.StopTimeout)
			t.stuck = run.stuck
			return
		}
		t.kill(run, "it did not confirm its demotion: "+err.Error())
		return
	}
	w.change(func(s *Status) { s.State = StateReady })
	w.log.Info("the program has been demoted", "reason", reason, "took", time.Since(began).Round(time.Millisecond).String())
}

func (t *warmTerm) confirmDemotion(ctx context.Context, run *warmRun) error {
	cfg := t.w.opt.Config.Warm
	if err := t.w.perform(ctx, run, cfg.Demote, "POST", &t.m, nil); err != nil {
		return fmt.Errorf("workload.demote: %w", err)
	}
	if len(cfg.Demoted) == 0 {
		if cfg.Demote.signal() == "" {
			return nil
		}
		<-ctx.Done() // the stop signal, which only the exit confirms
		return context.Cause(ctx)
	}
	var err error
	for range wait.Attempts(ctx, retryInterval/10, retryInterval) {
		if err = t.w.perform(ctx, run, cfg.Demoted, "GET", &t.m, nil); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%w; workload.demoted: %w", context.Cause(ctx), err)
}

func (t *warmTerm) kill(run *warmRun, why string) {
	t.w.log.Warn("killing the program", "reason", why)
	t.w.setReady(nil, StateStopping, why)
	t.stuck = run.kill(why)
}

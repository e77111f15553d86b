package adapter

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/internal/wait"
)

// restartBudget counts restarts.
type restartBudget struct {
	restarts []time.Time
	// inARow is the number of restarts since the workflow last worked for a whole window.
	inARow int
}

// next returns the pause before the next restart, or false if there were too many.
func (b *restartBudget) next(r *spec.Restart, now time.Time) (time.Duration, bool) {
	if b.restarts = slices.DeleteFunc(b.restarts, func(t time.Time) bool { return now.Sub(t) >= r.Window }); len(b.restarts) == 0 {
		b.inARow = 0
	}
	if r.Max > 0 && len(b.restarts) >= r.Max {
		return 0, false
	}
	b.restarts, b.inARow = append(b.restarts, now), b.inARow+1
	return worker.Pauses{First: r.Delay, Longest: r.MaxDelay, Factor: 2}.After(b.inARow - 1), true
}

// restart rebuilds a workflow that has failed after the opening o, unless the run ends or an operator or a reload intervenes.
func (u *unit) restart(r *run, o *opening, cause error) {
	locked := func(do func()) {
		_, unlock, err := r.adapter.lockWorkflows(r.Receiving, u.cfg.ID)
		if err != nil {
			return
		}
		defer unlock()
		if u.opening == o && State(u.state.Load()) != StateStopped {
			do()
		}
	}
	var pause time.Duration
	var again bool
	if locked(func() { pause, again = u.stopFailed(r, cause) }); again && wait.Sleep(r.Receiving, pause) {
		locked(func() { u.open(r) })
	}
}

// restartAfter restarts a workflow whose cancelled loop is stuck in a component, if that ever returns.
func (u *unit) restartAfter(r *run, stuck *worker.Loop) {
	o := u.opening
	r.Background.Go(func() {
		select {
		case <-stuck.Finished():
			u.restart(r, o, errors.New("a component has returned long after it was cancelled"))
		case <-r.Receiving.Done():
		}
	})
}

// stopFailed stops a workflow that has failed, and returns the pause before its restart, if there is to be one.
func (u *unit) stopFailed(r *run, cause error) (pause time.Duration, again bool) {
	a, policy := r.adapter, &u.cfg.Restart
	ctx, cancel := context.WithTimeout(r.Receiving, a.options.RestartDrain)
	defer cancel()
	var err error
	a.unlocked(func() { err = u.stop(ctx, r) })
	switch {
	case r.Receiving.Err() != nil:
		return 0, false
	case u.loop.Load() == nil && r.stopMemos.stopped[u.cfg.ID]: // it was stuck when an operator stopped it
		u.state.Store(uint32(StateStopped))
		return 0, false
	case u.loop.Load() != nil:
		u.state.Store(uint32(StateFailed))
		a.log.Error("a workflow failed and cannot be restarted", "workflow", u.cfg.ID, "cause", cause, "error", err)
		a.fail(u, errors.Join(cause, err))
		return 0, false
	}
	if u.state.Store(uint32(StateRestarting)); !u.hasRun {
		return u.startFailed(cause), true
	}
	if pause, again = u.budget.next(policy, time.Now()); again {
		u.stats.Restarted()
		a.log.Warn("a workflow failed and is restarted", "workflow", u.cfg.ID, "pause", pause, "cause", cause)
		return pause, true
	}
	u.state.Store(uint32(StateFailed))
	then := "and stays stopped; bootstrap workflow start starts it again"
	if policy.GiveUp {
		then = "and another node has to try"
		defer a.fail(u, cause)
	}
	a.log.Error("a workflow was restarted too often "+then, "workflow", u.cfg.ID, "restarts", policy.Max, "within", policy.Window, "cause", cause)
	return 0, false
}

// longestStartPause keeps the pause between two attempts to start below ten seconds, including its random part.
const longestStartPause = 6 * time.Second

// startFailed records the failure of a workflow that has not run yet, and returns the pause before the next attempt. The first failure
// does not count: the workflow may need a folder that another one has created since.
func (u *unit) startFailed(cause error) time.Duration {
	if u.failedStarts++; u.failedStarts == 1 {
		return 0
	}
	failure, is := errors.AsType[*openError](cause)
	if !is {
		failure = &openError{error: cause}
	}
	if before := u.unstarted.Swap(failure); before == nil || before.Error() != failure.Error() {
		u.workflow.Log.Error("the workflow cannot start, and keeps trying; the other workflows are not affected", "error", redact.Verbatim(cause))
	}
	policy := u.cfg.Restart
	return worker.Pauses{First: policy.Delay, Longest: max(policy.Delay, min(policy.MaxDelay, longestStartPause)), Factor: 2}.After(u.failedStarts - 2)
}

// fail reports that the adapter cannot do its work.
func (a *Adapter) fail(u *unit, cause error) {
	failure := &workflowFailure{workflow: u.cfg.ID, cause: cause, coolDown: u.cfg.Restart.Window}
	if !u.hasRun { // the agent may soon lift its veto
		failure.coolDown = longestStartPause
	}
	select {
	case a.failed <- failure:
	default: // one is enough
	}
}

// Failed has the failure of a workflow whose restarts are used up and whose policy is to give up: another node may
// do better. It says how long this one should not try again (CoolDown).
func (a *Adapter) Failed() <-chan error { return a.failed }

// workflowFailure is why the adapter cannot do its work.
type workflowFailure struct {
	workflow string
	cause    error
	coolDown time.Duration
}

// Error has no values, because it becomes the reason of a demotion in logs and health.
func (f *workflowFailure) Error() string {
	return "workflow " + f.workflow + ": " + redact.Shorten(redact.WithoutValues(f.cause), redact.MaxError)
}
func (f *workflowFailure) Unwrap() error           { return f.cause }
func (f *workflowFailure) CoolDown() time.Duration { return f.coolDown }

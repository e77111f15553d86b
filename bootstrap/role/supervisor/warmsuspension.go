package supervisor

import (
	"context"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/internal/boottime"
)

// isUsable reports whether a run may be promoted. r may be nil.
func (r *warmRun) isUsable() bool { return r != nil && r.ctx.Err() == nil && r.wanted.Err() == nil }

// suspendRun stops the program for an operator, after its demotion if it is promoted.
func (w *Warm) suspendRun(run *warmRun) {
	run.dismiss()
	w.busy.Lock()
	defer w.busy.Unlock()
	w.setReady(nil, StateStopping, errSuspended.Error())
	timeout := w.suspendTimeout()
	run.order(order{Op: opStop, Deadline: boottime.Now() + timeout, Why: errSuspended.Error()})
	run.awaitEnd(timeout)
}

// awaitResume returns false if ctx ends first.
func (w *Warm) awaitResume(ctx context.Context) bool {
	w.change(func(s *Status) { s.PID = 0 })
	w.setReady(nil, StateSuspended, "an operator has stopped it; run bootstrap program start there")
	select {
	case <-w.whenResumed():
		return true
	case <-ctx.Done():
		return false
	}
}

// awaitRestart waits until a suspended program is ready again. An error means that the node must step down.
func (t *warmTerm) awaitRestart() error {
	w := t.w
	for {
		w.mu.Lock()
		run, changed := w.ready, w.changed
		w.mu.Unlock()
		var late <-chan time.Time
		command := w.whenSuspended()
		switch {
		case isClosed(command):
			command = w.whenResumed()
		case run.isUsable():
			if err := t.checkPosition(run); run.isUsable() {
				return err
			}
		}
		if !w.Suspended() && t.m.Lease != nil {
			late = time.After(ResumeTimeout)
		}
		select {
		case <-changed:
		case <-command:
		case <-late:
			return fmt.Errorf("%w %s after an operator has started it", errNotReady, ResumeTimeout)
		case <-t.ctx.Done():
			return context.Cause(t.ctx)
		}
	}
}

// hasReplicas reports whether other nodes may have copies of the program's data.
func (t *warmTerm) hasReplicas() bool {
	return t.m.Lease != nil && len(t.w.opt.Config.Warm.Position) > 0
}

func (t *warmTerm) measure(run *warmRun) (uint64, error) {
	ctx, cancel := context.WithTimeout(t.ctx, t.w.opt.Config.Warm.ProbeTimeout)
	defer cancel()
	return t.w.measure(ctx, run)
}

// notePosition updates reached. Only a suspension leaves time for a new measurement.
func (t *warmTerm) notePosition(run *warmRun) {
	if t.hasReplicas() && run.wanted.Err() != nil && run.ctx.Err() == nil {
		_, _ = t.measure(run) // a program that hangs is judged by its last position
	}
	t.reached = max(t.reached, run.position.Load())
}

// checkPosition refuses a copy that has lost data in its restart. After a promotion, replication would remove that data from the others.
func (t *warmTerm) checkPosition(run *warmRun) error {
	if !t.hasReplicas() {
		return nil
	}
	position, err := t.measure(run)
	if err == nil && position < t.reached {
		return fmt.Errorf("the program is at position %d after its restart, and was at %d before", position, t.reached)
	}
	return err
}

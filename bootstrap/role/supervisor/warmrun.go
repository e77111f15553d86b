package supervisor

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// warmRun is one run of a warm program, from the order to start it until all its processes are gone.
type warmRun struct {
	shim *shimProcess
	// ctx ends when the first process has exited or could not be started. Its cause says how.
	ctx    context.Context
	exited context.CancelCauseFunc
	// wanted ends when an operator stops this run. It is not promoted from then on.
	wanted  context.Context
	dismiss context.CancelFunc
	// started is closed when pid is set.
	started chan struct{}
	pid     int
	// ended is closed when all processes are gone, or when those in stuck could not be killed.
	ended chan struct{}
	stuck error
	// confirmed has a value when the shim has set a deadline that was sent with a number.
	confirmed chan uint64
	limits    atomic.Uint64
	killed    atomic.Bool
	// position is the last result of workload.position.
	position atomic.Uint64
}

func newWarmRun(shim *shimProcess) *warmRun {
	run := &warmRun{shim: shim, started: make(chan struct{}), ended: make(chan struct{}), confirmed: make(chan uint64, 16)}
	run.ctx, run.exited = context.WithCancelCause(context.Background())
	run.wanted, run.dismiss = context.WithCancel(context.Background())
	return run
}

// follow handles the events of the shim until the run has ended.
func (r *warmRun) follow(w *Warm) {
	defer close(r.ended)
	for e := range r.shim.events {
		switch e.Ev {
		case evStarted:
			r.pid = e.PID
			w.change(func(s *Status) { s.PID = e.PID })
			w.log.Info("the program has been started", "pid", e.PID, "command", w.opt.Config.Command, "stop-signal", w.opt.Config.StopSignal)
			close(r.started)
		case evRenewed:
			if e.Number != 0 {
				select {
				case r.confirmed <- e.Number:
				default: // no promotion waits for it
				}
			}
		case evNote:
			w.change(func(s *Status) { s.Contained = byDescent })
			w.log.Warn(e.Text)
		case evExited:
			r.exited(errors.New(e.Exit.String()))
		case evNotStarted:
			r.exited(errors.New(e.Text))
			return
		case evEnded:
			r.exited(errors.New(e.Text))
			w.log.Info("the program has ended", "reason", e.Text, "killed", e.Killed)
			return
		}
	}
	r.exited(errShimLost)
	r.stuck = r.shim.destroy()
}

// order destroys a shim that does not accept an order, which ends the run.
func (r *warmRun) order(o order) {
	if r.shim.order(o) != nil {
		_ = r.shim.destroy() // follow repeats it, and keeps the error
	}
}

// limit gives the program a deadline, and waits until the shim has confirmed it.
func (r *warmRun) limit(ctx context.Context, until time.Duration) error {
	number := r.limits.Add(1)
	r.order(order{Op: opLimit, Until: until, Number: number})
	for {
		select {
		case confirmed := <-r.confirmed:
			if confirmed == number {
				return nil
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// kill kills all processes of the program. An error names those that have survived.
func (r *warmRun) kill(why string) error {
	if r.ctx.Err() == nil {
		r.killed.Store(true)
	}
	r.order(order{Op: opKill, Why: why})
	r.awaitEnd(0)
	return r.stuck
}

// awaitEnd waits for the end of the run, which the shim should report within due. If it does not, the host kills the shim and the program.
func (r *warmRun) awaitEnd(due time.Duration) {
	select {
	case <-r.ended:
	case <-time.After(due + deafAfter*lookEvery):
		_ = r.shim.destroy() // follow repeats it, and keeps the error
		<-r.ended
	}
}

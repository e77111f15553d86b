package supervisor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/boottime"
)

// ShimArgument as first argument makes the binary a shim; see ShimMain.
const ShimArgument = "-command-shim"

// Options configures a Workload, Warm, Jobs or Role.
type Options struct {
	Config          Config
	NodeID, Cluster string
	// DataDir is the absolute path of the node's data folder, which must exist.
	DataDir string
	// Lease is how long the lease lasts without a renewal; 0 for a node without an election.
	Lease time.Duration
	// Clock is the clock of Mastership.Lease.
	Clock func() time.Duration
	// Shim returns the command line of a shim: this binary and ShimArgument.
	Shim func() ([]string, error)
	// Liveness returns a duplicate of the liveness listener, which the caller must close, or nil if there is none. The shim and the program
	// hold it open, so that connections are refused only after all processes of the program have exited.
	Liveness func() (*os.File, error)
	Log      *slog.Logger
}

// State is what a program is doing.
type State string

// The states.
const (
	StateIdle       State = "standing by"
	StateRunning    State = "running"
	StateRestarting State = "waiting to be started again"
	StateLease      State = "stopped until the lease is renewed"
	StateFinished   State = "finished"
	StateStopping   State = "stopping"
	StateSuspended  State = "stopped by an operator"
	StateFailed     State = "failed"

	// A warm program has these states as well.
	StateNotReady  State = "running, not ready"
	StateReady     State = "running, ready for promotion"
	StatePromoting State = "being promoted"
	StatePromoted  State = "promoted"
	StateDemoting  State = "being demoted"
)

// Status describes a program.
type Status struct {
	Command []string
	State   State
	// PID is 0 while it does not run. Shim is the process that owns it.
	PID, Shim int
	// Restarts counts the restarts in this term, or all restarts of a warm program.
	Restarts int
	// LastExit describes the program's last exit; empty if it has not exited.
	LastExit string
	// Contained is how the program's processes are identified: by control group and descent, or by descent only.
	Contained string
}

// GaveUp is the error with which a node steps down because it cannot keep the program running.
type GaveUp struct {
	Err error
	// Pause is how long this node should not stand for election.
	Pause time.Duration
}

func (g *GaveUp) Error() string { return g.Err.Error() }
func (g *GaveUp) Unwrap() error { return g.Err }

// CoolDown is how long this node should not stand for election.
func (g *GaveUp) CoolDown() time.Duration { return g.Pause }

// Workload runs a program for one term at a time. Init, Start, Stop and Close are called in that order, by one goroutine; the other methods
// may be called at any time.
type Workload struct {
	// A suspension ends with the term.
	*suspension
	opt     Options
	log     *slog.Logger
	program string
	shim    *shimProcess
	lock    *os.File

	stop   chan stopRequest
	tenure *tenure
	failed chan error

	mu     sync.Mutex
	status Status // guarded by mu
}

// stopRequest asks for the program to be stopped by a deadline on the boot clock.
type stopRequest struct{ deadline time.Duration }

// New returns a Workload that has started nothing.
func New(opt Options) *Workload {
	return &Workload{
		suspension: newSuspension(), opt: opt, log: opt.Log.With("program", opt.Config.Name()),
		stop: make(chan stopRequest, 1), failed: make(chan error, 1),
		status: Status{Command: opt.Config.Command, State: StateIdle},
	}
}

// Init checks that the program exists, ends any instance left by this node's previous process, and starts the shim. It does not start the
// program.
func (w *Workload) Init(ctx context.Context) error {
	var err error
	if w.program, err = w.opt.Config.Find(); err != nil {
		return err
	}
	// Without an election there is no lease, and the previous instance has StopTimeout to exit.
	if w.lock, err = takeOver(ctx, programShim, w.opt.DataDir, max(w.opt.Lease, w.opt.Config.StopTimeout), w.log); err != nil {
		return fmt.Errorf("workload.command: %w", err)
	}
	return w.launch(ctx)
}

// launch starts a shim if there is none.
func (w *Workload) launch(ctx context.Context) error {
	if w.shim != nil {
		if w.shim.alive() {
			return nil
		}
		w.log.Warn("the shim of the program has died while standing by; there is a new one")
		if err := w.shim.destroy(); err != nil {
			return err
		}
		w.shim = nil
	}
	shim, err := launchShim(ctx, w.opt, programShim, w.lock, outputLogger(w.log, w.Status))
	if err != nil {
		return fmt.Errorf("start the shim of the program: %w", err)
	}
	w.shim = shim
	w.change(func(s *Status) { s.Shim, s.Contained = shim.pid, shim.contained() })
	return nil
}

// Start starts the program and returns when it runs; an error means that it does not. ctx bounds the start.
func (w *Workload) Start(ctx context.Context, m Mastership) error {
	if err := w.launch(ctx); err != nil {
		return err
	}
	w.Resume()
	w.tenure = newTenure(w, m)
	go w.tenure.run() // Stop waits for it
	select {
	case err := <-w.tenure.started:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Stop stops the program. The program may take until ctx ends while the node is master, and Config.StopTimeout once the role is lost, but
// never longer than the lease. Remaining processes are then killed. None is left when Stop returns without an error.
func (w *Workload) Stop(ctx context.Context) error {
	t := w.tenure
	if t == nil {
		return nil
	}
	deadline := forever
	if d, ok := ctx.Deadline(); ok {
		deadline = boottime.Now() + max(time.Until(d), 0)
	}
	if t.mastership.Context.Err() != nil {
		deadline = min(deadline, boottime.Now()+w.opt.Config.StopTimeout)
	}
	select {
	case w.stop <- stopRequest{deadline}:
	default: // a request is already pending
	}
	<-t.done
	w.tenure = nil
	select { // discard a request that the tenure did not read
	case <-w.stop:
	default:
	}
	if t.stuck == nil {
		w.change(func(s *Status) { s.State = StateIdle })
	}
	return t.stuck
}

// Close stops the program and the shim, and releases the lock.
func (w *Workload) Close(ctx context.Context) error {
	err := w.Stop(ctx)
	if w.shim != nil {
		err = errors.Join(err, w.shim.end(ctx))
		w.shim = nil
	}
	if w.lock != nil {
		err = errors.Join(err, w.lock.Close())
		w.lock = nil
	}
	return err
}

// Failed delivers a *GaveUp when the program could not be kept running. Stop must still be called.
func (w *Workload) Failed() <-chan error { return w.failed }

// Status may be called at any time.
func (w *Workload) Status() Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.status
}

func (w *Workload) change(f func(*Status)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(&w.status)
}

// environment returns the variables that are added to the node's environment for the program.
func (w *Workload) environment(m Mastership) []string {
	return slices.Concat(w.opt.Config.Env, m.environment(), w.opt.environment(w.shim.mark))
}

// lineLogger logs a line of the program, or the number of lines that were lost.
type lineLogger func(l line, dropped uint64)

// outputLogger logs the output of the program that status describes.
func outputLogger(log *slog.Logger, status func() Status) lineLogger {
	return func(l line, dropped uint64) {
		if dropped > 0 {
			log.Warn("lines of the program were lost, because the log did not take them in time", "lines", dropped)
			return
		}
		attrs := []any{"stream", l.stream.String()}
		if pid := status().PID; pid != 0 {
			attrs = append(attrs, "pid", pid)
		}
		if l.more {
			attrs = append(attrs, "cut", true)
		}
		log.Info(string(l.text), attrs...)
	}
}

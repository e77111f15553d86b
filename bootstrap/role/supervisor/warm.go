package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/boottime"
)

// retryInterval is the pause between two runs of a probe that has not succeeded yet.
const retryInterval = 100 * time.Millisecond

// Warm runs a program on a node in any role, and promotes it for each term.
//
// Invariant: from before the promote action until its demotion is confirmed, the shim has the end of the lease as the program's deadline.
// A program whose state is unknown, because an action failed or was interrupted, is killed and restarted.
//
// Init, Start and Stop are called for each term by one goroutine, and Close last. Status may be called at any time.
type Warm struct {
	// A suspension outlasts the term.
	*suspension
	opt Options
	log *slog.Logger
	// unready is given the reason why the program cannot be promoted, or "" when it can.
	unready func(reason string)

	// These fields are set by the first Init. shim belongs to the goroutine of keepRunning.
	path string
	lock *os.File
	shim *shimProcess
	// closing has the deadline for the last stop of the program; end makes keepRunning stop it.
	closing time.Duration
	end     context.CancelFunc
	running sync.WaitGroup

	// busy is held from a promotion to the end of its demotion. The program is not restarted meanwhile, so that no action reaches a later run.
	busy   sync.Mutex
	term   *warmTerm
	failed chan error

	mu     sync.Mutex
	status Status   // guarded by mu
	ready  *warmRun // guarded by mu; nil unless the program is ready or promoted
	// changed is closed and replaced when ready is set; guarded by mu.
	changed chan struct{}
}

// NewWarm returns a Warm that has started nothing.
func NewWarm(opt Options, unready func(reason string)) *Warm {
	return &Warm{
		suspension: newSuspension(), opt: opt, log: opt.Log.With("program", opt.Config.Name()), unready: unready,
		status: Status{Command: opt.Config.Command, State: StateIdle}, changed: make(chan struct{}),
	}
}

// Init starts the program, unless an earlier call has done so. It does not wait until the program is ready.
func (w *Warm) Init(ctx context.Context) (err error) {
	w.failed = make(chan error, 1)
	if w.end != nil {
		return nil
	}
	if w.path, err = w.opt.Config.Find(); err != nil {
		return err
	}
	if w.lock, err = takeOver(ctx, warmShim, w.opt.DataDir, max(w.opt.Lease, w.opt.Config.StopTimeout), w.log); err != nil {
		return fmt.Errorf("workload.command: %w", err)
	}
	_ = os.Remove(w.termFile()) // a crash may have left it
	w.setReady(nil, StateIdle, "it has not been started yet")
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	w.end = end
	w.running.Go(func() { w.keepRunning(life) })
	return nil
}

// termFile has the term while the program is promoted. A signal cannot carry it.
func (w *Warm) termFile() string { return filepath.Join(w.opt.DataDir, "program.term") }

func (w *Warm) environment(mark string) []string {
	return slices.Concat(w.opt.Config.Env, w.opt.environment(mark), []string{"UNDERSTUDY_TERM_FILE=" + w.termFile()})
}

// keepRunning restarts the program until ctx ends.
func (w *Warm) keepRunning(ctx context.Context) {
	budget := newRestarts(w.opt.Config)
	for {
		if w.Suspended() {
			if !w.awaitResume(ctx) {
				return
			}
			budget.forgive()
		}
		began := boottime.Now()
		how, killed := w.runOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		if w.Suspended() {
			continue
		}
		state, wait := StateRestarting, firstPause
		if !killed { // a kill by this node does not count against the program
			v := budget.ended(began, boottime.Now(), exit{Code: -1})
			if wait = v.wait; v.failed != nil {
				state, wait, budget = StateFailed, max(w.opt.Config.CoolDown, firstPause), newRestarts(w.opt.Config)
			}
		}
		w.setReady(nil, state, "it is not running: "+how)
		w.change(func(s *Status) { s.PID, s.LastExit, s.Restarts = 0, how, s.Restarts+1 })
		w.log.Warn("the program is started again", "how", how, "in", wait.Round(time.Millisecond).String())
		select {
		case <-time.After(wait):
		case <-w.whenSuspended():
		case <-ctx.Done():
			return
		}
	}
}

// runOnce starts the program and returns when all its processes are gone. killed reports whether this node has killed it.
func (w *Warm) runOnce(ctx context.Context) (how string, killed bool) {
	run, err := w.launch(ctx)
	if err != nil {
		return err.Error(), false
	}
	var following sync.WaitGroup
	defer following.Wait()
	following.Go(func() { run.follow(w) })
	following.Go(func() { w.probe(run) }) //nolint:contextcheck // it ends with the program
	select {
	case <-run.ctx.Done():
		w.setReady(nil, StateStopping, "it has exited")
		run.awaitEnd(w.opt.Config.StopTimeout)
	case <-w.whenSuspended():
		w.suspendRun(run)
	case <-ctx.Done():
		w.setReady(nil, StateStopping, "the node is stopping")
		run.order(order{Op: opStop, Deadline: w.closing, Why: "the node stops it"})
		run.awaitEnd(timeTo(w.closing))
	}
	return context.Cause(run.ctx).Error(), run.killed.Load() //nolint:contextcheck // the context of the program
}

func (w *Warm) launch(ctx context.Context) (*warmRun, error) {
	w.busy.Lock()
	defer w.busy.Unlock()
	if w.shim != nil && !w.shim.alive() {
		if err := w.shim.destroy(); err != nil {
			return nil, err
		}
		w.shim = nil
	}
	if w.shim == nil {
		shim, err := launchShim(ctx, w.opt, warmShim, w.lock, outputLogger(w.log, w.Status))
		if err != nil {
			return nil, fmt.Errorf("start the shim of the program: %w", err)
		}
		w.shim = shim
		w.change(func(s *Status) { s.Shim, s.Contained = shim.pid, shim.contained() })
	}
	run := newWarmRun(w.shim)
	run.order(order{Op: opRun, Run: &runOrder{
		Command: append([]string{w.path}, w.opt.Config.Command[1:]...), Dir: w.opt.Config.Dir, Env: w.environment(w.shim.mark), Until: forever,
	}})
	return run, nil
}

// probe runs workload.ready while the program runs and is not promoted.
func (w *Warm) probe(run *warmRun) {
	cfg := w.opt.Config.Warm
	select {
	case <-run.started:
		w.setReady(nil, StateNotReady, "workload.ready has not succeeded yet")
	case <-run.ctx.Done():
		return
	}
	for pause, wasReady := retryInterval, false; ; {
		if w.busy.TryLock() {
			w.busy.Unlock()
			ctx, cancel := context.WithTimeout(run.ctx, cfg.ProbeTimeout)
			err := w.perform(ctx, run, cfg.Ready, "GET", nil, nil)
			cancel()
			if w.recordProbe(run, err) && wasReady != (err == nil) {
				if wasReady = err == nil; wasReady {
					w.log.Info("the program is ready for promotion")
				} else {
					w.log.Warn("the program is no longer ready, so this node cannot lead", "error", err)
				}
				pause = retryInterval
			}
		}
		if wasReady {
			pause = cfg.ProbeInterval
		}
		select {
		case <-time.After(pause):
			pause = min(pause+pause/8, time.Second, cfg.ProbeInterval)
		case <-run.ctx.Done():
			w.setReady(nil, StateStopping, "it has exited")
			return
		}
	}
}

// recordProbe records the result of workload.ready, unless the program has been promoted or has exited since.
func (w *Warm) recordProbe(run *warmRun, err error) bool {
	if run.ctx.Err() != nil || !w.busy.TryLock() {
		return false
	}
	defer w.busy.Unlock()
	if err != nil {
		w.setReady(nil, StateNotReady, "workload.ready: "+err.Error())
	} else {
		w.setReady(run, StateReady, "")
	}
	return true
}

// perform runs an action. method is the default for a URL, and m is nil outside of a term. output, if not nil, receives the result.
func (w *Warm) perform(ctx context.Context, run *warmRun, action Action, method string, m *Mastership, output io.Writer) error {
	if name := action.signal(); name != "" {
		run.order(order{Op: opSignal, Signal: name})
		return nil
	}
	env, term := w.environment(run.shim.mark), ""
	if m != nil {
		env, term = append(env, m.environment()...), m.token()
	}
	if given, address := action.request(); address != "" {
		return call(ctx, cmp.Or(given, method), address, term, output)
	}
	return runCommand(ctx, action, w.opt.Config.Dir, append(env, "UNDERSTUDY_PID="+strconv.Itoa(run.pid)), output)
}

// Ready reports whether the program is ready or promoted. It may be called at any time.
func (w *Warm) Ready() bool { return w.readyRun() != nil }

func (w *Warm) readyRun() *warmRun {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ready
}

// Position runs workload.position. It may be called at any time.
func (w *Warm) Position(ctx context.Context) (uint64, error) {
	run := w.readyRun()
	if run == nil {
		return 0, errNotReady
	}
	return w.measure(ctx, run)
}

func (w *Warm) measure(ctx context.Context, run *warmRun) (uint64, error) {
	var output tail
	if err := w.perform(ctx, run, w.opt.Config.Warm.Position, "GET", nil, &output); err != nil {
		return 0, fmt.Errorf("workload.position: %w", err)
	}
	text := strings.TrimSpace(string(output))
	position, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("workload.position: the result is %.40q; want one whole number that is not negative", text)
	}
	run.position.Store(position)
	return position, nil
}

func (w *Warm) setReady(run *warmRun, state State, reason string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ready, w.status.State = run, state
	if run != nil {
		close(w.changed)
		w.changed = make(chan struct{})
	} else {
		reason = "its program is not ready: " + reason
	}
	w.unready(reason)
}

func (w *Warm) change(f func(*Status)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(&w.status)
}

// Status describes the program.
func (w *Warm) Status() Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.status
}

// Close demotes the program if it is promoted, and stops it. It is killed when ctx ends.
func (w *Warm) Close(ctx context.Context) error {
	err := w.Stop(ctx)
	if w.end == nil {
		return err
	}
	w.closing = deadlineOf(ctx, boottime.Now()+w.opt.Config.StopTimeout)
	w.end()
	w.running.Wait()
	if w.shim != nil {
		err = errors.Join(err, w.shim.end(ctx))
	}
	return errors.Join(err, w.lock.Close())
}

package supervisor

import (
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/internal/boottime"
)

// tenure supervises the program during one term: it starts, restarts and stops the program, and forwards lease renewals. The goroutine of
// run owns all its state, and never blocks indefinitely on the shim, which may be frozen.
type tenure struct {
	w          *Workload
	shim       *shimProcess
	mastership Mastership
	restarts   *restarts

	// started receives the result of the first start.
	started chan error
	// done is closed when run returns. stuck is set before that, if processes could not be killed.
	done  chan struct{}
	stuck error

	// events are the shim's events; nil after the shim was lost.
	events <-chan event
	// program is the program's state, and began when it was last started.
	program programState
	began   time.Duration
	// over is set if the program must not be started again. stopping is set once Stop was called, and implies over.
	over, stopping bool
	// suspending is set if the current run is being stopped for an operator.
	suspending bool
	// again fires when a restart is due.
	again *time.Timer
	// deadline is the deadline of the requested stop. late counts the checks since it, or the lease, expired.
	deadline time.Duration
	late     int
	// last fires just before the end of the lease, when the shim should already have killed the program.
	last *time.Timer

	// sent and answered are the numbers of the last renewal sent and acknowledged. silent counts the checks while one is unacknowledged.
	sent, answered uint64
	silent         int
}

// programState is the state of the program within a term.
type programState int

const (
	// ended: all processes have exited, or the program was never started.
	ended programState = iota
	// alive: from the order to run until all processes have exited.
	alive
	// awaitsLease: the program is not running, and is started when the lease is renewed.
	awaitsLease
)

// The shim is checked every lookEvery. It counts as frozen, and so unable to stop the program in time, if for deafAfter checks it has not
// acknowledged a renewal or not reported an overdue exit. Checks are counted instead of time, because the host itself may have been paused
// and not yet have read the shim's events.
const (
	lookEvery = 100 * time.Millisecond
	deafAfter = 20
)

func newTenure(w *Workload, m Mastership) *tenure {
	t := &tenure{
		w: w, shim: w.shim, events: w.shim.events, mastership: m, deadline: forever, restarts: newRestarts(w.opt.Config),
		started: make(chan error, 1), done: make(chan struct{}),
		again: time.NewTimer(time.Hour), last: time.NewTimer(time.Hour),
	}
	t.again.Stop()
	t.last.Stop()
	return t
}

var errShimLost = errors.New("the shim of the program has died")

func (t *tenure) run() {
	defer close(t.done)
	defer t.again.Stop()
	defer t.last.Stop()
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	lost := t.mastership.Context.Done()
	_, renewed := t.until()
	var resumed <-chan struct{}
	suspended := t.w.whenSuspended()
	t.begin()
	for t.program == alive || !t.stopping {
		select {
		case e, ok := <-t.events:
			if !ok {
				t.lose(errShimLost)
				break
			}
			t.hear(e)
		case <-renewed:
			renewed = t.renew()
		case <-look.C:
			t.look()
		case <-t.again.C:
			t.begin()
		case <-suspended:
			suspended, resumed = nil, t.w.whenResumed()
			t.suspend()
		case <-resumed:
			suspended, resumed = t.w.whenSuspended(), nil
			t.restarts.forgive()
			t.begin()
		case <-lost:
			lost = nil
			t.ask(boottime.Now()+t.w.opt.Config.StopTimeout, "the master role was lost")
		case r := <-t.w.stop:
			t.stopping = true
			t.ask(r.deadline, "the node stops it")
		case <-t.last.C:
			t.endOverdue()
		}
	}
}

// until returns the end of the lease on the boot clock, and a channel that is closed at the next renewal.
func (t *tenure) until() (until time.Duration, renewed <-chan struct{}) {
	return t.mastership.until(t.w.opt.Clock)
}

// suspend stops the program for an operator.
func (t *tenure) suspend() {
	t.again.Stop()
	switch {
	case t.over:
	case t.program == alive:
		t.suspending = true
		t.w.change(func(s *Status) { s.State = StateStopping })
		t.order(order{Op: opStop, Deadline: boottime.Now() + t.w.suspendTimeout(), Why: errSuspended.Error()})
	default:
		t.begin()
	}
}

// begin orders the shim to start the program or, during a suspension, records that it is stopped.
func (t *tenure) begin() {
	if t.over || t.program == alive {
		return
	}
	t.suspending = false
	if t.w.Suspended() {
		t.program = ended
		t.w.change(func(s *Status) { s.State = StateSuspended })
		return
	}
	until, _ := t.until()
	t.program, t.began = alive, boottime.Now()
	t.order(order{Op: opRun, Run: &runOrder{
		Command: append([]string{t.w.program}, t.w.opt.Config.Command[1:]...), Dir: t.w.opt.Config.Dir,
		Env: t.w.environment(t.mastership), Until: until,
	}})
	t.endOverdue()
}

// endOverdue kills the program from the host if it still runs half a kill margin after the shim should have killed it. The shim may be
// frozen, which goes undetected while there are no renewals. This does not affect the node's role. If called earlier, endOverdue only sets
// the timer.
func (t *tenure) endOverdue() {
	until, _ := t.until()
	if t.program != alive || until == forever {
		return
	}
	margin := killMargin(t.w.opt.Lease)
	if early := until - margin/2 - boottime.Now(); early > 0 {
		t.last.Reset(early)
		return
	}
	if left := t.shim.endProgram(margin / 2); left > 0 {
		t.w.log.Warn("the lease is nearly over, and the shim had not ended the program: the node itself has killed it", "processes", left)
	}
}

func (t *tenure) order(o order) {
	if t.events == nil {
		return
	}
	if err := t.shim.order(o); err != nil {
		t.lose(fmt.Errorf("the shim of the program accepts no commands: %w", err))
	}
}

// renew sends the new end of the lease to the shim, and returns the channel for the next renewal.
func (t *tenure) renew() <-chan struct{} {
	until, renewed := t.until()
	t.sent++
	t.order(order{Op: opRenew, Until: until, Number: t.sent})
	t.endOverdue()
	if t.program == awaitsLease {
		t.begin()
	}
	return renewed
}

// look checks whether the shim is frozen; see deafAfter.
func (t *tenure) look() {
	t.silent++
	if t.sent == t.answered {
		t.silent = 0
	}
	t.late++
	if until, _ := t.until(); !t.over || t.program != alive || boottime.Now() < min(t.deadline, until) {
		t.late = 0
	}
	switch {
	case t.silent >= deafAfter:
		t.lose(errors.New("the shim of the program does not answer, so that it could not be stopped in time"))
	case t.late >= deafAfter:
		t.lose(errors.New("the shim of the program has not reported its end in time"))
	}
}

// ask orders the shim to stop the program by a deadline, and prevents further restarts.
func (t *tenure) ask(deadline time.Duration, why string) {
	t.over = true
	t.again.Stop()
	if t.program != alive {
		return
	}
	t.w.change(func(s *Status) { s.State = StateStopping })
	t.order(order{Op: opStop, Deadline: deadline, Why: why})
	t.deadline = min(t.deadline, deadline)
}

func (t *tenure) hear(e event) {
	log := t.w.log
	switch e.Ev {
	case evRenewed:
		t.answered, t.silent = e.Number, 0
	case evStarted:
		t.w.change(func(s *Status) { s.State, s.PID = StateRunning, e.PID })
		log.Info("the program has been started", "pid", e.PID, "command", t.w.opt.Config.Command, "stop-signal", t.w.opt.Config.StopSignal)
		t.report(nil)
	case evNotStarted:
		t.notStarted(e)
	case evNote:
		t.w.change(func(s *Status) { s.Contained = byDescent })
		log.Warn(e.Text)
	case evStopping:
		log.Info("the program is being stopped", "reason", e.Text, "signal", t.w.opt.Config.StopSignal)
	case evExited:
		t.w.change(func(s *Status) { s.LastExit = e.Exit.String() })
		log.Info("the program's first process has ended", "how", e.Exit.String(), "left", e.Left)
	case evEnded:
		t.ended(e)
	}
}

// report delivers the result of the first start.
func (t *tenure) report(err error) {
	select {
	case t.started <- err:
	default: // only the first result is read
	}
}

func (t *tenure) notStarted(e event) {
	t.program = ended
	switch {
	case t.suspending:
		t.begin()
	case e.Short && !t.over:
		// Not the program's fault: it is started with the next renewal.
		t.program = awaitsLease
		t.w.change(func(s *Status) { s.State = StateLease })
		t.w.log.Info("the program is not started yet", "reason", e.Text)
	case t.over:
	case t.restarts.count == 0:
		// The first start is not retried: an error such as a missing file is permanent.
		t.fail(errors.New(e.Text))
	default:
		t.judge(exit{Code: 127}, e.Text)
	}
}

// ended handles the exit of the program's last process.
func (t *tenure) ended(e event) {
	t.program = ended
	if !t.over && e.Text == whyLease {
		t.program = awaitsLease
	}
	// Update the status first, so that it never lags behind the log.
	t.w.change(func(s *Status) {
		s.PID = 0
		if t.over {
			s.State = StateIdle
		} else if t.program == awaitsLease {
			s.State = StateLease
		}
	})
	if e.Text == whyLeft && e.Left > 0 {
		t.w.log.Warn("the program's first process had left others behind, which have been ended; a program that puts itself into the "+
			"background must be told not to", "processes", e.Left)
	}
	if e.Killed {
		t.w.log.Warn("what was left of the program had to be killed", "reason", e.Text)
	} else {
		t.w.log.Info("the program has ended", "reason", e.Text)
	}
	if t.suspending {
		t.begin()
		return
	}
	if t.over || t.program == awaitsLease {
		return
	}
	how := exit{Code: -1}
	if e.Exit != nil {
		how = *e.Exit
	}
	t.judge(how, how.String())
}

// judge applies the restart policy to a program that has exited on its own.
func (t *tenure) judge(how exit, text string) {
	v := t.restarts.ended(t.began, boottime.Now(), how)
	switch {
	case v.again:
		t.w.change(func(s *Status) { s.State, s.Restarts, s.LastExit = StateRestarting, t.restarts.count, text })
		t.w.log.Warn("the program is started again", "how", text, "in", v.wait.Round(time.Millisecond).String(), "restarts", t.restarts.count)
		t.again.Reset(v.wait)
	case v.failed != nil:
		if how.Code == 127 {
			v.failed = fmt.Errorf("%w: %s", v.failed, text)
		}
		t.fail(v.failed)
	default:
		t.w.change(func(s *Status) { s.State = StateFinished })
		t.w.log.Info("the program's work is done: it is not started again in this term", "how", text)
	}
}

func (t *tenure) fail(err error) {
	t.over = true
	t.w.change(func(s *Status) { s.State = StateFailed })
	failure := &GaveUp{Err: err, Pause: t.w.opt.Config.CoolDown}
	t.report(failure)
	select {
	case t.w.failed <- failure:
	default:
	}
}

// lose kills a dead or frozen shim's program, and the shim itself.
func (t *tenure) lose(err error) {
	t.events, t.program = nil, ended
	t.sent = t.answered
	t.stuck = t.shim.destroy()
	t.w.change(func(s *Status) { s.PID, s.Shim = 0, 0 })
	if t.stopping && t.stuck == nil {
		t.over = true
		t.w.log.Warn("the program was killed by the node itself", "reason", err)
		return
	}
	t.fail(errors.Join(err, t.stuck))
}

package supervisor

import (
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/internal/boottime"
)

// tenure is the program under one mastership: it is started, started again when it ends, renewed, and stopped. One
// goroutine, run, has it all; nothing in it waits for the shim, which may be frozen.
type tenure struct {
	w          *Workload
	shim       *shimProcess
	mastership Mastership
	restarts   *restarts

	// started has the outcome of the first start.
	started chan error
	// done is closed when it is over; stuck is set before: what could not be ended.
	done  chan struct{}
	stuck error

	// events are the shim's; nil when it is lost.
	events <-chan event
	// program is how the program is, and began when it was last started.
	program programState
	began   time.Duration
	// over: it is not to be started again. stopping: the host wants the end, so it is over as well.
	over, stopping bool
	// again rings when it is to be started again.
	again *time.Timer
	// deadline is by when the end was asked for, late counts the looks since then.
	deadline time.Duration
	late     int
	// last rings when the shim should have ended the program, because the mastership is nearly over.
	last *time.Timer

	// sent and answered number the renewals; silent counts the looks at an unanswered one.
	sent, answered uint64
	silent         int
}

// programState is how a program is under its mastership.
type programState int

const (
	// ended: nothing is left of it, or it was never started.
	ended programState = iota
	// alive: from the order to run until nothing is left.
	alive
	// awaitsLease: nothing is left of it, and it is started when the mastership is renewed.
	awaitsLease
)

// A shim that has not answered a renewal for deafAfter looks, one each lookEvery, is frozen: it would not stop the
// program in time. So is one that has not reported an end for as long after its deadline. Looks are counted and not the time, because
// this process may itself have stood still, and what the shim has said meanwhile is yet to be heard.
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
		case <-lost:
			lost = nil
			t.ask(boottime.Now()+t.w.opt.Config.StopTimeout, "the mastership was lost")
		case r := <-t.w.stop:
			t.stopping = true
			t.ask(r.deadline, "the node stops it")
		case <-t.last.C:
			t.endOverdue()
		}
	}
}

// until is the end of the mastership by the boot clock.
func (t *tenure) until() (until time.Duration, renewed <-chan struct{}) {
	return t.mastership.until(t.w.opt.Clock)
}

// begin has the program started.
func (t *tenure) begin() {
	if t.over || t.program == alive {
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

// endOverdue kills what there still is of the program when the shim should have done so, half of the margin ago: that may be frozen, and it
// does not show while there is nothing to renew. What becomes of the role is not decided by this. Before that time it only sets the alarm.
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
		t.w.log.Warn("the mastership is nearly over, and the shim had not ended the program: the node itself has killed it", "processes", left)
	}
}

func (t *tenure) order(o order) {
	if t.events == nil {
		return
	}
	if err := t.shim.order(o); err != nil {
		t.lose(fmt.Errorf("the shim of the program takes no orders: %w", err))
	}
}

// renew tells the shim the new end, and returns what announces the next one.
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

// look watches the shim: a frozen one answers nothing, and ends nothing.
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

// ask has the program ended by a deadline. It is not started again.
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

// report gives the outcome of the first start.
func (t *tenure) report(err error) {
	select {
	case t.started <- err:
	default: // a later one
	}
}

func (t *tenure) notStarted(e event) {
	t.program = ended
	switch {
	case e.Short && !t.over:
		// Not the program's fault: it is started with the next renewal.
		t.program = awaitsLease
		t.w.change(func(s *Status) { s.State = StateLease })
		t.w.log.Info("the program is not started yet", "reason", e.Text)
	case t.over:
	case t.restarts.count == 0:
		// A file that is not there will not come by trying again.
		t.fail(errors.New(e.Text))
	default:
		t.judge(exit{Code: 127}, e.Text)
	}
}

// ended: nothing of the program is left.
func (t *tenure) ended(e event) {
	t.program = ended
	if !t.over && e.Text == whyLease {
		t.program = awaitsLease
	}
	// Before it is logged: the status must say the same as the log.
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
	if t.over || t.program == awaitsLease {
		return
	}
	how := exit{Code: -1}
	if e.Exit != nil {
		how = *e.Exit
	}
	t.judge(how, how.String())
}

// judge decides what becomes of a program that has ended by itself.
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
		t.over = true
		t.w.change(func(s *Status) { s.State = StateFinished })
		t.w.log.Info("the program's work is done: it is not started again under this mastership", "how", text)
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

// lose ends what a dead or deaf shim can no longer end.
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

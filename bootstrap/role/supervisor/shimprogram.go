package supervisor

import (
	"errors"
	"time"

	"github.com/understudy-ha/understudy/internal/boottime"
)

// programRunner is the shim of workload.command. It carries out the decisions of its guard, in one goroutine.
type programRunner struct {
	*shim
	guard guard
	group *group
	// exited is how the first process of this run exited; nil while it runs. left is how many processes it left behind.
	exited *exit
	left   int
}

func (p *programRunner) loop() error {
	for orders := p.orders; ; {
		if err := p.alarm.set(p.guard.next(boottime.Now())); err != nil {
			return err
		}
		var actions []action
		select {
		case o, ok := <-orders:
			if ok {
				actions = p.handleOrder(o)
			} else {
				orders = nil
				actions = p.guard.hostGone(boottime.Now())
			}
		case e := <-p.group.events:
			actions = p.handleExit(e)
		case <-p.alarm.ring:
			actions = p.guard.tick(boottime.Now())
		}
		if p.execute(actions) {
			return nil
		}
	}
}

func (p *programRunner) handleOrder(o order) []action {
	now := boottime.Now()
	switch o.Op {
	case opRun:
		return p.run(now, o.Run)
	case opRenew:
		p.guard.renew(o.Until)
		p.report(event{Ev: evRenewed, Number: o.Number})
	case opLimit:
		p.guard.limit(o.Until)
		p.report(event{Ev: evRenewed, Number: o.Number})
	case opSignal:
		if signal, err := stopSignal(o.Signal); err == nil { // the host has validated the name
			p.group.signalMain(signal)
		}
	case opKill:
		return p.guard.abort(o.Why)
	case opStop:
		return p.guard.stop(now, o.Deadline, o.Why)
	case opEnd:
		return p.guard.end(now)
	}
	return nil
}

func (p *programRunner) run(now time.Duration, r *runOrder) []action {
	if r == nil || len(r.Command) == 0 {
		p.report(event{Ev: evNotStarted, Text: "there is no program to start"})
		return nil
	}
	p.guard.renew(r.Until)
	if err := p.guard.run(now); err != nil {
		p.report(event{Ev: evNotStarted, Text: err.Error(), Short: errors.Is(err, errShort)})
		return nil
	}
	p.exited, p.left = nil, 0
	pid, remark, err := p.group.start(r)
	if err != nil {
		p.report(event{Ev: evNotStarted, Text: err.Error()})
		return p.guard.notStarted()
	}
	if remark != "" {
		p.report(event{Ev: evNote, Text: remark})
	}
	p.report(event{Ev: evStarted, PID: pid})
	return nil
}

// handleExit handles the exit of the first process, or of the last one.
func (p *programRunner) handleExit(e groupEvent) []action {
	if e.exit != nil {
		p.exited, p.left = e.exit, e.left
		p.report(event{Ev: evExited, Exit: e.exit, Left: e.left})
		return p.guard.mainExited(boottime.Now())
	}
	if p.guard.warm {
		p.killActions()
	}
	actions := p.guard.empty()
	for _, a := range actions {
		if a == reportEnded {
			p.report(event{Ev: evEnded, Text: p.guard.why, Exit: p.exited, Left: p.left, Killed: e.killed})
		}
	}
	return actions
}

// execute carries out actions, and reports whether the shim is to exit.
func (p *programRunner) execute(actions []action) (done bool) {
	for _, a := range actions {
		switch a {
		case askMain:
			p.group.askMain()
		case askRest:
			p.group.askRest()
		case kill:
			p.group.kill()
		case reportStopping:
			p.report(event{Ev: evStopping, Text: p.guard.why})
		case quit:
			done = true
		}
	}
	return done
}

// groupEvent reports that the first process has exited (exit is set), or that all processes have.
type groupEvent struct {
	exit *exit
	// left is how many processes the first one has left behind.
	left int
	// killed is set if any process had to be killed.
	killed bool
}

//go:build unix

package supervisor

import (
	"errors"
	"fmt"
	"os"
	"syscall"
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

// outputTimeout is how long the exiting shim waits for the host to read the last output.
const outputTimeout = 200 * time.Millisecond

func serveProgram(s *shim) error {
	stop, err := stopSignal(s.setup.StopSignal)
	if err != nil {
		return err
	}
	// Non-blocking, so that the runtime waits for it without a thread.
	if err := syscall.SetNonblock(outputFile, true); err != nil {
		return err
	}
	outlet, done, written := newOutlet(), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(written)
		outlet.write(os.NewFile(outputFile, "output"), done)
	}()
	var keptOpen []uintptr
	for _, fd := range s.setup.KeptOpen {
		keptOpen = append(keptOpen, uintptr(fd))
	}
	p := &programRunner{
		shim: s, guard: guard{stopTimeout: s.setup.StopTimeout, margin: s.setup.Margin, warm: s.setup.Kind == warmShim},
		group: newGroup(cgroup{dir: s.setup.GroupDir}, keptOpen, stop, outlet),
	}
	if err := p.loop(); err != nil {
		return err
	}
	s.release()
	p.group.cgroup.remove()
	s.alarm.close()
	go func() {
		p.group.output.Wait()
		close(done)
	}()
	select {
	case <-written:
	case <-time.After(outputTimeout):
	}
	return nil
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

// killActions kills the action commands of a warm program, and the processes that they have started. They descend from the host, which may
// have crashed or be frozen, so only their environment identifies them.
func (p *programRunner) killActions() {
	if err := killMarked(trace{name: markName, mark: p.mark}, cgroup{}, destroyTimeout); err != nil {
		fmt.Fprintln(os.Stderr, err) // the host logs it
	}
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

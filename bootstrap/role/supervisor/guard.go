package supervisor

import (
	"errors"
	"fmt"
	"time"
)

// action is a step that the guard asks its caller to perform. Actions must be performed in order.
type action uint8

const (
	// askMain sends the stop signal to the program's first process.
	askMain action = iota + 1
	// askRest sends the stop signal to the processes that remain after the first one has exited.
	askRest
	// kill kills all remaining processes.
	kill
	// reportStopping reports to the host that the program is being stopped, and why.
	reportStopping
	// reportEnded reports to the host that all processes have exited.
	reportEnded
	// quit makes the shim exit, which closes its copy of the liveness listener.
	quit
)

type phase uint8

const (
	// idle: the program has no processes.
	idle phase = iota
	// running: the first process is running.
	running
	// stopping: the remaining processes have been asked to exit.
	stopping
	// killing: the remaining processes are being killed.
	killing
)

// guard decides when the program must stop. It is a pure state machine: each event carries its time and returns actions, and next returns
// when tick must be called. Times are on CLOCK_BOOTTIME.
//
// Invariant: from until-margin on, the phase is idle or killing.
type guard struct {
	// stopTimeout is how long the program may take to end, margin how long before until it is killed.
	stopTimeout, margin time.Duration

	// warm is set for a warm program. The host demotes it before the lease ends, so at the end of the lease the guard kills it without a
	// stop signal.
	warm bool

	phase phase
	// until is the end of the lease, by which all processes must have exited. Only limit can decrease it.
	until time.Duration
	// killAt is when a stopping program is killed.
	killAt time.Duration
	// why the program is being stopped: the first reason.
	why string
	// rounds counts the kill actions of this run.
	rounds int
	// leaving is set if the shim must exit as soon as the phase is idle.
	leaving bool
}

// The stop reasons that originate in the guard.
const (
	whyLease    = "the lease was not renewed in time"
	whyHostGone = "the host is gone"
	whyLeft     = "its first process has ended"
)

// Kills are repeated every killEvery, because a process may have been forked during the last round or be stuck in the kernel. After
// patientRounds the interval grows to killSlowly.
const (
	killEvery     = 5 * time.Millisecond
	killSlowly    = 100 * time.Millisecond
	patientRounds = 100
)

var errBusy = errors.New("the program of the run before has not ended")

// run begins a run, or returns why it cannot. The caller starts the program if there is no error.
func (g *guard) run(now time.Duration) error {
	switch {
	case g.phase != idle:
		return errBusy
	case g.leaving:
		return errors.New(whyHostGone)
	case now >= g.soft():
		return fmt.Errorf("%w: it is valid for %s, and stopping may take %s", errShort, max(g.until-now, 0), g.stopTimeout+g.margin)
	}
	g.phase, g.why, g.rounds = running, "", 0
	return nil
}

// errShort rejects a start if so little of the lease is left that the program would have to be stopped immediately.
var errShort = errors.New("what is left of the lease is too short to start the program")

// notStarted undoes run after the program failed to start.
func (g *guard) notStarted() []action {
	g.phase = idle
	return g.leave(nil)
}

// soft returns when a running program is sent the stop signal.
func (g *guard) soft() time.Duration {
	if g.warm {
		return g.hard()
	}
	return before(g.until, g.stopTimeout+g.margin)
}

// hard returns when the program is killed, at the latest.
func (g *guard) hard() time.Duration { return before(g.until, g.margin) }

// before is t less d; forever stays forever.
func before(t, d time.Duration) time.Duration {
	if t == forever {
		return forever
	}
	return t - d
}

// renew extends the lease. It does not cancel a stop in progress, but may let that stop use its full timeout.
func (g *guard) renew(until time.Duration) { g.until = max(g.until, until) }

// limit sets the deadline of a warm program: the end of the lease before a promotion, and forever after a confirmed demotion.
func (g *guard) limit(until time.Duration) { g.until = until }

// abort kills the program without a stop signal.
func (g *guard) abort(why string) []action {
	if g.phase != running && g.phase != stopping {
		return nil
	}
	g.phase, g.why = killing, why
	g.rounds++
	return []action{kill}
}

// stop asks the program to exit, and kills it at deadline.
func (g *guard) stop(now, deadline time.Duration, why string) []action {
	switch g.phase {
	case running:
		return g.ask(now, deadline, why)
	case stopping:
		g.killAt = min(g.killAt, deadline)
		return g.tick(now)
	}
	return nil
}

// hostGone handles the exit of the host. The lease cannot be renewed any more, so the program is stopped now and the shim exits.
func (g *guard) hostGone(now time.Duration) []action {
	g.leaving = true
	return g.leave(g.stop(now, now+g.stopTimeout, whyHostGone))
}

// end handles the host's order to exit: the program is stopped, and then the shim exits.
func (g *guard) end(now time.Duration) []action {
	g.leaving = true
	return g.leave(g.stop(now, now+g.stopTimeout, "the shim ends"))
}

func (g *guard) ask(now, deadline time.Duration, why string) []action {
	g.phase, g.killAt, g.why = stopping, deadline, why
	return append([]action{askMain, reportStopping}, g.tick(now)...)
}

// mainExited handles the exit of the first process: the remaining processes are asked to exit.
func (g *guard) mainExited(now time.Duration) []action {
	switch g.phase {
	case running:
		g.phase, g.killAt, g.why = stopping, now+g.stopTimeout, whyLeft
		return append([]action{askRest}, g.tick(now)...)
	case stopping:
		return append([]action{askRest}, g.tick(now)...)
	}
	return nil
}

// empty handles the exit of the last process.
func (g *guard) empty() []action {
	if g.phase == idle {
		return nil
	}
	g.phase = idle
	return g.leave([]action{reportEnded})
}

func (g *guard) leave(actions []action) []action {
	if g.leaving && g.phase == idle {
		return append(actions, quit)
	}
	return actions
}

// tick returns the actions that are due at now.
func (g *guard) tick(now time.Duration) []action {
	switch {
	case g.phase == running && now >= g.hard():
		g.phase, g.why = killing, whyLease
		g.rounds++
		return []action{reportStopping, kill}
	case g.phase == running && now >= g.soft():
		return g.ask(now, forever, whyLease)
	case g.phase == stopping && now >= min(g.killAt, g.hard()):
		g.phase = killing
		g.rounds++
		return []action{kill}
	case g.phase == killing:
		g.rounds++
		return []action{kill}
	}
	return nil
}

// next returns when tick must be called, or forever.
func (g *guard) next(now time.Duration) time.Duration {
	switch g.phase {
	case running:
		return g.soft()
	case stopping:
		return min(g.killAt, g.hard())
	case killing:
		if g.rounds > patientRounds {
			return now + killSlowly
		}
		return now + killEvery
	}
	return forever
}

package adapter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// run is one mastership: what the workflows share while the adapter is started.
type run struct {
	// Run is what Start was given, without InFlight.
	Run
	adapter *Adapter
	options Options
	// term is the gate's term, as text.
	term string
	// ctx ends when the gate shuts or the time for a stop is over. receiving ends earlier, when the stop begins.
	ctx           context.Context
	cancel        context.CancelCauseFunc
	receiving     context.Context
	stopReceiving context.CancelFunc
	// working counts the loops, background all other goroutines: restarts, late replays, work on the store. Both only grow under
	// the adapter's lifecycle lock, or from a loop, while receiving has not ended.
	working, background sync.WaitGroup
	loops               loopTable
	startup             startupTasks

	// Each message in flight is in one of these three: under way, waiting for its source or an operator, or waiting for the start of
	// its workflow.
	flights flights
	idle    idleMessages
	backlog backlog

	parked     parkedDeliveries
	splitParts splitParts
	returned   returnedIDs
	storeScan  storeScan
	trials     trials
	memory     Memory
	// stopMarks are the workflows whose stop the mirror remembers. Guarded by the adapter's lifecycle lock.
	stopMarks map[string]bool
}

func newRun(a *Adapter, with Run) *run {
	with.InFlight = nil // the run must not keep their payloads
	r := &run{
		Run: with, adapter: a, options: a.options, term: with.Gate.Term(), stopMarks: map[string]bool{},
		loops:     loopTable{byID: map[string]*loop{}},
		backlog:   backlog{leftovers: map[string][]Entry{}, undecided: map[string][]Entry{}},
		storeScan: storeScan{listed: make(chan struct{}), storedSince: map[string]bool{}, unproven: map[string]bool{}},
		trials:    trials{turn: make(chan struct{}, 1), unfinished: map[string]string{}},
	}
	r.memory.run = r
	if r.options.Failed == nil {
		close(r.storeScan.listed)
	}
	r.ctx, r.cancel = context.WithCancelCause(WithGate(with.Gate.Context(), with.Gate))
	r.receiving, r.stopReceiving = context.WithCancel(r.ctx)
	return r
}

// hasStandby reports whether another node now gets what the mirror commits.
func (r *run) hasStandby() bool { return r.Shared != nil && r.Shared() }

// prepare makes the loop of a workflow that has been built. launch starts it.
func (r *run) prepare(u *unit) *loop {
	l := &loop{
		run: r, unit: u, workflow: u.workflow, injected: make(chan job), fed: make(chan struct{}), finished: make(chan struct{}),
	}
	if u.workflow.gathers > 0 {
		l.slots = newGatherSlots(u.cfg.Pool)
	}
	l.ctx, l.cancel = context.WithCancelCause(r.ctx)
	l.receiving, l.stopReceiving = context.WithCancel(l.ctx)
	context.AfterFunc(r.receiving, l.stopReceiving)
	waiting, leave := context.WithCancel(l.ctx)
	l.waiting = waiting
	context.AfterFunc(l.receiving, func() {
		if l.mayLeaveWaiting() {
			leave()
		}
	})
	r.loops.add(l)
	return l
}

// launch starts a loop. It replays first the messages that were left when its workflow was stopped before.
func (r *run) launch(l *loop) {
	for _, e := range r.backlog.takeLeftovers(l.workflow.cfg.ID) {
		if r.flights.tryEnter(e.MessageID) == nil {
			l.replays = append(l.replays, e)
		}
	}
	// Workers have left them in any order.
	slices.SortStableFunc(l.replays, func(x, y Entry) int { return x.Received.Compare(y.Received) })
	r.working.Go(l.work)
}

// withdraw forgets a loop that has ended, or was never launched.
func (r *run) withdraw(l *loop) {
	r.loops.remove(l)
	l.cancel(nil)
}

// drain ends the run: it waits for messages under way until ctx ends, then cancels them. An error means that goroutines are left.
func (r *run) drain(ctx context.Context, grace time.Duration) error {
	r.stopReceiving()
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		r.working.Wait()
		r.background.Wait()
	}()
	select {
	case <-finished:
	case <-ctx.Done():
	}
	r.cancel(ErrStopping)
	firm := time.NewTimer(grace)
	defer firm.Stop()
	select {
	case <-finished:
	case <-firm.C:
		return stuck(grace, r.loops.unfinished())
	}
	ctx, cancel := extended(ctx, grace)
	defer cancel()
	r.parked.giveBack(ctx, "", r.halted())
	if r.AtRest != nil {
		r.AtRest()
	}
	return nil
}

// stuck is the error of components that do not give up.
func stuck(grace time.Duration, workflows []string) error {
	return fmt.Errorf("a component did not give up %s after it was cancelled, in workflow %s: end the process",
		grace, strings.Join(workflows, ", "))
}

// errLeft marks that a message is left as it is, in the mirror or with its source, for the next master or the next start of its workflow.
var errLeft = errors.New("not finished here")

func left(cause error) error { return fmt.Errorf("%w: %w", errLeft, cause) }

// halted returns why nothing may be done any more, as an errLeft, or nil.
func (r *run) halted() error {
	if err := r.Gate.Check(); err != nil {
		return left(err)
	}
	if r.ctx.Err() == nil {
		return nil
	}
	if errors.Is(context.Cause(r.ctx), ErrStopping) {
		return left(ErrStopping)
	}
	return left(ErrGateShut)
}

// startupTasks is the work that a takeover puts off until the workflows run, because it must not wait for a disk. The adapter's
// lifecycle lock guards it until then.
type startupTasks struct {
	tasks   []func()
	started bool
}

// afterStart runs do in the background once the workflows have started.
func (r *run) afterStart(do func()) {
	if r.startup.started {
		r.background.Go(do)
		return
	}
	r.startup.tasks = append(r.startup.tasks, do)
}

// runStartupTasks runs the tasks one after the other in the background, until receiving ends.
func (r *run) runStartupTasks() {
	tasks := r.startup.tasks
	r.startup = startupTasks{started: true}
	r.background.Go(func() {
		for _, do := range tasks {
			if r.receiving.Err() != nil {
				return
			}
			do()
		}
	})
}

package adapter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v5"
)

// run is one mastership: what the workflows share while the adapter is started.
type run struct {
	adapter *Adapter
	gate    Gate
	mirror  Mirror
	// unmirrored is Run.Unmirrored, vacantSince Run.VacantSince, succeeds Run.Succeeds.
	unmirrored  bool
	vacantSince time.Time
	succeeds    bool
	// shared is Run.Shared, atRest Run.AtRest.
	shared func() bool
	atRest func()
	// forms is Run.Forms.
	forms func() Forms
	// failed is nil if this node keeps no failed messages. listed is closed when it is known what it has.
	failed  FailedStore
	listed  chan struct{}
	codec   Codec
	options Options
	// term is the gate's, as text.
	term string
	// ctx ends when the gate shuts or the time to stop politely is over; receiving ends earlier, with the
	// call of stopReceiving.
	ctx           context.Context
	cancel        context.CancelCauseFunc
	receiving     context.Context
	stopReceiving context.CancelFunc

	flights    flights
	idle       idleMessages
	splitParts splitParts
	returned   returnedIDs
	// afterwards is what the takeover has left for when the workflows work; they do when started. Guarded by the
	// adapter's lifecycle lock, and catchUp's alone once they work.
	afterwards []func()
	started    bool

	// alone is full while a message is on trial. trials are those that the last master has left, and why they are held.
	alone  chan struct{}
	trials map[string]string
	// unattended: a suspect has waited for a standby, and none has come.
	unattended atomic.Bool

	memory Memory
	// marks are the workflows whose stop the mirror remembers. Guarded by the adapter's lifecycle lock.
	marks map[string]bool

	// working are the loops, restarting what brings them back after a failure. Both only grow under the adapter's
	// lifecycle lock, or from a loop, while receiving has not ended.
	working, background sync.WaitGroup

	mu sync.Mutex
	// loops are those at work, by the ids of their workflows. Guarded by mu, as all below.
	loops map[string]*loop
	// parked are deliveries of held messages, which nobody may take up now.
	parked []*message
	// leftovers are messages of workflows that were stopped, which only the mirror has; undecided are those that were in
	// flight when the term began, or turned up later, of workflows that were stopped all the while.
	leftovers, undecided map[string][]Entry
	ended                bool
	// unproven are messages that this node's store alone had when the run began, although another node has led since they failed: that one
	// may have finished them.
	unproven map[string]bool
	// storedSince are the messages that this run has put into the store while it was still being read.
	storedSince map[string]bool
}

func newRun(a *Adapter, with Run) *run {
	r := &run{
		adapter: a, gate: with.Gate, mirror: with.Mirror, unmirrored: with.Unmirrored, vacantSince: with.VacantSince, shared: with.Shared, atRest: with.AtRest, forms: with.Forms, succeeds: with.Succeeds,
		failed: a.options.Failed, codec: a.codec, options: a.options, term: with.Gate.Term(),
		loops: map[string]*loop{}, leftovers: map[string][]Entry{}, undecided: map[string][]Entry{}, marks: map[string]bool{},
		alone: make(chan struct{}, 1), trials: map[string]string{}, storedSince: map[string]bool{},
	}
	r.memory.run = r
	if r.listed = make(chan struct{}); r.failed == nil {
		close(r.listed)
	}
	r.ctx, r.cancel = context.WithCancelCause(WithGate(with.Gate.Context(), with.Gate))
	r.receiving, r.stopReceiving = context.WithCancel(r.ctx)
	return r
}

// prepare makes the loop of a workflow that has been built. launch starts it.
func (r *run) prepare(u *unit) *loop {
	l := &loop{
		run: r, unit: u, workflow: u.workflow, injected: make(chan job), fed: make(chan struct{}), finished: make(chan struct{}),
	}
	if u.workflow.gathers > 0 {
		l.slots = newGatherSlots(u.cfg.Pool)
	}
	if c, ok := u.workflow.consumer.(Recognizer); ok {
		c.Recognize(r.idle.isUndelivered)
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
	r.mu.Lock()
	defer r.mu.Unlock()
	r.loops[u.cfg.ID] = l
	return l
}

// catchUp does what the takeover has put off, until receiving ends.
func (r *run) catchUp() {
	for _, do := range r.afterwards {
		if r.receiving.Err() != nil {
			return
		}
		do()
	}
	r.afterwards = nil
}

// launch starts a loop. It replays first the messages that were left when its workflow was stopped before.
func (r *run) launch(l *loop) {
	r.mu.Lock()
	left := r.leftovers[l.workflow.cfg.ID]
	delete(r.leftovers, l.workflow.cfg.ID)
	r.mu.Unlock()
	for _, e := range left {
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
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.loops[l.workflow.cfg.ID] == l {
		delete(r.loops, l.workflow.cfg.ID)
	}
	l.cancel(nil)
}

// loop returns the loop of the workflow with this id, or nil if that is not running.
func (r *run) loop(id string) *loop {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.loops[id]
}

// checkEnd closes the adapter's done if all workflows have come to the end of their input. After the call of
// stopReceiving, and after the gate was shut, messages may have been left.
func (r *run) checkEnd() {
	units := r.adapter.units()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended || r.receiving.Err() != nil {
		return
	}
	for _, u := range units {
		l := r.loops[u.cfg.ID]
		if l == nil || !l.hasEnded() {
			return
		}
	}
	r.ended = true
	close(r.adapter.done)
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
		return stuck(grace, r.unfinished())
	}
	ctx, cancel := extended(ctx, grace)
	defer cancel()
	r.settleParked(ctx, "", r.halted())
	if r.atRest != nil {
		r.atRest()
	}
	return nil
}

// stuck is the error of components that do not give up.
func stuck(grace time.Duration, workflows []string) error {
	return fmt.Errorf("a component did not give up %s after it was cancelled, in workflow %s: end the process",
		grace, strings.Join(workflows, ", "))
}

// unfinished returns the ids of the workflows whose loops have not ended.
func (r *run) unfinished() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var ids []string
	for id, l := range r.loops {
		select {
		case <-l.finished:
		default:
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// settleParked gives the deliveries of held messages back, of one workflow or, with "", of all.
func (r *run) settleParked(ctx context.Context, workflow string, why error) {
	r.mu.Lock()
	var mine []*message
	r.parked = slices.DeleteFunc(r.parked, func(m *message) bool {
		if workflow != "" && m.workflow != workflow {
			return false
		}
		mine = append(mine, m)
		return true
	})
	r.mu.Unlock()
	for _, m := range mine {
		_ = m.settleDelivery(ctx, why)
	}
}

// leave keeps a message that only the mirror has for the next start of its workflow in this run.
func (r *run) leave(e Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leftovers[e.Workflow] = append(r.leftovers[e.Workflow], e)
}

// leftBefore reports whether the stopping workflow has left a message with this id for its next start. A second delivery of that
// message must neither begin anew nor take it out of the mirror.
func (l *loop) leftBefore(id string) bool {
	if l.receiving.Err() == nil {
		return false // the leftovers of the last stop are being replayed
	}
	l.run.mu.Lock()
	defer l.run.mu.Unlock()
	return slices.ContainsFunc(l.run.leftovers[l.workflow.cfg.ID], func(e Entry) bool { return e.MessageID == id })
}

func (r *run) park(m *message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m.parked = true
	r.parked = append(r.parked, m)
}

// unpark returns how the deliveries of a held message are settled, nil if there is none.
func (r *run) unpark(id string) func(context.Context, error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []*message
	r.parked = slices.DeleteFunc(r.parked, func(m *message) bool {
		if m.id == id {
			all = append(all, m)
		}
		return m.id == id
	})
	if len(all) == 0 {
		return nil
	}
	return func(ctx context.Context, failure error) error {
		errs := make([]error, len(all))
		for i, m := range all {
			errs[i] = m.settleDelivery(ctx, failure)
		}
		return errors.Join(errs...)
	}
}

// errLeft marks that a message stays in the mirror as it is, for the next master or the next start of its workflow.
var errLeft = errors.New("left in the mirror")

func left(cause error) error { return fmt.Errorf("%w: %w", errLeft, cause) }

// halted returns why nothing may be done any more, as an errLeft, or nil.
func (r *run) halted() error {
	if err := r.gate.Check(); err != nil {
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

// release takes an entry out of the mirror, which may not have it at all.
func (r *run) release(ctx context.Context, id string) error {
	if err := r.mirror.Release(ctx, id); !errors.Is(err, ErrRefused) {
		return err
	}
	return nil
}

// done records in the mirror that a message is finished. A refusal means that an earlier call has recorded it, and only its answer was
// lost.
func (r *run) done(ctx context.Context, id string) error {
	if err := r.mirror.Done(ctx, id); !errors.Is(err, ErrRefused) {
		return err
	}
	return nil
}

// resume ends the hold of a message in the mirror, so that any master continues with it. It returns ErrRefused if the mirror is no
// Resumer.
func (r *run) resume(ctx context.Context, id string) error {
	if resumer, able := r.mirror.(Resumer); able {
		return resumer.Resume(ctx, id)
	}
	return ErrRefused
}

// write changes the mirror on behalf of the run: the stop of a single workflow does not end it.
func (r *run) write(ctx context.Context, log *slog.Logger, id, change string, op func(context.Context) error) error {
	return write(ctx, r.halted, log, id, change, op)
}

// write changes the mirror, and repeats op until it succeeds. It returns an errLeft if the mirror refuses, or if halted ends the
// attempts: the mirror of a term is written only while the gate of that term is open.
func write(
	ctx context.Context, halted func() error, log *slog.Logger, id, change string, op func(context.Context) error,
) error {
	for wait := newBackOff(); ; {
		if err := halted(); err != nil {
			return err
		}
		err := op(ctx)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, ErrNotLeading):
			return left(err)
		case errors.Is(err, ErrRefused):
			log.Error("the mirror refused a change", "message-id", id, "change", change, "error", err)
			return left(err)
		}
		if err := halted(); err != nil {
			return err
		}
		log.Warn("the mirror could not be written, trying again", "message-id", id, "change", change, "error", err)
		if !sleep(ctx, wait.NextBackOff()) {
			if err := halted(); err != nil {
				return err
			}
			return left(context.Cause(ctx))
		}
	}
}

// backOff gives the pauses between the attempts of one step.
func (r *Retry) backOff() *backoff.ExponentialBackOff {
	return growing(r.Delay, r.Factor, r.MaxDelay)
}

// newBackOff gives the pauses after failures: from 100 ms doubling up to 30 s.
func newBackOff() *backoff.ExponentialBackOff {
	return growing(100*time.Millisecond, 2, 30*time.Second)
}

// growing returns pauses from first to longest, each factor times as long as the one before. Each is up to 50 % longer or shorter by
// chance, so that nodes and workers do not keep in step.
func growing(first time.Duration, factor float64, longest time.Duration) *backoff.ExponentialBackOff {
	return &backoff.ExponentialBackOff{InitialInterval: first, Multiplier: factor, RandomizationFactor: 0.5, MaxInterval: longest}
}

// sleep returns false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

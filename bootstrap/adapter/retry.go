package adapter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// ErrNotRunning is returned by operations that need running workflows.
var ErrNotRunning = errors.New("the workflows do not run on this node: only the master's can be told what to do")

// RetryState is what has become of a message that was tried again.
type RetryState string

// The states.
const (
	// RetryDone: it came to its end.
	RetryDone RetryState = "done"
	// RetryDoneBefore: it had come to its end before, on another node; nothing was produced.
	RetryDoneBefore RetryState = "done before"
	// RetryOnError: it failed, and is with an on-error.
	RetryOnError RetryState = "with on-error"
	// RetryFailedAgain: it failed, and is where it was.
	RetryFailedAgain RetryState = "failed again"
	// RetryReturned: it failed, and its source has it.
	RetryReturned RetryState = "given back to its source"
	// RetryLeft: this node stopped leading meanwhile; it is where it was, or in the mirror for the next master.
	RetryLeft RetryState = "left"
	// RetryDropped: an operator has dropped it meanwhile.
	RetryDropped RetryState = "dropped"
	// RetryUnderWay: it is still under way.
	RetryUnderWay RetryState = "under way"
)

// Outcome is the end of a retry.
type Outcome struct {
	State RetryState
	// Error is why it failed, "" if it has not.
	Error string
}

// retry is the order to try a message again.
type retry struct {
	idle idleMessage
	// stored says that the store has the message; attempts is how often it has come there.
	stored   bool
	attempts int
	result   chan Outcome
	// released says that the message was held, not failed; who names the operator that released it.
	released bool
	who      string
}

// FailedMessage is a message that waits for an operator.
type FailedMessage struct {
	Failed
	// Held: it has not failed, but cannot go on; the mirror keeps it, not the store. Error says why.
	Held bool
	// Mirrored: the mirror has it, so it is not lost with this node.
	Mirrored bool
}

// FailedMessages returns the messages that wait for an operator, in the order of failing: those in this node's store, and, on a running
// node, those that the mirror holds. An error beside the list is about messages that cannot be read, or that another node may have
// finished.
func (a *Adapter) FailedMessages(ctx context.Context) ([]FailedMessage, error) {
	var list []Failed
	var err error
	if a.options.Failed != nil {
		list, err = a.options.Failed.List(ctx)
	}
	out := make([]FailedMessage, 0, len(list))
	waiting := map[string]idleMessage{}
	if r := a.current.Load(); r != nil {
		waiting = r.idle.waiting()
		err = errors.Join(err, r.storeScan.unprovenWarning(waiting))
	}
	for _, f := range list {
		idle, found := waiting[f.MessageID]
		out = append(out, FailedMessage{Failed: f, Mirrored: found && !idle.storeOnly})
		delete(waiting, f.MessageID)
	}
	for _, idle := range waiting {
		m := idle.failedMessage()
		m.Payload = nil
		out = append(out, m)
	}
	slices.SortStableFunc(out, func(x, y FailedMessage) int {
		return cmp.Or(x.Failed.Failed.Compare(y.Failed.Failed), cmp.Compare(x.MessageID, y.MessageID))
	})
	return out, err
}

// failedMessage returns the message as an operator sees it.
func (r idleMessage) failedMessage() FailedMessage {
	m := FailedMessage{Held: r.status != idleStored, Mirrored: true}
	m.Failed = Failed{
		MessageID: r.MessageID, Workflow: r.WorkflowID, Step: r.Step, Error: r.Reason, Received: r.Received, Failed: r.Changed,
		PossibleDuplicate: r.PossibleDuplicate, Payload: r.Payload, Bytes: int64(len(r.Payload)), Receipt: r.Receipt,
	}
	if r.Changed.IsZero() {
		m.Failed.Failed = r.Received
	}
	if f, ok := parseReason(r.Reason); ok {
		m.ErrorStep, m.Error, m.Attempts = f.step, f.text, f.attempts
	}
	return m
}

// FailedMessage returns one waiting message with its payload.
func (a *Adapter) FailedMessage(ctx context.Context, id string) (FailedMessage, error) {
	var idle idleMessage
	var found bool
	if r := a.current.Load(); r != nil {
		idle, found = r.idle.find(id)
	}
	if a.options.Failed != nil {
		f, err := a.options.Failed.Get(ctx, id)
		if !errors.Is(err, ErrNoSuchFailed) {
			return FailedMessage{Failed: f, Mirrored: found && !idle.storeOnly}, err
		}
	}
	if found {
		return idle.failedMessage(), nil
	}
	return FailedMessage{}, fmt.Errorf("%w: %q", ErrNoSuchFailed, id)
}

// RetryFailed sends a message through its workflow again, with its id and its metadata, and waits for its end until ctx ends. The
// message continues after that. The workflow has to run.
func (a *Adapter) RetryFailed(ctx context.Context, id string) (Outcome, error) {
	r := a.current.Load()
	if r == nil {
		return Outcome{}, ErrNotRunning
	}
	idle, err := r.reserve(ctx, id)
	if err != nil {
		return Outcome{}, a.notFailed(id, err)
	}
	j, err := r.inject(ctx, idle)
	if err != nil {
		r.putBack(idle)
		r.flights.leave(id)
		return Outcome{}, err
	}
	select {
	case o := <-j.retry.result:
		return o, nil
	case <-ctx.Done():
		return Outcome{State: RetryUnderWay}, nil
	}
}

// notFailed explains why a message can be neither tried again nor dropped: mostly another operator has just sent it.
func (a *Adapter) notFailed(id string, err error) error {
	if f, known := a.Flights()[id]; known && errors.Is(err, ErrNoSuchFailed) {
		return fmt.Errorf("message %s is in flight: %s; bootstrap inflight show %s has more", id, f.Activity, id)
	}
	return err
}

// reserve enters the flight of a message that waits for an operator, and removes it from the idle messages.
func (r *run) reserve(ctx context.Context, id string) (idleMessage, error) {
	select {
	case <-r.storeScan.listed:
	case <-r.receiving.Done():
	case <-ctx.Done():
		return idleMessage{}, fmt.Errorf("the failed-message store is still being read: %w", ctx.Err())
	}
	if err := r.checkWaiting(id); err != nil {
		return idleMessage{}, err
	}
	// The flight comes first: its current owner may be about to claim the message, or to put it back.
	if !r.flights.enter(ctx, id) {
		return idleMessage{}, fmt.Errorf("message %s is under way", id)
	}
	idle, found := r.idle.takeWaiting(id)
	if !found {
		r.flights.leave(id)
		if err := r.checkWaiting(id); err != nil {
			return idleMessage{}, err
		}
		return idleMessage{}, fmt.Errorf("%w: %q", ErrNoSuchFailed, id)
	}
	r.gauge(idle).Add(-1)
	return idle, nil
}

// checkWaiting returns nil if a message waits for an operator.
func (r *run) checkWaiting(id string) error {
	switch r.idle.statusOf(id) {
	case idleAwaited:
		return fmt.Errorf("message %s waits for its source to deliver it again", id)
	case notIdle:
		return fmt.Errorf("%w: %q", ErrNoSuchFailed, id)
	}
	return nil
}

func (r *run) putBack(idle idleMessage) {
	r.idle.put(idle)
	r.gauge(idle).Add(1)
}

// inject gives a message to a worker of its workflow, and the flight with it.
func (r *run) inject(ctx context.Context, idle idleMessage) (job, error) {
	l := r.loops.get(idle.WorkflowID)
	j, err := r.retryJob(ctx, l, idle)
	if err != nil {
		return job{}, err
	}
	return r.send(ctx, l, j)
}

// send waits until a worker takes the job.
func (r *run) send(ctx context.Context, l *loop, j job) (job, error) {
	select {
	case l.injected <- j:
		return j, nil
	case <-ctx.Done():
		return job{}, fmt.Errorf("workflow %s is busy, and has not taken the message up in time", l.workflow.cfg.ID)
	case <-l.receiving.Done():
		return job{}, fmt.Errorf("workflow %s is stopping", l.workflow.cfg.ID)
	}
}

// retryJob makes the job for a retry or a release. l is nil if the workflow does not run.
func (r *run) retryJob(ctx context.Context, l *loop, idle idleMessage) (job, error) {
	if l == nil {
		if r.adapter.unit(idle.WorkflowID) != nil {
			return job{}, fmt.Errorf("workflow %s does not run: start it, then try again", idle.WorkflowID)
		}
		return job{}, fmt.Errorf("this adapter has no workflow %q: add it and try again, or drop the message", idle.WorkflowID)
	}
	j := job{entry: idle.Entry, retry: &retry{idle: idle, result: make(chan Outcome, 1)}}
	if idle.status == idleStored && l.run.options.Failed != nil {
		f, err := l.run.options.Failed.Get(ctx, idle.MessageID)
		switch {
		case err == nil:
			j.entry = f.entry()
			j.entry.Payload, j.entry.Receipt = f.Payload, cmp.Or(idle.Receipt, f.Receipt)
			j.entry.PossibleDuplicate = f.PossibleDuplicate || idle.PossibleDuplicate
			j.retry.stored, j.retry.attempts = true, f.Attempts
		case idle.Payload == nil:
			return job{}, err
		}
	}
	if !j.retry.stored {
		// The mirror has the entry as held, so the next produce has to be recorded again.
		j.entry.PossibleDuplicate = j.entry.PossibleDuplicate || j.entry.State == cluster.EntryProducing
		j.entry.State = cluster.EntryHeld
	}
	if _, known := l.workflow.stepIndex[j.entry.Step]; j.entry.Step != "" && !known {
		return job{}, fmt.Errorf("workflow %s has no service %q, after which the message would go on: give the service its id back, "+
			"or drop the message", l.workflow.cfg.ID, j.entry.Step)
	}
	return j, nil
}

// tryAgain carries a message that an operator has sent.
func (l *loop) tryAgain(m *message, j job) {
	m.retry = j.retry
	m.settle = l.run.parked.take(m.id)
	// A sender that was told that its message is safe, and repeated it all the same, may be gone by now.
	m.noRedelivery = m.settle == nil || l.workflow.source.forgets()
	m.outcome = Outcome{State: RetryDone}
	if j.retry.released {
		if !l.releaseHold(m, j) {
			return
		}
	} else {
		l.workflow.log.Info("a message is tried again, as somebody has asked for", "message-id", m.id, "step", j.entry.Step)
	}
	if j.retry.stored {
		// The mirror may have lost it.
		done, err := l.intoMirror(l.ctx, j.entry)
		switch {
		case err != nil:
			l.returnRetry(m, err)
			if errors.Is(err, ErrRefused) { // the mirror never had it, and will not take it as it is
				m.outcome = Outcome{State: RetryFailedAgain, Error: strings.TrimPrefix(err.Error(), errLeft.Error()+": ")}
			}
			return
		case done:
			m.outcome = Outcome{State: RetryDoneBefore}
			l.removeFromStore(m)
			l.acknowledge(m)
			return
		}
	}
	l.resume(m, j.entry)
}

// releaseHold ends the hold of a message in the mirror, so that any master continues with it. A mirror that is no Resumer gets the last
// finished step again, or, if there is none, learns of the release with the next change.
func (l *loop) releaseHold(m *message, j job) bool {
	l.workflow.log.Warn("a message on hold goes on, as somebody has asked for", "message-id", m.id, "step", j.entry.Step,
		"reason", j.entry.Reason, "by", j.retry.who)
	err := l.write(l.ctx, m.id, "resumed", func(ctx context.Context) error {
		if err := l.run.resume(ctx, m.id); !errors.Is(err, ErrRefused) {
			return err
		}
		if j.entry.Step == "" {
			return nil
		}
		return l.run.Mirror.Step(ctx, m.id, j.entry.Step, nil, true)
	})
	if err != nil {
		l.returnRetry(m, err)
		return false
	}
	return true
}

// removeFromStore removes a finished message from the store. If that fails, the message is removed in this node's next term: the mirror
// knows that it is done.
func (l *loop) removeFromStore(m *message) {
	if m.retry == nil || !m.retry.stored {
		return
	}
	if err := l.run.options.Failed.Remove(context.WithoutCancel(l.ctx), m.id); err != nil {
		l.workflow.counters.failure(err)
		l.workflow.log.Error("a message that is done could not be removed from the failed-message store; do not try it again",
			"message-id", m.id, "error", err)
	}
}

// DropFailed forgets a message for good. If its source delivers it again, it is taken for done.
func (a *Adapter) DropFailed(ctx context.Context, id string) error {
	r := a.current.Load()
	if r == nil {
		return ErrNotRunning
	}
	idle, err := r.reserve(ctx, id)
	if err != nil {
		return a.notFailed(id, err)
	}
	defer r.flights.leave(id)
	// Not bounded by ctx: a change that is under way to the mirror cannot be taken back.
	//nolint:contextcheck // see above
	err = r.write(r.ctx, a.log, id, "done", func(ctx context.Context) error { return r.done(ctx, id) })
	if err != nil {
		r.putBack(idle)
		return fmt.Errorf("message %s was not dropped: %w", id, err)
	}
	r.partsLeft(idle, partDropped)
	a.log.Warn("a message was dropped, as somebody has asked for", "message-id", id, "workflow", idle.WorkflowID, "reason", idle.Reason)
	if settle := r.parked.take(id); settle != nil {
		err = settle(ctx, nil)
	}
	if idle.status == idleStored && r.options.Failed != nil {
		err = errors.Join(err, r.options.Failed.Remove(ctx, id))
	}
	return err
}

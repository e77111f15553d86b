package adapter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// This file has what a running adapter reports about the messages in flight, and the release of held messages.

// ErrNoSuchInFlight says that there is no message in flight with this id.
var ErrNoSuchInFlight = errors.New("no message in flight has this id")

// ErrBusy says that a worker has the message, so it is not dropped without force.
var ErrBusy = errors.New("is being worked on")

// Activity is what a running adapter does with a message in flight.
type Activity string

// The activities.
const (
	// ActivityWorking: a worker has it.
	ActivityWorking Activity = "working"
	// ActivityQueued: it goes on when a worker is free.
	ActivityQueued Activity = "queued"
	// ActivityAwaited: it goes on when its source delivers it again.
	ActivityAwaited Activity = "awaited"
	// ActivityStopped: it goes on when its workflow is started.
	ActivityStopped Activity = "stopped"
	// ActivityHeld: an operator has to release or drop it.
	ActivityHeld Activity = "held"
	// ActivityFailed: it has failed, and the failed-message store has it, or the mirror for it.
	ActivityFailed Activity = "failed"
)

// Flight is a message in flight as a running adapter has it. What the adapter does not know is zero; the mirror has it.
type Flight struct {
	MessageID, Workflow string
	Activity            Activity
	// At is the service or producer that works on it now, "" for none; Producing: a produce is under way, or was.
	At        string
	Producing bool
	// Step is the last service that has finished, Reason why the message is held, has failed, or waits at its step.
	Step, Reason string
	Received     time.Time
	// Bytes is the size of what waits, PossibleDuplicate: a receiver may have it.
	Bytes             int64
	PossibleDuplicate bool
	// Unmirrored: the failed-message store alone has it.
	Unmirrored bool
}

// Flights returns the messages in flight by their ids, nil if the adapter does not work. They are not of one moment: a
// message may go on while the next one is looked at.
func (a *Adapter) Flights() map[string]Flight {
	r := cmp.Or(a.current.Load(), a.draining.Load())
	if r == nil {
		return nil
	}
	found := map[string]Flight{}
	for _, e := range r.backlog.all() {
		found[e.MessageID] = e.flight(ActivityStopped)
	}
	loops := r.loops.all()
	for _, idle := range r.idle.all() {
		found[idle.MessageID] = idle.flight()
	}
	r.flights.list(func(id string, m *message) {
		if m != nil {
			f := m.flight()
			if l := loops[f.Workflow]; l != nil {
				f.Reason = m.waitReason(l.workflow.producer)
			}
			found[id] = f
		} else if _, known := found[id]; !known {
			found[id] = Flight{MessageID: id, Activity: ActivityQueued}
		}
	})
	return found
}

// FailedReason takes the reason of a held entry apart if that is a failed message: the step that failed, and why.
func FailedReason(reason string) (step, text string, failed bool) {
	f, failed := parseReason(reason)
	return f.step, f.text, failed
}

func (e *Entry) flight(activity Activity) Flight {
	return Flight{
		MessageID: e.MessageID, Workflow: e.WorkflowID, Activity: activity, Producing: e.State == cluster.EntryProducing, Step: e.Step,
		Reason: e.Reason, Received: e.Received, Bytes: int64(len(e.Payload)), PossibleDuplicate: e.PossibleDuplicate,
	}
}

func (r *idleMessage) flight() Flight {
	activity := ActivityHeld
	switch r.status {
	case idleAwaited:
		activity = ActivityAwaited
	case idleStored:
		activity = ActivityFailed
	}
	f := r.Entry.flight(activity)
	f.Unmirrored = r.storeOnly
	return f
}

// flight may be called from any goroutine.
func (m *message) flight() Flight {
	f := Flight{
		MessageID: m.id, Workflow: m.workflow, Activity: ActivityWorking, At: m.currentStep(), Producing: m.produces.Load(),
		Step: textAt(m.lastStep.Load()),
	}
	if since := m.since.Load(); since != 0 {
		f.Received = time.Unix(0, since)
	}
	return f
}

// Release lets a held message continue at its step, as soon as a worker is free, and waits up to wait for its end. The message is held
// again if it fails and no on-error takes it, or if its workflow stops before a worker has it. The mirror records the release when a
// worker has the message, so that it also continues after a takeover; an older mirror learns of it with the message's next change.
func (a *Adapter) Release(ctx context.Context, id string, wait time.Duration, who string) (Outcome, error) {
	r := a.current.Load()
	if r == nil {
		return Outcome{}, ErrNotRunning
	}
	idle, err := r.reserve(ctx, id)
	switch {
	case errors.Is(err, ErrNoSuchFailed):
		return Outcome{}, a.notHeld(id)
	case err != nil:
		return Outcome{}, err
	}
	if idle.status == idleStored {
		r.putBack(idle)
		r.flights.leave(id)
		return Outcome{}, fmt.Errorf("message %s has failed, and is not on hold: bootstrap failed retry %s sends it again from the start", id, id)
	}
	l := r.loops.get(idle.WorkflowID)
	j, err := r.retryJob(ctx, l, idle)
	if err != nil {
		r.putBack(idle)
		r.flights.leave(id)
		return Outcome{}, err
	}
	j.retry.released, j.retry.who = true, who
	refused := l.offer(j) //nolint:contextcheck // it waits for a worker also when the caller has gone
	timeout := time.NewTimer(wait)
	defer timeout.Stop()
	select {
	case o := <-j.retry.result:
		return o, nil
	case err := <-refused:
		return Outcome{}, err
	case <-timeout.C:
	case <-ctx.Done():
	}
	return Outcome{State: RetryUnderWay}, nil
}

// offer gives a released message to the next free worker, after the messages that were released before it. If the workflow stops first,
// or an operator drops the message, it is held again, and the channel has the reason.
func (l *loop) offer(j job) <-chan error {
	refused, offered := make(chan error, 1), make(chan struct{})
	l.releasing.Lock()
	before := l.lastReleased
	l.lastReleased = offered
	l.releasing.Unlock()
	id := j.entry.MessageID
	ctx, cancel := context.WithCancel(context.WithoutCancel(l.ctx))
	l.run.flights.await(id, cancel)
	go func() {
		defer close(offered)
		defer cancel()
		if before != nil {
			defer func() { <-before }() // later releases wait for the earlier ones, too
			select {
			case <-before:
			case <-ctx.Done():
			}
		}
		err := errDropped
		if ctx.Err() == nil {
			_, err = l.run.send(ctx, l, j)
		}
		if err != nil {
			l.workflow.log.Info("a message that was released is on hold again", "message-id", id, "reason", err)
			l.run.putBack(j.retry.idle)
			l.run.flights.leave(id)
			refused <- err
		}
	}()
	return refused
}

// notHeld returns why a message cannot be released.
func (a *Adapter) notHeld(id string) error {
	f, known := a.Flights()[id]
	if !known {
		return fmt.Errorf("%w: %q", ErrNoSuchInFlight, id)
	}
	switch f.Activity {
	case ActivityStopped:
		return fmt.Errorf("message %s is not on hold: it goes on when workflow %s is started", id, f.Workflow)
	case ActivityQueued:
		return fmt.Errorf("message %s is not on hold: it goes on when a worker is free", id)
	}
	return fmt.Errorf("message %s is not on hold: %s", id, f.Activity)
}

package adapter

import (
	"cmp"
	"errors"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/internal/cluster"
)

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
	// ActivityQueued: it continues when a worker is free.
	ActivityQueued Activity = "queued"
	// ActivityInLine: it continues after an earlier message with the same value of order-by.
	ActivityInLine Activity = "waiting for its turn"
	// ActivityAwaited: it continues when its source delivers it again.
	ActivityAwaited Activity = "awaited"
	// ActivityStopped: it continues when its workflow is started.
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
	// Due is when its last planned wait ends or has ended; zero if it has had none.
	Due time.Time
	// Bytes is the size of what waits, PossibleDuplicate: a receiver may have it.
	Bytes             int64
	PossibleDuplicate bool
	// Unmirrored: the failed-message store alone has it.
	Unmirrored bool
	// Behind is the message that one with ActivityInLine waits for.
	Behind string
	// Failures is how often a message that is being retried has failed before.
	Failures int
}

// WaitsForOperator reports whether the message is held or has failed.
func (f Flight) WaitsForOperator() bool {
	return f.Activity == ActivityHeld || f.Activity == ActivityFailed
}

// Flights returns the messages in flight by their ids, nil if the adapter does not work.
func (a *Adapter) Flights() map[string]Flight {
	r := cmp.Or(a.current.Load(), a.draining.Load())
	if r == nil {
		return nil
	}
	found := map[string]Flight{}
	r.Table.Complete()
	r.Table.Each(func(id string, w *inflight.Waiting, owner inflight.Owner) { found[id] = flightOf(id, w, owner) })
	for id, f := range found {
		f.Failures = r.Table.Failures(id)
		found[id] = r.withTurn(f)
	}
	return found
}

// Flight returns one message in flight.
func (a *Adapter) Flight(id string) (f Flight, found bool) {
	if r := cmp.Or(a.current.Load(), a.draining.Load()); r != nil {
		r.Table.One(id, func(id string, w *inflight.Waiting, owner inflight.Owner) { f, found = flightOf(id, w, owner), true })
		f.Failures = r.Table.Failures(id)
		f = r.withTurn(f)
	}
	return f, found
}

// Unfinished returns those of the ids that are in flight and have not failed. a may be nil.
func (a *Adapter) Unfinished(ids []string) (unfinished []string) {
	if a == nil {
		return nil
	}
	for _, id := range ids {
		if f, found := a.Flight(id); found && f.Activity != ActivityFailed {
			unfinished = append(unfinished, id)
		}
	}
	return unfinished
}

func flightOf(id string, w *inflight.Waiting, owner inflight.Owner) Flight {
	switch {
	case owner != nil:
		p := owner.Progress()
		return Flight{
			MessageID: id, Workflow: p.Workflow, Activity: ActivityWorking, At: p.At, Producing: p.Producing, Step: p.Step, Reason: p.Reason,
			Received: p.Received, Due: p.Due,
		}
	case w != nil:
		return Flight{
			MessageID: id, Workflow: w.WorkflowID, Activity: activities[w.Status], Producing: w.State == cluster.EntryProducing, Step: w.Step,
			Reason: w.Reason, Received: w.Received, Bytes: int64(len(w.Payload)), Unmirrored: w.StoreOnly,
			PossibleDuplicate: w.Writes().MayHaveArrived(),
		}
	}
	return Flight{MessageID: id, Activity: ActivityQueued}
}

var activities = [flow.Statuses]Activity{
	flow.Awaited: ActivityAwaited, flow.OnHold: ActivityHeld, flow.InStore: ActivityFailed, flow.Leftover: ActivityStopped, flow.Undecided: ActivityStopped,
}

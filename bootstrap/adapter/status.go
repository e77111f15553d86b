package adapter

import (
	"cmp"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Status is the state of an adapter, for operators and metrics.
type Status struct {
	ID    string
	State State
	// Strays are the messages that wait for an operator and belong to no workflow of this adapter file.
	Strays    uint64
	Workflows []WorkflowStatus
}

// WorkflowStatus is the state of one workflow. The counts begin with New.
type WorkflowStatus struct {
	ID, Channel string
	State       State
	stats.Counts
	Outcomes stats.Outcomes
	// Held is how many of its messages wait for an operator to release them, Stored how many the failed-message store has.
	Held, Stored uint64
	// Waiting is how many of its messages wait for their turn, and BlockedKeys how many values of order-by wait for an operator.
	Waiting, BlockedKeys uint64
	// Ended is since when it is in StateEnded; zero in any other.
	Ended time.Time
	// Position is nil unless the consumer has one.
	Position *component.Position
	// Changes is nil unless the workflow has that setting, and the adapter runs.
	Changes *Changes
}

// Status may be called at any time.
func (a *Adapter) Status() Status {
	units := a.units()
	s := Status{ID: a.id, State: a.root.State(), Workflows: make([]WorkflowStatus, 0, len(units))}
	for _, u := range units {
		s.Workflows = append(s.Workflows, a.statusOf(u))
	}
	for _, workflow := range a.table.Workflows() {
		if a.unit(workflow) == nil {
			s.Strays += uint64(a.table.Count(workflow, flow.OnHold) + a.table.Count(workflow, flow.InStore))
		}
	}
	return s
}

// Tally returns the counts of a workflow's messages. They continue if a reload removes the workflow and a later one adds it again.
func (a *Adapter) Tally(workflow string) stats.Tally { return a.table.Tally(workflow) }

// InheritReturned counts a message that an earlier term has returned to its source or sender, until it comes again.
func (a *Adapter) InheritReturned(workflow, id string) { a.table.InheritReturned(workflow, id) }

// DisinheritReturned undoes InheritReturned for a message that had already come again.
func (a *Adapter) DisinheritReturned(id string) { a.table.DisinheritReturned(id) }

func (a *Adapter) statusOf(u *unit) WorkflowStatus {
	w, id := u.shown.Load(), u.cfg.ID
	s := WorkflowStatus{
		ID: id, Channel: w.Channel, State: cmp.Or(State(u.state.Load()), w.node.State()), Counts: u.stats.Counts(),
		Held: uint64(a.table.Count(id, flow.OnHold)), Stored: uint64(a.table.Count(id, flow.InStore)),
		Outcomes: a.Tally(id).Outcomes(),
	}
	if position := a.positionOf(w); position != nil {
		s.Position = new(u.withLag(*position))
	}
	if w.Config.Consumer.Changes != nil {
		s.Changes, _ = a.Changes(id)
	}
	load, blocks := a.lines(id)
	s.Waiting, s.BlockedKeys = uint64(load.Waiting), uint64(len(blocks))
	if l := u.loop.Load(); l != nil && s.State == StateStarted && !l.Ended().IsZero() {
		s.State, s.Ended = StateEnded, l.Ended()
	}
	return s
}

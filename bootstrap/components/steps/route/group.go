package route

import (
	"context"
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Grouping implements ports.GroupProducer.
func (s *Switch) Grouping() ports.Grouping {
	if s.untilSuccess || s.sortsDuplicates {
		return ports.NoGroups
	}
	return s.CommonGrouping()
}

// ProduceGroup implements ports.GroupProducer. Two branches may write to one database, so only consecutive messages of a branch go to it
// together.
//
//nolint:contextcheck // each message has its own
func (s *Switch) ProduceGroup(ctx context.Context, group ports.Group) []error {
	attempts, err := s.chooseAll(group)
	if err != nil { // Produce reports it
		return component.NotAttempted(len(group.Writes))
	}
	return bridge.InSections(ctx, len(attempts), func(from int) []error {
		branch, to := attempts[from].onlyBranch(), from+1
		if branch < 0 {
			_ = attempts[from].sendToChosen(group.Writes[from].Context) // end has the failure too
			return []error{attempts[from].end()}
		}
		for to < len(attempts) && attempts[to].onlyBranch() == branch {
			to++
		}
		return s.forward(ctx, branch, attempts[from:to], ports.Group{Writes: slices.Clone(group.Writes[from:to]), SetNotes: group.SetNotes})
	})
}

// chooseAll commits the choices for the messages of a group.
func (s *Switch) chooseAll(group ports.Group) (attempts []*attempt, _ error) {
	var notes []ports.Note
	for _, write := range group.Writes {
		a, err := s.begin(write.Context, write.Batch)
		if err != nil {
			return nil, err
		}
		s.choose(a)
		if c := a.choices; c.dirty && c.notes != nil {
			notes, c.dirty = append(notes, ports.Note{Of: c.notes, Key: c.key, Text: c.text()}), false
		}
		attempts = append(attempts, a)
	}
	if len(notes) == 0 {
		return attempts, nil
	}
	return attempts, group.SetNotes(notes)
}

// onlyBranch returns the branch that all parts go to, or -1 if they need several or none.
func (a *attempt) onlyBranch() int {
	differs := func(p *progress) bool {
		return len(p.chosen) != 1 || len(p.accepted) > 0 || p.chosen[0] != a.progress[0].chosen[0]
	}
	if len(a.progress) == 0 || slices.ContainsFunc(a.progress, differs) {
		return -1
	}
	return a.progress[0].chosen[0]
}

// forward gives whole messages to a branch as one group. It changes its Writes.
func (r *router) forward(ctx context.Context, branch int, attempts []*attempt, group ports.Group) []error {
	for i, a := range attempts {
		parts := make([]int, len(a.progress))
		for part := range parts {
			parts[part] = part
		}
		group.Writes[i].Batch = a.batchFor(branch, parts)
	}
	results := bridge.ForwardGroup(ctx, r.Members[branch].Producer, group, len(attempts))
	for i, a := range attempts {
		if errors.Is(results[i], ports.ErrNotAttempted) {
			continue
		}
		for part := range a.progress {
			if reason := a.record(branch, part, part, results[i]); reason != nil {
				a.failed[part] = reason
			}
		}
		results[i] = a.end()
	}
	return results
}

// Grouping implements ports.GroupProducer.
func (k keyed) Grouping() ports.Grouping { return ports.GroupingOf(k.Producer) }

// ProduceGroup implements ports.GroupProducer.
func (k keyed) ProduceGroup(ctx context.Context, group ports.Group) []error {
	group.Writes = slices.Clone(group.Writes)
	for i, write := range group.Writes {
		var err error
		if group.Writes[i].Batch, err = k.withKeys(write); err != nil { // Produce reports it
			return bridge.ForwardGroup(ctx, k.Producer, group, i)
		}
	}
	return bridge.ForwardGroup(ctx, k.Producer, group, len(group.Writes))
}

// Grouping implements ports.GroupProducer.
func (o Observed) Grouping() ports.Grouping { return ports.GroupingOf(o.Producer) }

// ProduceGroup implements ports.GroupProducer. A workflow with an Approver makes no groups.
func (o Observed) ProduceGroup(ctx context.Context, group ports.Group) []error {
	group.Writes = slices.Clone(group.Writes)
	leave := make([]func([]ports.Batch, error), len(group.Writes))
	for i := range group.Writes {
		leave[i] = o.enter(&group.Writes[i])
	}
	results := bridge.ForwardGroup(ctx, o.Producer, group, len(group.Writes))
	for i, err := range results {
		if leave[i] != nil && !errors.Is(err, ports.ErrNotAttempted) {
			leave[i](nil, err)
		}
	}
	return results
}

// enter returns nil if the write has no observer.
func (o Observed) enter(write *ports.Write) (leave func([]ports.Batch, error)) {
	if observer := ports.ObserverOf(write.Context); observer != nil {
		write.Context, leave = observer.Enter(write.Context, o.ID, write.Batch)
	}
	return leave
}

package route

import (
	"context"
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// A group of largeGroup messages is reported if its branches get fewer than shortSection of them in a call, on average.
const largeGroup, shortSection = 16, 4

// Grouping implements ports.Producer.
func (s *Switch) Grouping() ports.Grouping {
	if s.untilSuccess || s.sortsDuplicates {
		return ports.NoGroups
	}
	return s.CommonGrouping()
}

// ProduceGroup implements ports.Producer. Two branches may write to one database, so only consecutive messages of a branch go to it
// together.
//
//nolint:contextcheck // each message has its own
func (s *Switch) ProduceGroup(ctx context.Context, group ports.Group) []error {
	attempts, err := s.chooseAll(group)
	if err != nil { // Produce reports it
		return component.NotAttempted(len(group.Writes))
	}
	sections := 0
	attempted := bridge.InSections(ctx, len(attempts), func(from int) []error {
		branch, to := attempts[from].onlyBranch(), from+1
		if sections++; branch < 0 || s.drops(branch) {
			_ = attempts[from].sendToChosen(group.Writes[from].Context) // end has the failure too
			return []error{attempts[from].end()}
		}
		for to < len(attempts) && attempts[to].onlyBranch() == branch {
			to++
		}
		results := s.forward(ctx, branch, attempts[from:to], ports.Group{Writes: group.Writes[from:to], SetNotes: group.SetNotes, Selective: group.Selective})
		for i, a := range attempts[from:to] {
			results[i] = a.endWith(branch, results[i])
		}
		return results
	})
	if len(attempts) >= largeGroup {
		s.alternates.Store(sections*shortSection > len(attempts))
	}
	return append(attempted, component.NotAttempted(len(group.Writes)-len(attempts))...)
}

// chooseAll commits the choices for the messages of a group.
func (s *Switch) chooseAll(group ports.Group) (attempts []*attempt, _ error) {
	var notes []ports.Note
	for _, write := range group.Writes {
		a, err := s.begin(write.Context, write.Batch)
		if err != nil {
			return nil, err
		}
		if s.choose(write.Context, a); group.Selective && slices.ContainsFunc(a.progress, func(p *progress) bool { return s.needsTurn(p.chosen) }) {
			break
		}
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
		return len(p.chosen) != 1 || p.State(p.chosen[0]) == ports.Accepted || p.chosen[0] != a.progress[0].chosen[0]
	}
	if len(a.progress) == 0 || slices.ContainsFunc(a.progress, differs) {
		return -1
	}
	return a.progress[0].chosen[0]
}

// forward gives the first messages of a group to a branch, with all their parts.
func (r *router) forward(ctx context.Context, branch int, attempts []*attempt, group ports.Group) []error {
	group.Writes = slices.Clone(group.Writes)
	for i, a := range attempts {
		parts := make([]int, len(a.progress))
		for part := range parts {
			parts[part] = part
		}
		group.Writes[i].Batch = a.batchFor(branch, parts)
	}
	return bridge.ForwardGroup(ctx, r.Members[branch].Producer, group, len(attempts))
}

// endWith ends an attempt with its result of forward.
func (a *attempt) endWith(branch int, result error) error {
	if errors.Is(result, ports.ErrNotAttempted) {
		return result
	}
	for part := range a.progress {
		if reason := a.record(branch, part, part, result); reason != nil {
			a.failed[part] = reason
		}
	}
	return a.end()
}

// Grouping implements ports.Producer.
func (p Prepared) Grouping() ports.Grouping {
	if !p.Processors.Pure() {
		return ports.NoGroups
	}
	return p.Producer.Grouping()
}

// ProduceGroup implements ports.Producer. It leaves a message to Produce if the processors fail or delete a part of it.
func (p Prepared) ProduceGroup(ctx context.Context, group ports.Group) []error {
	group.Writes = slices.Clone(group.Writes)
	for n, write := range group.Writes {
		made := map[int][]ports.Batch{}
		for i := range write.Batch.Parts() {
			if made[i], _ = p.prepare(write.Context, write.Batch.Part(i)); made[i] == nil { //nolint:contextcheck // each message has its own
				return bridge.ForwardGroup(ctx, p.Producer, group, n)
			}
		}
		group.Writes[n].Batch = write.Batch.Copy()
		group.Writes[n].Batch.Replace(made)
	}
	return p.Producer.ProduceGroup(ctx, group)
}

// ProduceGroup implements ports.Producer.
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

// ProduceGroup implements ports.Producer. A workflow with an Approver makes no groups.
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

// Ledger implements ports.Producer.
func (s *Switch) Ledger() ports.Ledger {
	if s.untilSuccess || s.sortsDuplicates || s.forecasts == nil {
		return ports.Ledger{NotesFirst: true, Obstacle: s.obstacle}
	}
	return ports.Ledger{NotesFirst: true, Recognises: s.recognises, Obstacle: s.obstacle, OnlyResponded: s.onlyResponded}
}

func recognisesGroups(m bridge.Member) bool {
	return ports.RecognisesGroups(m.Grouping(), m.Idempotent())
}

func (r *router) drops(branch int) bool {
	return r.step.Branches[branch].Type == "drop" && len(r.step.Branches[branch].Services) == 0
}

// isLone reports whether the repeat of a group would cause duplicates at a branch.
func (r *router) isLone(branch int) bool {
	return !r.drops(branch) && !recognisesGroups(r.Members[branch])
}

func (r *router) needsTurn(branches []int) bool { return slices.ContainsFunc(branches, r.isLone) }

// obstacle implements ports.Ledger.Obstacle.
func (s *Switch) obstacle() string {
	switch lone := s.lone.Load(); {
	case s.untilSuccess:
		return "has retry_until_success"
	case s.sortsDuplicates:
		return "has a check that reads " + ports.MetaPossibleDuplicate
	case s.forecasts == nil && s.Grouping() == ports.NoGroups:
		return "has a check that uses count(), and a branch that takes no groups"
	case lone != nil && (!lone.Routes || lone.Type == steptree.Fallback) && s.isLone(slices.Index(s.step.Branches, lone)):
		return "does so for the messages to " + lone.ID + ", which would not recognise the repeat of a group"
	case s.alternates.Load():
		return "keeps the order of messages that alternate between its branches"
	}
	for i, m := range s.Members {
		if inner := m.Ledger().Obstacle; inner != nil && inner() != "" {
			return "does so for the messages to " + s.step.Branches[i].ID + ", which " + inner()
		}
	}
	return ""
}

// recognises implements ports.Ledger.Recognises.
func (s *Switch) recognises(batch ports.Batch) bool {
	if batch == nil {
		for branch := range s.Members {
			if !s.drops(branch) && !s.isLone(branch) {
				return true
			}
		}
		return false
	}
	messages, err := message.Lend(batch, message.WritesInside)
	if err != nil {
		return false
	}
	unreadable, checks := s.guard.Refusals(messages), executors(s.forecasts, messages)
	for part := range messages {
		if unreadable[part] != nil {
			return false
		}
		if chosen, err := s.match(checks, part); err != nil {
			return false
		} else if s.needsTurn(chosen) {
			s.lone.Store(s.step.Branches[chosen[slices.IndexFunc(chosen, s.isLone)]])
			return false
		}
	}
	return true
}

// Ledger implements ports.Producer.
func (k keyed) Ledger() ports.Ledger { return ports.Ledger{Obstacle: k.Producer.Ledger().Obstacle} }

// Ledger implements ports.Producer. The receiver has no key of a part that the processors have deleted.
func (p Prepared) Ledger() ports.Ledger {
	if !p.Processors.Pure() {
		return ports.Ledger{Obstacle: func() string { return "has processors that may have an effect" }}
	}
	inner := p.Producer.Ledger()
	return ports.Ledger{NotesFirst: inner.NotesFirst, Obstacle: inner.Obstacle}
}

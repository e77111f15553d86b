package route

import (
	"context"
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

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
	attempted := bridge.InSections(ctx, len(attempts), func(from int) []error {
		branch, to := attempts[from].onlyBranch(), from+1
		if branch < 0 {
			_ = attempts[from].sendToChosen(group.Writes[from].Context) // end has the failure too
			return []error{attempts[from].end()}
		}
		for to < len(attempts) && attempts[to].onlyBranch() == branch {
			to++
		}
		results := s.forward(ctx, branch, attempts[from:to], ports.Group{Writes: group.Writes[from:to], SetNotes: group.SetNotes})
		for i, a := range attempts[from:to] {
			results[i] = a.endWith(branch, results[i])
		}
		return results
	})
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
		if s.choose(a); group.Selective && slices.ContainsFunc(a.progress, func(p *progress) bool { return s.needsTurn(p.chosen) }) {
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

// Grouping implements ports.Producer. Only a window allows groups: if the first branch fails with one, the next branch gets all of it.
func (f *Fallback) Grouping() ports.Grouping { return min(f.Members[0].Grouping(), ports.TakesGroups) }

// ProduceGroup implements ports.Producer. The first branch gets the messages together, and the others get them one by one. The group ends
// before a message that a branch may have already.
//
//nolint:contextcheck // each message has its own
func (f *Fallback) ProduceGroup(ctx context.Context, group ports.Group) []error {
	var attempts []*attempt
	for _, write := range group.Writes {
		a, err := f.begin(write.Context, write.Batch)
		if err != nil || slices.ContainsFunc(a.progress, (*progress).isExposed) {
			break
		}
		attempts = append(attempts, a)
	}
	results := f.forward(ctx, 0, attempts, group)
	var stuck error
	for i, a := range attempts {
		switch {
		case errors.Is(results[i], ports.ErrNotAttempted):
		case stuck != nil && results[i] != nil: // it must not overtake that message at the next branch
			_, results[i] = a.endWith(0, results[i]), stuck
		default:
			a.forwarded = &results[i]
			if results[i] = a.walk(group.Writes[i].Context); results[i] != nil && !component.IsContent(results[i]) {
				stuck = errors.New("no branch has taken an earlier message of its group")
			}
		}
	}
	return results
}

// ProduceGroup implements ports.Producer.
//
//nolint:contextcheck // Stopping is a context of the call, and each message has its own
func (r replaceable) ProduceGroup(ctx context.Context, group ports.Group) []error {
	if r.Unconnected() != nil { // Produce reports it
		return component.NotAttempted(len(group.Writes))
	}
	stopping := ports.CallOf(ctx).Stopping
	waiting, cancel := context.WithTimeout(stopping, connectionWait)
	defer cancel()
	limit := func(c *ports.Call) { c.Stopping = waiting }
	group.Writes = slices.Clone(group.Writes)
	for i, write := range group.Writes {
		group.Writes[i].Context = ports.WithCall(write.Context, limit)
	}
	results := r.Producer.ProduceGroup(ports.WithCall(ctx, limit), group)
	for i, result := range results {
		if result != nil && stopping.Err() == nil && !errors.Is(result, ports.ErrNotAttempted) {
			results[i] = r.asOutage(result, group.Writes[i].Batch)
		}
	}
	return results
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
		return ports.Ledger{NotesFirst: true}
	}
	return ports.Ledger{NotesFirst: true, Recognises: s.recognises}
}

func recognisesGroups(m bridge.Member) bool {
	return ports.RecognisesGroups(m.Grouping(), m.Idempotent())
}

func (s *Switch) needsTurn(branches []int) bool {
	return slices.ContainsFunc(branches, func(branch int) bool { return !recognisesGroups(s.Members[branch]) })
}

// recognises implements ports.Ledger.Recognises.
func (s *Switch) recognises(batch ports.Batch) bool {
	if batch == nil {
		return slices.ContainsFunc(s.Members, recognisesGroups)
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
		if chosen, err := s.match(checks, part); err != nil || s.needsTurn(chosen) {
			return false
		}
	}
	return true
}

// Ledger implements ports.Producer.
func (*Fallback) Ledger() ports.Ledger { return ports.Ledger{} }

// Ledger implements ports.Producer.
func (keyed) Ledger() ports.Ledger { return ports.Ledger{} }

// Ledger implements ports.Producer. The receiver has no key of a part that the processors have deleted.
func (p Prepared) Ledger() ports.Ledger {
	return ports.Ledger{NotesFirst: p.Processors.Pure() && p.Producer.Ledger().NotesFirst}
}

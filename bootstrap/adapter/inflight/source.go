package inflight

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// This file has what the table knows about the sources of messages, and about their split-off parts.

// Inherit notes a message that was in flight when the term began.
func (t *Table) Inherit(id string) { t.edit(id, func(r *row) { r.undelivered = true }) }

// Undelivered reports whether a message was in flight when the term began, and no source has delivered it since.
func (t *Table) Undelivered(id string) (undelivered bool) {
	t.editKnown(id, func(r *row) { undelivered = r.undelivered })
	return undelivered
}

// Awaits reports whether a message waits for its source to deliver it again.
func (t *Table) Awaits(id string) (awaits bool) {
	t.editKnown(id, func(r *row) { awaits = r.waiting != nil && r.waiting.Status == flow.Awaited && !r.waiting.arrived })
	return awaits
}

// AwaitedIDs returns the sorted ids of the messages that wait for their sources.
func (t *Table) AwaitedIDs() (ids []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, r := range t.rows {
		if r.waiting != nil && r.waiting.Status == flow.Awaited {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Arrive notes that a source has delivered a message, so that it is not replayed from the mirror before a worker has the delivery.
func (t *Table) Arrive(id string) {
	t.editKnown(id, func(r *row) {
		if r.undelivered = false; r.waiting != nil && r.waiting.Status == flow.Awaited {
			r.waiting.arrived = true
		}
	})
}

// Settle ends a delivery, as ports.Delivery.Settle does.
type Settle = func(ctx context.Context, failure error) error

type delivery struct {
	id, workflow string
	settle       Settle
}

// Park keeps a delivery of a held message open.
func (t *Table) Park(id, workflow string, settle Settle) {
	t.edit(id, func(r *row) { r.deliveries = append(r.deliveries, delivery{id, workflow, settle}) })
}

// Unpark removes the open deliveries of a message, and returns the function that settles them; nil if there are none.
func (t *Table) Unpark(id string) Settle {
	var all []delivery
	t.editKnown(id, func(r *row) { all, r.deliveries = r.deliveries, nil })
	return settleAll(all)
}

// UnparkAll is Unpark for all messages of a workflow or, with "", of every workflow.
func (t *Table) UnparkAll(workflow string) Settle {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []delivery
	for id, r := range t.rows {
		r.deliveries = slices.DeleteFunc(r.deliveries, func(d delivery) bool {
			if workflow != "" && d.workflow != workflow {
				return false
			}
			all = append(all, d)
			return true
		})
		t.pruneLocked(id, r)
	}
	slices.SortStableFunc(all, func(a, b delivery) int { return cmp.Compare(a.id, b.id) })
	return settleAll(all)
}

func settleAll(all []delivery) Settle {
	if len(all) == 0 {
		return nil
	}
	return func(ctx context.Context, failure error) error {
		errs := make([]error, len(all))
		for i, d := range all {
			errs[i] = d.settle(ctx, failure)
		}
		return errors.Join(errs...)
	}
}

// EditSplits calls change with the splits of the parent of a part, under the table's lock. It ignores any other id.
func (t *Table) EditSplits(id string, change func(*flow.Splits, record.PartID)) {
	if part, is := record.ParsePartID(id); is {
		t.edit(part.Parent, func(r *row) { change(&r.splits, part) })
	}
}

// AddPart notes that a message, if it is a part, was split off its parent.
func (t *Table) AddPart(id string, by record.FailedStep) {
	t.EditSplits(id, func(s *flow.Splits, p record.PartID) { s.Add(p, by) })
}

// Splits returns a copy of the parts that were split off a message.
func (t *Table) Splits(id string) (splits flow.Splits) {
	t.editKnown(id, func(r *row) { splits = r.splits.Clone() })
	return splits
}

// UnfinishedParts returns the parts that were split off a message, and that wait or are claimed.
func (t *Table) UnfinishedParts(id string) (parts []record.PartID) {
	for _, part := range t.Splits(id).IDs(id) {
		t.editKnown(part.String(), func(r *row) {
			if r.waiting != nil || r.claim != nil {
				parts = append(parts, part)
			}
		})
	}
	return parts
}

// HasSplits reports whether parts were split off a message that may be unfinished, and whether that waits for an operator.
func (t *Table) HasSplits(id string) (splits, forOperator bool) {
	t.editKnown(id, func(r *row) {
		splits, forOperator = len(r.splits) > 0, r.waiting != nil && r.waiting.Status.ForOperator()
	})
	return splits, forOperator
}

// AddSplitMemo notes that the mirror has a memo for a part. It returns false if the parent has no splits any more.
func (t *Table) AddSplitMemo(id string) (needed bool) {
	part, _ := record.ParsePartID(id)
	t.editKnown(part.Parent, func(r *row) {
		if needed = len(r.splits) > 0; needed {
			r.splitMemos = append(r.splitMemos, id)
		}
	})
	return needed
}

// ForgetSplits forgets the parts of a message that has ended, and returns the ids of those that have a memo.
func (t *Table) ForgetSplits(id string) (withMemo []string) {
	t.editKnown(id, func(r *row) { withMemo, r.splits, r.splitMemos = r.splitMemos, nil, nil })
	return withMemo
}

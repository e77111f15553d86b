package fanout

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// attempt is one call of Produce.
type attempt struct {
	*Producer
	batch   ports.Batch
	records []*progress
	// failed has the failures by index in batch.
	failed map[int]error
	// unanswered is the ErrNobodyWaits of a member. The engine would end the message at once, so it is held back until all have it.
	unanswered error
}

// produceTo gives a member the parts whose turn it is. It returns the first failure that is not a refusal of content.
func (a *attempt) produceTo(ctx context.Context, index int) (stuck error) {
	batch, due := a.batchFor(index) //nolint:contextcheck // parts have contexts of their own
	if len(due) == 0 {
		return nil
	}
	if err := cmp.Or(ctx.Err(), ports.StillLeads(ctx)); err != nil {
		return err
	}
	member := a.members[index]
	before := make([]bool, len(due))
	for at, i := range due { // set in advance, because the engine recovers from a panic and tries again
		before[at] = a.records[i].uncertain
		a.records[i].uncertain = before[at] || !member.Idempotent()
	}
	err := member.Produce(ctx, batch)
	if errors.Is(err, ports.ErrNobodyWaits) {
		a.unanswered, err = err, nil
	}
	parts, named := errors.AsType[*ports.PartErrors](err)
	for at, i := range due {
		reason, record := err, a.records[i]
		if named {
			reason = parts.Failed[at]
		}
		switch {
		case reason == nil:
			record.next, record.uncertain = index+1, false
		case ports.IsContent(reason):
			record.uncertain = before[at]
			if a.failed[i] = reason; index > 0 {
				a.failed[i] = &partlyDeliveredError{reason}
			}
		default:
			if errors.Is(reason, ports.ErrNotSent) {
				record.uncertain = before[at]
			}
			stuck = cmp.Or(stuck, reason)
		}
	}
	return stuck
}

// batchFor returns the batch for a member, and the indexes that its parts have in the whole batch.
func (a *attempt) batchFor(index int) (batch ports.Batch, due []int) {
	removed, marked := map[int][]ports.Batch{}, false
	for i, record := range a.records {
		if record.next != index {
			removed[i] = nil
			continue
		}
		due, marked = append(due, i), marked || record.marked || record.uncertain
	}
	if len(due) == 0 {
		return nil, nil
	}
	own, _ := message.Own(a.batch.Copy()) // Records has checked it
	if len(removed) > 0 {
		own.Replace(removed)
	}
	if marked {
		own.SetMeta(ports.MetaPossibleDuplicate, "true")
	} else if own.Meta(ports.MetaPossibleDuplicate) != "" {
		own.RemoveMeta(ports.MetaPossibleDuplicate)
	}
	// Two members of one type may write to one database or stream, which would drop the second write as a repeat of the first.
	if twins := a.twins[index]; twins > 0 {
		own.ExtendKeys("producer " + strconv.Itoa(twins+1))
	}
	return own, due
}

// failRest ends the attempt: each part that is neither delivered nor refused fails with stuck.
func (a *attempt) failRest(stuck error) error {
	if errors.Is(stuck, ports.ErrNotSent) {
		if !slices.ContainsFunc(a.records, func(r *progress) bool { return !idempotent(a.members[:r.next]) }) {
			return stuck
		}
		stuck = errors.New("the workflow stopped before all producers had the message")
	}
	for i, record := range a.records {
		if a.failed[i] == nil && record.next < len(a.members) {
			a.failed[i] = stuck
		}
	}
	return a.result()
}

// result returns one failure for the batch if all parts have failed alike, and else the failure of each.
func (a *attempt) result() error {
	for i := range a.records {
		if a.failed[i] == nil || a.failed[i].Error() != a.failed[0].Error() {
			return &ports.PartErrors{Failed: a.failed}
		}
	}
	return a.failed[0]
}

// partlyDeliveredError is the refusal of a part that an earlier member has accepted.
type partlyDeliveredError struct{ error }

func (e *partlyDeliveredError) Unwrap() error { return e.error }

// PartlyDelivered makes the engine mark an operator's retry as a possible duplicate.
func (*partlyDeliveredError) PartlyDelivered() bool { return true }

package flow

import (
	"cmp"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster/idtag"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file decides about a message whose message-id is an alias. The mirror takes the message only if no other one uses its aliases:
//
//  1. The first reception claims the message-id, and the message-id with this content. If the mirror accepts, the message is new.
//  2. Otherwise a second reception claims only the latter. If the mirror accepts, the message is an amendment, and fails.
//  3. Otherwise the same content was received before, and the delivery is skipped.
//
// Each answer is final when it is given, so no decision depends on a later read of the mirror.

// Receipt returns the receipt of the message, as the mirror has it or is to get it.
func (m *Message) Receipt() record.Receipt { return m.entry.receipt }

// amend makes an amendment of a message that the mirror has taken for a repeat. It returns false if the message is a repeat for certain.
func (a admission) amend() bool {
	amended, ok := a.entry.receipt.Tag().Amended()
	if ok {
		a.entry.receipt, a.failures.fault = a.entry.receipt.WithTag(amended), amendmentFault(a.origin.alias)
	}
	return ok
}

// amendmentFault is why an amendment fails. alias is empty after a takeover.
func amendmentFault(alias string) error {
	return &component.ExplainedError{Reason: component.ErrIDReused.Error(), Err: component.Content(fmt.Errorf(
		"an earlier message with the message-id %s had other content, or was not delivered; a retry delivers this one. If amendments are usual, "+
			"add their version to message-id; if an order has several lines, add the line number; if only a timestamp or the like changes, "+
			"set repeats: may-differ", cmp.Or(alias, "of this one")))}
}

// isAmendment reports whether the mirror has received the message as an amendment.
func (m *Message) isAmendment() bool { return m.entry.receipt.Tag().Kind == idtag.Amendment }

// finishingUndelivered returns how a failed message ends if an on-error takes it. Its sender may then send it again, corrected or not.
// It is called before the on-error writes, because that raises the write state too.
func (m *Message) finishingUndelivered() func(Outcome) {
	maybeSent := m.writes.Whole > ports.NotSent
	return func(o Outcome) {
		receipt := m.entry.receipt
		m.recordResult(receipt.WithTag(receipt.Tag().Undelivered(maybeSent)), func() { m.finish(o) })
	}
}

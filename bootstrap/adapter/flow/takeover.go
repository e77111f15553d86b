package flow

import (
	"fmt"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// Verdict is what a new master does with a message that was in flight.
type Verdict uint8

// The verdicts.
const (
	// Replay: continue from the mirror, before any new input.
	Replay Verdict = iota
	// AwaitSource: continue when the source delivers it again, and replay it if the source does not.
	AwaitSource
	// AwaitStart: decide when its workflow is started.
	AwaitStart
	// KeepFailed and KeepHeld: it waits for an operator already.
	KeepFailed
	KeepHeld
	// PutOnHold: commit a hold.
	PutOnHold
	// Discard: commit that it is done, because on-takeover is drop.
	Discard
	// Conclude: commit that it is done, because another node has finished it.
	Conclude
)

// Commits reports whether a verdict needs a change of the mirror.
func (v Verdict) Commits() bool { return v >= PutOnHold }

// TakeOver decides about a message of an earlier term. p is the policy of its workflow, or nil if that does not run. exists says that the
// adapter file has the workflow. reason is that of PutOnHold.
func TakeOver(r *Record, p *Policy, exists bool) (v Verdict, reason string) {
	switch {
	case r.FinishedElsewhere:
		return Conclude, ""
	case r.HasFailed() && exists:
		return KeepFailed, ""
	case r.State == cluster.EntryHeld:
		return KeepHeld, ""
	case !exists:
		return PutOnHold, fmt.Sprintf("this adapter has no workflow %q", r.WorkflowID)
	case p == nil:
		return AwaitStart, ""
	case r.Ticket.By != p.OrderBy && !r.Released:
		return PutOnHold, ReasonOtherOrder
	case r.Adoption == Overtaken && !r.Released:
		return PutOnHold, reasonOvertaken
	case r.Unbegun:
		return Replay, ""
	case p.DropOnTakeover:
		return Discard, ""
	case p.HoldOnTakeover && (!r.Released || r.State == cluster.EntryProducing): // an operator has released it, but not allowed a repeat
		return PutOnHold, "on-takeover is hold"
	}
	if _, _, err := p.Locate(Bookmark{Route: r.Route, Step: r.Step}); err != nil {
		return PutOnHold, err.Error()
	}
	comesAgain := p.Source.deliversAgain() || r.Adoption != NotAdopted && p.confirmsAdopted()
	if comesAgain && !r.Released && !record.IsPart(r.MessageID) {
		return AwaitSource, ""
	}
	return Replay, ""
}

// RepairPart completes the record of a split-off part whose parent is in flight too. The mirror gets a part in up to three changes, and a
// crash may have cut them off. It returns false if the part lacks its step: it has to be released then, and the parent still contains it.
func RepairPart(part *Record, id record.PartID, parent *ports.Entry) (whole bool) {
	if part.Step != "" || part.State == cluster.EntryHeld {
		return true
	}
	part.Merge(record.EntryWrites(&parent.Entry))
	return id.Step <= 1
}

// A poison message crashes every node that takes it over. A message is suspect when several masters have ended while they had it, and
// none recorded progress. A suspect is on trial whenever a component works on it: the mirror then has a memo, and no other suspect is on
// trial. A new master that finds the memo holds the message for an operator.

// PoisonReason ends the reason for which such a message is held.
const PoisonReason = "it may be what ends them"

// ProvisionalTrial begins the text of a memo that does not suffice to hold its message. The trials of many messages take so long that a
// crash with another cause can interrupt one. The next master repeats that trial with a final memo.
const ProvisionalTrial = "in a group: "

// IsSuspect reports whether a message may be poison: by the workflow's max-takeovers, or because it was held for that reason before.
func (p *Policy) IsSuspect(r *Record) bool {
	return p.MaxTakeovers > 0 &&
		(r.Suspect || r.Retrial || r.State != cluster.EntryHeld && r.Takeovers >= p.MaxTakeovers || strings.Contains(r.Reason, PoisonReason))
}

// beginTrial is called before a component gets the message.
func (m *Message) beginTrial(step string) {
	if m.failures.suspect {
		m.begin(Begin{Span: SpanTrial, Step: step})
	}
}

package flow

import (
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file decides what the messages of a workflow may share. Nothing that they share may change an outcome, the order or the number of
// duplicates that they would have one by one, unless the workflow sets a window.

// Pace is what the messages of a workflow share. In any case, the end of a message shares a commit with the start of the next one.
type Pace struct {
	// ReadsAhead: messages are received before a worker is free, so they share their receptions and acknowledgements.
	ReadsAhead bool
	// Overlaps: a message may have its effects before the end of the previous one is committed, so they share their ends.
	Overlaps bool
	// Groups: the producer may get several batches in one call. With RunsAhead these may belong to several messages, which pass their
	// services before earlier ones have their outcomes.
	Groups, RunsAhead bool
	// Selective: that holds only for the messages whose branches recognise the repeat of a group.
	Selective bool
	// LooksAhead: lookups run ahead too. Their results are committed before the group is written, so that no master repeats them.
	LooksAhead bool
	// ServesAhead: messages go to the producer one at a time, but may pass their services before earlier ones have their outcomes.
	ServesAhead bool
	// Runs: the messages of a backlog may be the records of a run; see run.go.
	Runs bool
	// Obstacle is why messages go to the producer one at a time; "" if they do not. Step is the step that it describes, if any.
	Step, Obstacle string
}

// PreparesNext reports whether the next group may pass its services while a group is written. Lookups may not: whether they read what the
// workflow writes is checked for one group at a time.
func (p Pace) PreparesNext() bool { return p.RunsAhead && !p.LooksAhead }

// Conditions are what the pace depends on besides the configuration. Some producers know their capabilities only once they are connected.
type Conditions struct {
	Grouping               ports.Grouping
	Idempotent, Unmirrored bool
	// SomeRecognise says that a branch of the producer recognises the repeat of a group.
	SomeRecognise bool
	// Disjoint says that the lookups read nothing that the workflow writes.
	Disjoint bool
	// TakesRuns is that of ports.Ledger.
	TakesRuns bool
}

// Pace returns the pace at this moment.
func (p *Policy) Pace(c Conditions) Pace {
	if p.IsKeyed() {
		// A turn lasts until the end is committed, so only messages with different values overlap. Any number of older messages may precede
		// their repeats, so the receiver has to remember more than its latest writes.
		overlaps := p.SharesTurns() && p.obstacle() == "" && p.HasLedger && ports.RecognisesGroups(c.Grouping, c.Idempotent) && !c.Unmirrored
		return Pace{ReadsAhead: p.WaitsInMirror(), Overlaps: overlaps, Obstacle: "it has order-by"}
	}
	grouping, idempotent, unmirrored := c.Grouping, c.Idempotent, c.Unmirrored
	recognises, pace := ports.RecognisesGroups(grouping, idempotent), Pace{Obstacle: p.obstacle()}
	if c.SomeRecognise && !recognises && !p.Windowed() {
		grouping, recognises, pace.Selective = ports.Appends, true, true
	}
	pace.Overlaps = p.Windowed() || recognises
	pace.Groups = pace.Overlaps && grouping != ports.NoGroups && pace.Obstacle == ""
	lookup := slices.IndexFunc(p.Services, func(s Service) bool { return s.needsTurn() && (!s.LooksUp || !c.Disjoint) })
	switch effect := slices.IndexFunc(p.Services, Service.hasEffect); {
	case pace.Obstacle != "":
	case effect >= 0: // the next master would mark its calls for all messages that were read ahead
		pace.Step, pace.Obstacle = p.Services[effect].ID, "may have an effect, or has a checkpoint"
	case !p.Windowed() && unmirrored && p.Source.Transient:
		pace.Step, pace.Obstacle = p.Consumer, "cannot deliver a message again, and there is no mirror"
	case pace.Groups && lookup < 0:
		pace.ReadsAhead, pace.RunsAhead, pace.LooksAhead = true, true, c.Disjoint
		pace.Runs = c.TakesRuns && !unmirrored && !pace.Selective && p.allowsRuns()
	default: // the next master doubts every message for an idempotent producer, because the mirror does not record their produce
		pace.ReadsAhead = !unmirrored && (recognises || !idempotent)
		pace.ServesAhead = pace.ReadsAhead && !pace.Groups && !p.Hooked && p.mayServeEarly()
		if pace.Step, pace.Obstacle = p.Producer, "takes no groups"; pace.Groups {
			pace.Step, pace.Obstacle = p.Services[lookup].ID, "has to see what the previous message has written"
		} else if grouping != ports.NoGroups {
			pace.Obstacle = "could duplicate a whole group after a failure; a window accepts that"
		}
	}
	pace.ReadsAhead = pace.ReadsAhead || p.Windowed() && !unmirrored
	return pace
}

// obstacle returns the setting of the workflow that needs one message at a time, or "".
func (p *Policy) obstacle() string {
	switch {
	case p.Window == 1:
		return "it has window: 1"
	case p.Gathers > 0:
		return "its producer makes batches itself"
	case p.Responds:
		return "it replies to its senders"
	case p.HookedInside: // a message waits in its step for a late agent, and would keep its whole group waiting
		return "an agent inspects its nested steps"
	case len(p.Errors.Handlers) == 0:
		return "a failed message goes back to its source"
	case p.Windowed():
	case p.HoldOnTakeover, p.DropOnTakeover:
		return "on-takeover would apply to a whole group"
	case p.Throttled:
		return "it has a throttle"
	case p.AllNodes:
		return "it runs on all nodes"
	case p.Agents && (p.Output.Spreads || p.Output.Routes || p.Output.Keyless): // the mirror does not have what agents change there
		return "an agent could change its messages at the producer, so that a repeat would not be recognised"
	}
	return ""
}

// mayServeEarly reports whether it makes no difference when a message passes the services. Their results must depend on the message alone,
// and a deployment must return it to its source, so that it passes the new services.
func (p *Policy) mayServeEarly() bool {
	dependsOnTime := func(s Service) bool { return s.needsTurn() || s.mayDiffer() || s.ReadsLiveData }
	returnsToSource := !p.Source.Transient && !p.Source.EarlyAck
	return returnsToSource && !slices.ContainsFunc(p.Services, dependsOnTime)
}

// Windowed reports whether the workflow accepts that a crash repeats several messages.
func (p *Policy) Windowed() bool { return p.Window > 1 }

// Admit returns the pace for one delivery. anonymous says that the engine has made its id, and ungrouped is Delivery.Ungrouped.
func (p *Policy) Admit(pace Pace, anonymous, ungrouped bool) Pace {
	switch {
	case p.Windowed() || !pace.ReadsAhead:
	case ungrouped:
		return Pace{Step: p.Consumer, Obstacle: "must not be read ahead"}
	case anonymous && !p.Source.Waits() && !p.Source.Transient:
		return Pace{Step: p.Consumer, Obstacle: "would deliver a message again under another id; set message-id"}
	}
	return pace
}

func (s Service) needsTurn() bool { return !s.Pure && !s.Transforms || s.Checkpoint }
func (s Service) hasEffect() bool { return s.needsTurn() && !s.LooksUp || s.Checkpoint }

// IsPreparing reports whether the current request leaves no trace, so that it need not wait for any commit. No request of a suspect does, so
// that its trial involves no other message.
func (m *Message) IsPreparing() bool {
	switch r := m.request.(type) {
	case Load, Turn, Recall, Consult:
		return !m.failures.suspect
	case Serve:
		return !m.policy.Services[r.Service].hasEffect() && !m.policy.HookedInside && !m.failures.suspect
	case Save:
		return !m.policy.Services[r.Service].hasEffect() && !r.Result.Awaited && !m.failures.suspect
	case Receive:
		return m.facts.Unmirrored
	}
	return false
}

// JoinsGroup reports whether the message is about to go to the workflow's producer, and may do so together with others.
func (m *Message) JoinsGroup() bool {
	switch m.request.(type) {
	case RecordProducing, Produce:
		isOrdinary := !m.payload.Shape.ByReference && len(m.keys.choices.Directives) == 0
		return isOrdinary && !m.failures.failed && !m.failures.suspect && !m.cursor.alone
	}
	return false
}

// Produces returns the current request of a message that joins a group, and up to limit-1 that follow it whatever their results are. all
// says that they cover the rest of the message.
func (m *Message) Produces(limit int) (requests []Produce, all bool) {
	r, is := m.request.(Produce)
	if !is || limit < 1 || !m.JoinsGroup() {
		return nil, false
	}
	// A refused part must not fail the later batches, and none of these may contain a part that was split off before.
	independent := len(m.payload.Shape.Sizes) > 1 && m.splits() && m.origin.waitsForOnError() && !m.cursor.hadSplits
	for requests = append(requests, r); independent && len(requests) < limit && r.Batch+1 < len(m.payload.Shape.Sizes); requests = append(requests, r) {
		r.Batch++
		r.ID = record.BatchID(m.id, r.Batch+1, m.keys.format)
	}
	return requests, r.Batch+1 == len(m.payload.Shape.Sizes)
}

// ConcernsGroup reports whether the result of a write is a failure that another message of its group may have caused.
func ConcernsGroup(err error) bool {
	_, named := errors.AsType[*component.PartErrors](err)
	return err != nil && !named && !component.IsContent(err) && !errors.Is(err, component.ErrNotSent)
}

// IsEnding reports whether only the commit of its end and the answer to its source remain. A part has to change its ancestors too.
func (m *Message) IsEnding() bool {
	switch m.request.(type) {
	case Finish:
		return !record.IsPart(m.id)
	case Release:
		return !m.failures.failed
	case ReadReceipt, Acknowledge:
		return m.entry.stage == stageNew // it is a repeat
	}
	return false
}

// MayOverlap reports whether later messages may have their effects before the end of this one is committed. If the next master repeats it
// after those, no on-error may get it twice, and no lookup may see what they have written. grouped says that groups have made all its writes.
func (m *Message) MayOverlap(pace Pace, grouped bool) bool {
	switch _, leaves := m.request.(Release); {
	case leaves:
		return true
	case m.cursor.diverted, m.writes.Here && (!pace.Overlaps || pace.Selective && !grouped):
		return false
	case m.writes.Here && m.policy.Hooked && !grouped && !m.policy.Windowed(): // only a group commits the changes of agents before its write
		return false
	}
	return m.policy.Windowed() || !m.at.affected || m.IsRecallable() || pace.LooksAhead && grouped && m.writes.Here
}

// IsRecallable reports whether the next master would ask the receiver for the message before it repeats a lookup. That needs a key which
// no service has changed, and a sender that wants nothing of the services.
func (m *Message) IsRecallable() bool {
	p := m.policy
	plainKey := slices.Equal(m.payload.Shape.Names, []ports.PartName{0}) && !m.keys.scope.IsZero() && !m.payload.Shape.ErrorKeys && len(m.children.known) == 0
	return p.HasLedger && m.at.affected && plainKey && !m.origin.isFromStore() && !m.failures.failed &&
		!p.Source.Answered && !p.Responds && !slices.ContainsFunc(p.Services, Service.hasEffect)
}

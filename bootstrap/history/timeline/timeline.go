// Package timeline merges the records of one message, which several nodes may have written, into one timeline. It is pure, and the result
// does not depend on the order in which the records of different nodes are given.
package timeline

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// The actions of operators. The values are stored.
const (
	ActionRetry   = "retry"
	ActionRelease = "release"
	ActionDrop    = "drop"
	ActionFail    = "fail"
	ActionEdit    = "edit"
	ActionResend  = "resend"
)

// EventCorrected begins the work on a message that an operator has corrected. Its step is the last service that had finished before.
const EventCorrected ports.EventKind = "corrected"

// OutcomeFinished is that of a message which the mirror has as finished, although a crash has lost the record of its end.
const OutcomeFinished ports.Outcome = "finished"

// LostFailure is the detail of the end that a master adds for a message that waits for an operator, but is in flight in the history. It is stored.
const LostFailure = "it waits for an operator, but the record of the reason was lost, as in a crash"

// FileEditor is the operator of an edit that was made in the files of the failed-message store, where no name is known.
const FileEditor = "a user of the store's files"

// Outcomes returns all outcomes.
func Outcomes() []string {
	return []string{
		string(ports.OutcomeInFlight), string(ports.OutcomeDelivered), string(ports.OutcomePartial), string(ports.OutcomeFiltered),
		string(ports.OutcomeFailed), string(ports.OutcomeOnError), string(ports.OutcomeHeld), string(ports.OutcomeDropped),
		string(ports.OutcomeReturned), string(ports.OutcomeRefused), string(ports.OutcomeRepeat), string(OutcomeFinished),
	}
}

// OpenOutcomes returns the outcomes of a message that the mirror still has.
func OpenOutcomes() []string {
	return []string{string(ports.OutcomeInFlight), string(ports.OutcomeFailed), string(ports.OutcomeHeld)}
}

// OutcomeOf returns the outcome that a record alone gives its message.
func OutcomeOf(r *historyv1.Record) string {
	if len(r.Events) > 0 {
		if last := r.Events[len(r.Events)-1]; last.Outcome != "" {
			return last.Outcome
		}
	}
	return string(ports.OutcomeInFlight)
}

// HasSplit reports whether a record shows that a part was split off. The message then ends as partial, whichever node finishes it.
func HasSplit(r *historyv1.Record) bool {
	return slices.ContainsFunc(r.Events, func(e *historyv1.Event) bool { return is(e, ports.EventSplit) })
}

func is(e *historyv1.Event, kind ports.EventKind) bool { return e.Kind == string(kind) }

// Merge returns the summary and the events of a message. It takes the records over, of which there must be at least one.
func Merge(records []*historyv1.Record) (*historyv1.Summary, []*historyv1.Event) {
	slices.SortStableFunc(records, func(a, b *historyv1.Record) int {
		return cmp.Or(cmp.Compare(a.UnixNano, b.UnixNano), cmp.Compare(a.Node, b.Node))
	})
	separateRefused(records)
	s := &historyv1.Summary{MessageId: records[0].MessageId, Keys: mergeKeys(records)}
	var events []*historyv1.Event
	for _, r := range records {
		s.Workflow, s.File, s.Source = cmp.Or(s.Workflow, r.Workflow), cmp.Or(s.File, r.File), cmp.Or(s.Source, r.Source)
		s.ParentId, s.OriginalId = cmp.Or(s.ParentId, r.ParentId), cmp.Or(s.OriginalId, r.OriginalId)
		s.HasPayload = s.HasPayload || r.HasPayload || r.HasCorrection
		for _, e := range r.Events {
			e.Node, e.Term = r.Node, r.Term
		}
		events = append(events, r.Events...)
	}
	events = withoutNeedlessEnds(withoutRepeatedEdits(withoutFinishedStarts(order(withOneRebuilt(events)))))
	s.ReceivedUnixNano = records[0].ReceivedUnixNano
	if first := slices.IndexFunc(events, func(e *historyv1.Event) bool { return is(e, ports.EventReceived) }); first >= 0 {
		s.ReceivedUnixNano = events[first].UnixNano
	}
	summarize(s, events)
	return s, events
}

// mirrorPrecision is how far the time of arrival in the mirror can be from the exact one, in nanoseconds.
const mirrorPrecision = 1e6

// withOneRebuilt keeps a reconstructed reception only if no node has recorded that reception or an earlier one.
func withOneRebuilt(events []*historyv1.Event) []*historyv1.Event {
	var rebuilt *historyv1.Event
	events = slices.DeleteFunc(events, func(e *historyv1.Event) bool {
		if e.Rebuilt && (rebuilt == nil || e.UnixNano < rebuilt.UnixNano) {
			rebuilt = e
		}
		return e.Rebuilt
	})
	if rebuilt == nil || slices.ContainsFunc(events, func(e *historyv1.Event) bool {
		return is(e, ports.EventReceived) && e.UnixNano <= rebuilt.UnixNano+mirrorPrecision
	}) {
		return events
	}
	rebuilt.Node, rebuilt.Term = "", "" // they are those of the node that has reconstructed it
	return slices.Insert(events, 0, rebuilt)
}

// order sorts events by their terms, because the clocks of nodes differ, and then by time. If an event has no term, time alone decides.
func order(events []*historyv1.Event) []*historyv1.Event {
	byTerm := !slices.ContainsFunc(events, func(e *historyv1.Event) bool { return e.Term == "" && !e.Rebuilt })
	slices.SortStableFunc(events, func(a, b *historyv1.Event) int {
		if byTerm && a.Term != b.Term {
			return cmp.Or(cmp.Compare(termNumber(a.Term), termNumber(b.Term)), cmp.Compare(a.Term, b.Term))
		}
		return cmp.Compare(a.UnixNano, b.UnixNano)
	})
	return events
}

func termNumber(term string) uint64 {
	text, _, _ := strings.Cut(term, ":")
	number, _ := strconv.ParseUint(text, 10, 64) // 0 for no term
	return number
}

// attempt identifies one call of a step.
type attempt struct {
	node, step string
	began      int64
}

// withoutFinishedStarts removes the start of each step whose result is known.
func withoutFinishedStarts(events []*historyv1.Event) []*historyv1.Event {
	finished := map[attempt]bool{}
	for _, e := range events {
		if is(e, ports.EventService) || is(e, ports.EventProduce) {
			finished[attempt{e.Node, e.Step, e.UnixNano - e.TookNanos}] = true
		}
	}
	return slices.DeleteFunc(events, func(e *historyv1.Event) bool {
		return is(e, ports.EventStarted) && finished[attempt{e.Node, e.Step, e.UnixNano}]
	})
}

// sameEdit is how far the modification time of a file can be from the time of its edit, in nanoseconds.
const sameEdit = 5e9

// withoutRepeatedEdits removes each edit of a file that is in the timeline already. A node also finds the files that it has changed for a
// named operator, and finds an edit again after a restart.
func withoutRepeatedEdits(events []*historyv1.Event) []*historyv1.Event {
	var kept []*historyv1.Event
	for _, e := range events {
		if e.Action == ActionEdit && e.Operator != FileEditor {
			kept = append(kept, e)
		}
	}
	return slices.DeleteFunc(events, func(e *historyv1.Event) bool {
		if e.Action != ActionEdit || e.Operator != FileEditor {
			return false
		}
		repeated := slices.ContainsFunc(kept, func(k *historyv1.Event) bool {
			return k.Node == e.Node && max(k.UnixNano-e.UnixNano, e.UnixNano-k.UnixNano) < sameEdit
		})
		if !repeated {
			kept = append(kept, e)
		}
		return repeated
	})
}

// withoutNeedlessEnds removes the substitute for a lost end if the real end precedes it. That record may arrive later, when its node returns.
func withoutNeedlessEnds(events []*historyv1.Event) []*historyv1.Event {
	for i := len(events) - 1; i > 0; i-- {
		replaced := outcomesReplacedBy(events[i])
		if replaced == nil {
			continue
		}
		before := &historyv1.Summary{}
		summarize(before, events[:i])
		if !slices.Contains(replaced, before.Outcome) {
			events = slices.Delete(events, i, i+1)
		}
	}
	return events
}

// outcomesReplacedBy returns the outcomes that the substitute for a lost end may follow, or nil for any other event.
func outcomesReplacedBy(e *historyv1.Event) []string {
	switch {
	case e.Outcome == string(OutcomeFinished):
		return OpenOutcomes()
	case is(e, ports.EventEnd) && e.Detail == LostFailure:
		return []string{string(ports.OutcomeInFlight)}
	}
	return nil
}

// summarize sets what the events say about a message.
func summarize(s *historyv1.Summary, events []*historyv1.Event) {
	var outcome ports.Outcome
	var turnedAway ports.Outcome // the outcome of a delivery that changed nothing
	split := false
	for _, e := range events {
		s.UpdatedUnixNano = max(s.UpdatedUnixNano, e.UnixNano)
		if e.Node != "" && !slices.Contains(s.Nodes, e.Node) {
			s.Nodes = append(s.Nodes, e.Node)
		}
		switch ended := ports.Outcome(e.Outcome); {
		case ended == ports.OutcomeRepeat:
			turnedAway = ended
			s.Repeats++
			continue
		case ended == ports.OutcomeRefused:
			turnedAway = ended
			continue
		case ended == ports.OutcomeInFlight, ended == ports.OutcomeReturned && outcome != "" && outcome != ports.OutcomeInFlight:
			outcome = cmp.Or(outcome, ended) // a node that stops also leaves or returns the repeat of a message that has ended
			continue
		case ended != "":
			outcome = ended
		case is(e, ports.EventSplit):
			split = true
		case is(e, ports.EventResumed), is(e, ports.EventStarted), is(e, ports.EventRetried), is(e, ports.EventService), is(e, ports.EventProduce):
			if outcome != ports.OutcomeDropped { // a forced drop interrupts a step
				outcome = ports.OutcomeInFlight
			}
		}
		s.Error = cmp.Or(e.Error, s.Error)
		if is(e, ports.EventProduce) {
			s.Answer, s.Destination = cmp.Or(e.Answer, s.Answer), cmp.Or(e.Destination, s.Destination)
		}
	}
	if outcome == ports.OutcomeInFlight && events[len(events)-1].Outcome == string(ports.OutcomeRepeat) {
		outcome = ports.OutcomeRepeat // the mirror has it as ended, but the record of that end is missing
	}
	switch {
	case outcome == OutcomeFinished:
		s.Error = ""
	case outcome != ports.OutcomeDelivered && outcome != ports.OutcomeFiltered && outcome != ports.OutcomePartial:
	case split:
		outcome = ports.OutcomePartial
	default:
		s.Error = ""
	}
	s.Outcome = string(cmp.Or(outcome, turnedAway, ports.OutcomeInFlight))
}

// mergeKeys returns the distinct values of each key, sorted by the names of the keys.
func mergeKeys(records []*historyv1.Record) (keys []*historyv1.Key) {
	certain := map[string]bool{}
	for _, r := range records {
		for _, key := range r.Keys {
			certain[key.Name] = certain[key.Name] || !r.KeysUncertain
		}
	}
	seen := map[[2]string]bool{}
	for _, r := range records {
		for _, key := range r.Keys {
			if r.KeysUncertain && certain[key.Name] {
				continue
			}
			i, found := slices.BinarySearchFunc(keys, key.Name, func(k *historyv1.Key, name string) int { return cmp.Compare(k.Name, name) })
			if !found {
				keys = slices.Insert(keys, i, &historyv1.Key{Name: key.Name})
			}
			for _, value := range key.Values {
				if pair := [2]string{key.Name, value}; !seen[pair] {
					seen[pair], keys[i].Values = true, append(keys[i].Values, value)
				}
			}
		}
	}
	return keys
}

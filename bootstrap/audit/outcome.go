package audit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"
)

// The outcomes of a change.
const (
	Done    = "done"
	Failed  = "failed"
	Unknown = "unknown"
	// Partial is the outcome of a change that is done for only some of its messages.
	Partial = "partial"
)

// Further outcomes of a message. It can also have the other outcomes of a retry.
const (
	Refused    = "refused"
	NotStarted = "not started"
	UnderWay   = "under way"
	// Released is that of a released message that waits for its turn, like any other message of its line.
	Released = "released"
	// StillWaiting is that of a message which waits for an operator again, after its master has crashed or stopped during the change.
	StillWaiting = "still waiting"
	// NotSaved is that of an edit which the next master lacks. The node that has crashed may bring it when it returns.
	NotSaved = "not saved"
	// left is that of a message which a master has left to the next one.
	left = "left"
)

func isDone(m *auditv1.Subject) bool {
	return m.Outcome == Done || m.Outcome == Released || m.Outcome == "done before" || m.Outcome == "group closed"
}

// isUnknown includes a message that a master has left to the next one.
func isUnknown(m *auditv1.Subject) bool {
	return m.Outcome == Unknown || m.Outcome == UnderWay || m.Outcome == left
}

// isFinal reports whether a message has a result that no later entry replaces.
func isFinal(m *auditv1.Subject) bool {
	return m.Outcome != "" && m.Outcome != NotStarted && m.Outcome != UnderWay
}

// outcomeOf returns the outcome of a change with these messages.
func outcomeOf(messages []*auditv1.Subject) string {
	switch {
	case slices.ContainsFunc(messages, isUnknown):
		return Unknown
	case !slices.ContainsFunc(messages, isDone):
		return Failed
	case slices.ContainsFunc(messages, func(m *auditv1.Subject) bool { return !isDone(m) }):
		return Partial
	}
	return Done
}

// countsOf returns a text such as "25 done, 40 not started".
func countsOf(messages []*auditv1.Subject) string {
	counts := map[string]int{}
	for _, m := range messages {
		counts[m.Outcome]++
	}
	var texts []string
	for _, outcome := range slices.Sorted(maps.Keys(counts)) {
		texts = append(texts, fmt.Sprint(counts[outcome], " ", outcome))
	}
	return strings.Join(texts, ", ")
}

// listed collects the entries of one change.
type listed struct {
	change *auditv1.Entry
	// position has the index of each message in change.Messages.
	position map[string]int
}

// put adds a message, or replaces its earlier result. One that is done stays so, although a later batch that names it again is refused.
// A master that was frozen may leave a message to the next one after that has recorded the result. An erased message has no id.
func (l *listed) put(m *auditv1.Subject) {
	m.Hashes, m.Evidence = nil, ""
	if i, found := l.position[m.MessageId]; found && m.MessageId != "" {
		earlier := l.change.Messages[i]
		isLate := m.Outcome == left && !isUnknown(earlier)
		if !isDone(earlier) && !isLate {
			l.change.Messages[i] = m
		}
		return
	}
	l.position[m.MessageId] = len(l.change.Messages)
	l.change.Messages = append(l.change.Messages, m)
}

// add applies an entry of the change. Entries must be added in the order in which they were written.
func (l *listed) add(entry *auditv1.Entry) {
	c, isChange := l.change, entry.Command != ""
	c.Erased = c.Erased || entry.Erased
	c.Outcome, c.Result = cmp.Or(entry.Outcome, c.Outcome), cmp.Or(entry.Result, c.Result)
	for _, m := range entry.Messages {
		if isChange && entry.Sequence != 0 { // earlier versions record no results of messages
			m.Outcome = cmp.Or(entry.Outcome, Unknown)
		}
		if isChange || m.Outcome != "" {
			l.put(m)
		}
	}
}

// finish derives the outcome of the change from those of its messages.
func (l *listed) finish() *auditv1.Entry {
	c := l.change
	c.Outcome = cmp.Or(c.Outcome, Unknown)
	if len(c.Messages) > 0 && c.Messages[0].Outcome != "" {
		c.Outcome = outcomeOf(c.Messages)
		if len(c.Messages) > 1 {
			c.Result = countsOf(c.Messages)
		}
	}
	c.Messages = slices.DeleteFunc(c.Messages, func(m *auditv1.Subject) bool { return m.MessageId == "" })
	return c
}

// changesOf returns the changes among the entries of a day, with their outcomes, the newest first. It modifies the entries.
func changesOf(entries []*auditv1.Entry) (changes []*auditv1.Entry) {
	isOutcome := func(e *auditv1.Entry) bool { return e.Command == "" }
	slices.SortStableFunc(entries, func(a, b *auditv1.Entry) int { return cmp.Compare(a.Sequence, b.Sequence) })
	byChange, byEntry := map[uint64]*listed{}, map[uint64]*listed{}
	for _, e := range entries {
		if isOutcome(e) {
			continue
		}
		id := cmp.Or(e.Continues, e.Id)
		if byChange[id] == nil {
			change := &auditv1.Entry{Id: id, UnixNano: e.UnixNano, Node: e.Node, Who: e.Who, Command: e.Command, Reason: e.Reason, Edits: e.Edits}
			byChange[id] = &listed{change, map[string]int{}}
		}
		byEntry[e.Id] = byChange[id]
	}
	for _, e := range entries {
		if l := byEntry[cmp.Or(e.OutcomeOf, e.Id)]; l != nil {
			l.add(e)
		}
	}
	for _, l := range byChange {
		changes = append(changes, l.finish())
	}
	slices.SortFunc(changes, func(a, b *auditv1.Entry) int {
		return cmp.Or(cmp.Compare(b.UnixNano, a.UnixNano), cmp.Compare(a.Id, b.Id))
	})
	return changes
}

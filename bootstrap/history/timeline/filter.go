package timeline

import (
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/logid"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// Matches reports whether a message meets the conditions of a search, apart from those on its time of arrival. The outcomes repeat and
// refused also match a message that has another outcome, if one of its deliveries ended that way.
func Matches(q *historyv1.SearchHistoryRequest, s *historyv1.Summary, events []*historyv1.Event) bool {
	switch {
	case q.Workflow != "" && q.Workflow != s.Workflow,
		!InSet(q.Workflows, s.Workflow),
		q.File != "" && q.File != s.File,
		len(q.Ids) > 0 && !HasID(q.Ids, s.MessageId),
		q.ParentId != "" && q.ParentId != s.ParentId && q.ParentId != s.OriginalId && !slices.Contains(Sources(events), q.ParentId),
		q.Text != "" && !PatternOf(q).Finds(s.MessageId, s.File, s.Keys):
		return false
	}
	for _, key := range q.Keys {
		if name, value, _ := strings.Cut(key, "="); !HasKey(s.Keys, name, value) {
			return false
		}
	}
	if q.Outcome == string(ports.OutcomeRepeat) || q.Outcome == string(ports.OutcomeRefused) {
		return slices.ContainsFunc(events, func(e *historyv1.Event) bool { return e.Outcome == q.Outcome })
	}
	if s.Item != nil && q.Outcome == string(ports.OutcomeDelivered) { // a message is also delivered if a service has filtered this item
		return q.Outcome == s.Item.Outcome
	}
	return q.Outcome == "" || q.Outcome == s.Outcome || q.Outcome == s.Item.GetOutcome()
}

// HasID reports whether a list has an id or its digest.
func HasID(list []string, id string) bool {
	return slices.Contains(list, id) || slices.ContainsFunc(list, func(text string) bool { return logid.IsDigestOf(text, id) })
}

// InSet reports whether a set allows a workflow. A nil set allows all.
func InSet(set *historyv1.WorkflowSet, workflow string) bool {
	return set == nil || slices.Contains(set.Ids, workflow)
}

// Sources returns the messages that have written the members of a message from a queue.
func Sources(events []*historyv1.Event) (ids []string) {
	for _, e := range events {
		if is(e, ports.EventMember) {
			ids = append(ids, e.RelatedId)
		}
	}
	return ids
}

// HasKey reports whether the key with a name has a value. An empty name stands for any key.
func HasKey(keys []*historyv1.Key, name, value string) bool {
	return slices.ContainsFunc(keys, func(k *historyv1.Key) bool { return (name == "" || k.Name == name) && slices.Contains(k.Values, value) })
}

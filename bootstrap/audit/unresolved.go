package audit

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"
)

// unresolvedDays is how many of the latest days with entries Unresolved reads.
const unresolvedDays = 2

// Unresolved is a message of a change whose node has recorded no result for it.
type Unresolved struct {
	// Command, Node and Who are those of the change.
	Command, Node, Who string
	// Began is when that node recorded that it would act on the message, by its clock.
	Began time.Time
	// Subject has the latest result of the message, if there is one.
	*auditv1.Subject

	entry *auditv1.Entry
	// sequence is that of the latest entry about the message.
	sequence int64
}

// Unresolved returns the messages whose results another node, or an earlier process of this one, has not recorded, and those that a master
// has left to the next or found NotSaved. It leaves out a message that a later change names, because its state may be the result of that one.
func (t *Trail) Unresolved(ctx context.Context) ([]Unresolved, error) {
	t.Sync(ctx)
	var entries []*auditv1.Entry
	err := t.use(ctx, func(s *store) error {
		dates := slices.Sorted(maps.Keys(s.days))
		for _, date := range dates[max(0, len(dates)-unresolvedDays):] {
			some, _, err := s.read(date)
			if err != nil {
				return err
			}
			entries = append(entries, some...)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(unresolvedOf(entries), func(u Unresolved) bool {
		return u.entry.Node == t.options.Node && u.entry.Sequence >= t.began && u.Outcome != left
	}), nil
}

func unresolvedOf(entries []*auditv1.Entry) []Unresolved {
	slices.SortStableFunc(entries, func(a, b *auditv1.Entry) int { return cmp.Compare(a.Sequence, b.Sequence) })
	latest := map[string]Unresolved{}
	for _, e := range entries {
		for _, m := range e.Messages {
			u, found := latest[m.MessageId]
			switch {
			case m.MessageId == "" || e.Sequence == 0: // erased, or of a version that records no results of messages
			case e.Command != "" && e.Outcome == "":
				latest[m.MessageId] = Unresolved{e.Command, e.Node, e.Who, time.Unix(0, e.Sequence), m, e, e.Sequence}
			case e.Command == "" && (!found || u.entry.Id != e.OutcomeOf): // the late result of an earlier change
			case e.Command == "" && (isUnknown(m) || m.Outcome == NotSaved):
				u.Subject, u.sequence = m, e.Sequence
				latest[m.MessageId] = u
			default:
				delete(latest, m.MessageId)
			}
		}
	}
	return slices.Collect(maps.Values(latest))
}

// Resolve records results for unresolved messages. The Index of a result is the position of its message.
func (t *Trail) Resolve(ctx context.Context, messages []Unresolved, results []Result) {
	changes, reports := map[uint64]*Change{}, map[uint64][]Result{}
	for _, r := range results {
		u := messages[r.Index]
		t.mu.Lock()
		t.sequence = max(t.sequence, u.sequence) // the clock of the other node may be ahead
		t.mu.Unlock()
		id := u.entry.Id
		c := cmp.Or(changes[id], &Change{trail: t, unixNano: u.entry.UnixNano})
		r.Index = len(c.messages)
		c.messages, c.entryOf = append(c.messages, u.Subject), append(c.entryOf, id)
		changes[id], reports[id] = c, append(reports[id], r)
	}
	for id, c := range changes {
		c.Report(ctx, reports[id]...)
	}
}

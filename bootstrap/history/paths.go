package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/history/journey"
	"github.com/understudy-ha/understudy/bootstrap/history/store"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// This file gives package journey its records.

// traceTimeout is how long one query follows messages. The paths are incomplete after that.
const traceTimeout = 3 * time.Second

// maxLookups is how many members of one message are checked for a drop.
const maxLookups = 1000

// Paths returns the recorded journey of each message, or of its item. With fresh it first fetches the latest records of all nodes.
func (h *History) Paths(ctx context.Context, messages []*historyv1.Summary, fresh bool) (paths []*journey.Path, err error) {
	_, err = h.read(ctx, fresh, func(view *store.View) {
		ctx, cancel := context.WithTimeout(ctx, traceTimeout)
		defer cancel()
		records := newJourneyRecords(ctx, view)
		var ids []string
		for _, m := range messages {
			ids = append(ids, m.MessageId)
		}
		records.load(ids...)
		for _, m := range messages {
			paths = append(paths, journey.Trace(records, m.MessageId, m.Item.GetValue()))
		}
	})
	return paths, err
}

// Successor returns the id of the message that a queue has made of a member, or "" if none is recorded. writer has written the member.
func (h *History) Successor(ctx context.Context, writer, member string) (id string, err error) {
	_, err = h.read(ctx, false, func(view *store.View) {
		records := newJourneyRecords(ctx, view)
		if id = queues.MessageID(member); records.Message(id, "") == nil {
			id = records.Group([]string{writer}, member)
		}
	})
	return id, cmp.Or(err, ctx.Err())
}

// journeyRecords implements journey.Records for one query. When its context has ended, it reads nothing more.
type journeyRecords struct {
	ctx  context.Context // it is that of the query
	view *store.View
	// merged has nil for an id without records.
	merged  map[string]*journey.Message
	records map[string][]*historyv1.Record
	// troubled has the results of troubledOf by writer. It is nil before the first call.
	troubled map[string][]string
}

func newJourneyRecords(ctx context.Context, view *store.View) *journeyRecords {
	return &journeyRecords{ctx: ctx, view: view, merged: map[string]*journey.Message{"": nil}, records: map[string][]*historyv1.Record{}}
}

// load reads messages together, which is much cheaper than one by one.
func (j *journeyRecords) load(ids ...string) {
	var missing []string
	for _, id := range ids {
		if _, known := j.merged[id]; !known && j.ctx.Err() == nil {
			j.merged[id], missing = nil, append(missing, id)
		}
	}
	for id, records := range recordsOf(j.view, missing) {
		summary, events := timeline.Merge(records)
		j.merged[id], j.records[id] = &journey.Message{Summary: summary, Events: events}, records
	}
}

func (j *journeyRecords) Message(id, value string) *journey.Message {
	j.load(id)
	m := j.merged[id]
	if m != nil {
		m.Item = itemOf(j.view, j.records[id], "", value)
	}
	return m
}

// Group also accepts a group without the ids of its members, as releases up to 0.6.0 record it, if the writer has written only this member.
func (j *journeyRecords) Group(writers []string, member string) (group string) {
	for _, writer := range writers {
		if j.ctx.Err() != nil {
			break
		}
		isOnly := j.merged[writer] != nil && j.merged[writer].Answer == member
		j.view.Find([]store.Term{store.RelatedTerm(store.TextTerm(writer))}, store.Containing(writer), func(r *historyv1.Record) {
			for _, e := range r.Events {
				isLink := e.Kind == string(ports.EventMember) && e.RelatedId == writer
				if isLink && (slices.Contains(e.MemberIds, member) || isOnly && len(e.MemberIds) == 0 && j.writes(writer) == 1) {
					group = r.MessageId
				}
			}
		})
	}
	return group
}

// writes counts the answers that a loaded message has got.
func (j *journeyRecords) writes(id string) (n int) {
	for _, e := range j.merged[id].Events {
		if e.Kind == string(ports.EventProduce) && e.Answer != "" {
			n++
		}
	}
	return n
}

func (j *journeyRecords) Successors(writer string) (ids []string, more bool) {
	related, _ := newSearch(&historyv1.SearchHistoryRequest{ParentId: writer, Limit: journey.MaxStages}) // the request is valid
	found, cursor := related.run(j.ctx, j.view)
	ids = j.touchedMembers(writer)
	if cursor != "" {
		ids = append(ids, j.troubledOf(writer)...)
	}
	for _, m := range slices.Backward(found) {
		if m.ParentId != writer && m.OriginalId != writer {
			ids = append(ids, m.MessageId)
		}
	}
	j.load(ids...)
	return ids, cursor != "" || j.ctx.Err() != nil
}

// touchedMembers returns the members of a loaded writer that have records, which only an operator's action leaves.
func (j *journeyRecords) touchedMembers(writer string) (ids []string) {
	for _, r := range j.records[writer] {
		for _, result := range r.PartResults {
			if queues.NameOf(result.Answer) != "" && len(ids) < maxLookups {
				ids = append(ids, result.Answer)
			}
		}
	}
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	j.load(ids...)
	return slices.DeleteFunc(ids, func(id string) bool { return j.merged[id] == nil })
}

// troubledOf returns the successors of a writer among the newest failed and held messages. That is cheaper than reading all successors.
func (j *journeyRecords) troubledOf(writer string) []string {
	if j.troubled != nil {
		return j.troubled[writer]
	}
	var ids []string
	for _, outcome := range []ports.Outcome{ports.OutcomeFailed, ports.OutcomeHeld, ports.OutcomeOnError} {
		newest, _ := newSearch(&historyv1.SearchHistoryRequest{Outcome: string(outcome), Limit: journey.MaxStages}) // the request is valid
		found, _ := newest.run(j.ctx, j.view)
		for _, m := range found {
			ids = append(ids, m.MessageId)
		}
	}
	j.load(ids...)
	j.troubled = map[string][]string{}
	for _, id := range ids {
		if m := j.merged[id]; m != nil {
			for _, source := range timeline.Sources(m.Events) {
				j.troubled[source] = append(j.troubled[source], id)
			}
		}
	}
	return j.troubled[writer]
}

package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/retention"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file handles deliveries whose ids were used before.

const (
	// Not every sender tries again, so only maxReturns are kept, and a new master discards those older than maxReturnAge.
	maxReturns   = 10_000
	maxReturnAge = 7 * 24 * time.Hour
)

// earlier returns nil unless the id of the task went back to its source before.
func (t *task) earlier() *record.Return {
	return record.ParseReturn(t.loop.term.notes.get(record.ReturnNote, t.id))
}

// IsReturned reports whether a message went back to its source, and its record is kept for a repeat.
func (t *Term) IsReturned(id string) bool {
	t.notes.mu.Lock()
	defer t.notes.mu.Unlock()
	_, found := t.notes.returns[id]
	return found
}

// rememberReturned performs flow.RememberReturned.
func (t *task) rememberReturned(e *flow.RememberReturned) {
	term, envelope := t.loop.term, &t.payload.Envelope
	loaded := t.payload.Batches() != nil || !t.payload.Saved().IsEmpty()
	if t.anonymous || !loaded {
		return
	}
	e.Occurrence, e.Layout, e.SplitAt, e.Labelled = envelope.Occurrence, envelope.Layout, envelope.SplitAt, envelope.Labelled
	e.NamedByContent = envelope.NamedByContent
	if t.record == nil { // a resumed message may have passed its first services in another version of the file
		e.Route = envelope.Route
	}
	if t.returned = true; e.Complete {
		term.ForgetNotes(t.id)
	} else {
		e.NotedSends = envelope.NotedSends
	}
	if e.Commit {
		ctx, cancel := context.WithTimeout(term.Work, term.Grace/4) // a full mirror has no room before the message has left it
		defer cancel()
		note := ports.Note{Of: messageNotes{t}, Key: record.ReturnNote, Text: e.String()}
		if err := term.setNotes(ctx, t.loop.lateWriter, note); err != nil && term.Halted() == nil {
			t.loop.Workflow.Log.Error("the mirror has not recorded that a receiver may have a returned message; another master may not mark its repeat",
				"message-id", t.id, "error", err)
		}
	}
	term.notes.put(t.id, record.ReturnNote, e.String())
	if oldest := term.notes.addReturn(t.id, time.Now()); len(oldest) > 0 {
		term.Background.Go(func() { term.forgetReturns(oldest, func(string) bool { return true }) })
	}
}

// addReturn records when a message was returned. If there are too many, it returns the oldest, which it no longer counts.
func (n *noteTable) addReturn(id string, at time.Time) (oldest []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.returns[id] = at; len(n.returns) <= maxReturns {
		return nil
	}
	oldest = slices.SortedFunc(maps.Keys(n.returns), func(a, b string) int {
		return cmp.Or(n.returns[a].Compare(n.returns[b]), cmp.Compare(a, b))
	})[:maxReturns/10]
	for _, id := range oldest {
		delete(n.returns, id)
	}
	return oldest
}

// inheritReturns takes the returned messages out of the ids of those that have only left notes.
func (t *Term) inheritReturns(entries []ports.Entry, absent map[string]bool) {
	var kept, oldest []string
	for i := range entries {
		memo := record.ParseMemo(entries[i].MessageID)
		if id := memo.MessageID; memo.Key == record.ReturnNote && absent[id] && !retention.Expired(entries[i].Changed, maxReturnAge) {
			delete(absent, id)
			kept, oldest = append(kept, id), append(oldest, t.notes.addReturn(id, entries[i].Changed)...)
		}
	}
	for _, id := range oldest {
		absent[id] = true
	}
	if len(kept) > 0 && t.Finished != nil { // the last master may have crashed between the end of a repeat and the removal of its notes
		t.Background.Go(func() {
			t.forgetReturns(kept, func(id string) bool {
				finished, _ := t.Finished(t.Receiving, id) // after an error the note stays
				return finished
			})
		})
	}
}

// forgetReturns removes the notes of the obsolete ids that are not in flight again.
func (t *Term) forgetReturns(ids []string, obsolete func(id string) bool) {
	for _, id := range ids {
		if t.Receiving.Err() != nil || !obsolete(id) {
			continue
		}
		if claim, _ := t.Table.TryClaim(id); claim != nil {
			if t.Table.Get(id).Status == flow.NotWaiting {
				t.ForgetSplits(id)
				t.ForgetNotes(id)
			}
			claim.Release()
		}
	}
}

// rejectIfReused settles a delivery, and returns true, if its id belongs to an unfinished message with other content.
func (t *task) rejectIfReused() bool {
	if t.digest == "" {
		return false
	}
	if reused := t.loop.term.Table.Differs(t.id, t.digest) || t.delivery.Amendable && t.earlier().Excludes(t.digest); !reused {
		return false
	}
	t.note(&flow.Note{Kind: flow.NoteReused})
	t.outcomeFacts.reused = true
	if t.trail = openTrail(t); t.trail != nil {
		t.trail.recordEnd(t, flow.Outcome{Kind: flow.Returned, Err: component.ErrIDReused})
	}
	t.source.giveBack(component.ErrIDReused)
	return true
}

// failingAmendments returns the Settle for a delivery with Amendable. If its id is taken, it fails as a message of its own, which then
// settles the delivery. The new id contains the digest, so the repeats of an amendment are recognised too.
func (l *Loop) failingAmendments(d *ports.Delivery, ticket record.Ticket) func(context.Context, error) error {
	return func(ctx context.Context, failure error) error {
		settle := (&source{settle: d.Settle}).takeSettle()
		if !errors.Is(failure, component.ErrIDReused) {
			return settle(ctx, failure)
		}
		amendment := *d
		amendment.MessageID, amendment.Amendable, amendment.Memory = d.MessageID+"~"+ports.DigestOf(d.Digest).String(), false, nil
		amendment.Fault = &component.ExplainedError{Reason: component.ErrIDReused.Error(), Err: component.Content(fmt.Errorf(
			"an earlier message with the id %s had other content; a retry delivers this one too. If amendments are usual, add their version "+
				"to message-id; if only a timestamp or the like changes, set repeats: may-differ", d.MessageID))}
		t := l.deliveryTask(&amendment, ticket)
		if claimed, _ := t.tryClaim(); !claimed { // the holder of the claim may wait for this goroutine
			return settle(ctx, flow.NotTaken(errors.New("the same amendment is under way")))
		}
		t.progress.setReceived(time.Now())
		var aside sync.WaitGroup
		aside.Go(func() { l.withWorker(func(w *worker) { w.handle(t) }) }) //nolint:contextcheck // a worker has the context of its loop
		aside.Wait()
		return nil
	}
}

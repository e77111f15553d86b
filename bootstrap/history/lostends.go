package history

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/history/store"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// A crash loses the last records of a node, but not the last changes of the mirror. So each master looks once for the messages that are
// open in the history and finished in the mirror, and gives them timeline.OutcomeFinished. Likewise, a message that is in flight in the
// history, but waits for an operator, becomes failed or held.

// Mirror is what a History asks the mirror of its node.
type Mirror interface {
	// Leads reports whether this node is a master at work. The term is empty without an election.
	Leads() (term string, leads bool)
	// FinishedMessages returns those of the ids that the mirror has as finished.
	FinishedMessages(ctx context.Context, ids []string) ([]string, error)
	// WaitsAs returns ports.OutcomeFailed or ports.OutcomeHeld for a message that waits for an operator, and otherwise "".
	WaitsAs(id string) ports.Outcome
	// Counts returns the counts of the present term, or nil if this node does not lead.
	Counts() Counts
}

const (
	// termInterval is how often a node checks whether it has begun a term.
	termInterval = time.Second
	// maxOpenBlocks and maxOpenMessages bound the search for each open outcome. It begins with the records that were written last.
	maxOpenBlocks, maxOpenMessages = 5000, 20_000
)

const lostEndText = "the mirror has the message as finished, but the record of its outcome was lost, as in a crash"

// watchTerms records the lost ends and hands on the returned messages in each term of this node, until that has succeeded.
func (h *History) watchTerms(ctx context.Context) {
	ticker := time.NewTicker(termInterval)
	defer ticker.Stop()
	done := map[string]bool{}
	for tick := 0; ; tick++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		switch term, leads := h.options.Mirror.Leads(); {
		case !leads:
			h.lostEnds.Store(nil)
			clear(done)
		case !done[term]:
			err := errors.Join(h.recordLostEnds(ctx, term), h.recordLostFailures(ctx, term), h.countLostEnds(ctx), h.handOnReturned(ctx))
			done = map[string]bool{term: err == nil}
		case len(h.LostEnds()) > 0 && tick%recountEvery == 0:
			_ = h.countLostEnds(ctx) // the last count stays
		}
	}
}

func (h *History) recordLostEnds(ctx context.Context, term string) error {
	var candidates []string
	if _, err := h.read(ctx, true, func(view *store.View) { candidates = lastOpen(ctx, view) }); err != nil {
		return err
	}
	for ids := range slices.Chunk(candidates, maxLimit) {
		// The mirror is asked first, so that the history has the end of a message which this node has just finished.
		finished, err := h.options.Mirror.FinishedMessages(ctx, ids)
		if err != nil {
			return err
		}
		_, err = h.read(ctx, false, func(view *store.View) {
			for _, records := range recordsOf(view, finished) {
				if m, _ := timeline.Merge(records); m.Workflow != "" && slices.Contains(timeline.OpenOutcomes(), m.Outcome) {
					h.recordLostEnd(m, term, timeline.OutcomeFinished, lostEndText)
				}
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (h *History) recordLostFailures(ctx context.Context, term string) error {
	var candidates map[string]bool
	if _, err := h.read(ctx, false, func(view *store.View) { candidates = lastWithOutcome(ctx, view, string(ports.OutcomeInFlight)) }); err != nil {
		return err
	}
	// The engine is asked first, so that the history has the end of a message which has just failed on this node.
	waiting := map[string]ports.Outcome{}
	for id := range candidates {
		if outcome := h.options.Mirror.WaitsAs(id); outcome != "" {
			waiting[id] = outcome
		}
	}
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(waiting)), maxLimit) {
		_, err := h.read(ctx, false, func(view *store.View) {
			for _, records := range recordsOf(view, ids) {
				m, _ := timeline.Merge(records)
				// An operator may have retried the message meanwhile.
				stillWaits := h.options.Mirror.WaitsAs(m.MessageId) == waiting[m.MessageId]
				if m.Workflow != "" && m.Outcome == string(ports.OutcomeInFlight) && stillWaits {
					h.recordLostEnd(m, term, waiting[m.MessageId], timeline.LostFailure)
				}
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (h *History) recordLostEnd(m *historyv1.Summary, term string, outcome ports.Outcome, detail string) {
	subject := ports.Subject{
		MessageID: m.MessageId, Workflow: m.Workflow, Term: term, Received: time.Unix(0, m.ReceivedUnixNano), Parent: m.ParentId, Original: m.OriginalId,
	}
	h.Open(subject).Add(ports.Event{Kind: ports.EventEnd, Outcome: outcome, Detail: detail})
}

// lastOpen returns the ids of the messages with a record that leaves them open. Later records may have ended them.
func lastOpen(ctx context.Context, view *store.View) []string {
	all := map[string]bool{}
	for _, outcome := range timeline.OpenOutcomes() {
		maps.Copy(all, lastWithOutcome(ctx, view, outcome))
	}
	return slices.Sorted(maps.Keys(all))
}

func lastWithOutcome(ctx context.Context, view *store.View, outcome string) map[string]bool {
	ids, blocks := map[string]bool{}, 0
	for _, segment := range slices.Backward(view.Segments) {
		for _, block := range slices.Backward(view.Blocks(segment, []store.Term{store.StateTerm("", outcome)})) {
			if blocks++; blocks > maxOpenBlocks || len(ids) >= maxOpenMessages || ctx.Err() != nil {
				return ids
			}
			for _, r := range view.Read(segment, block, nil) {
				if r.Workflow != "" && len(r.Events) > 0 && timeline.OutcomeOf(r) == outcome {
					ids[r.MessageId] = true
				}
			}
		}
	}
	return ids
}

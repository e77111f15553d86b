package history

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/history/store"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/internal/logid"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

const (
	// catchUpTimeout is how long a query waits for the latest records of other nodes.
	catchUpTimeout = time.Second
	// searchTimeout is how long a search reads before it returns what it has, with a cursor.
	searchTimeout = 5 * time.Second
	// confirmTimeout is how long an erasure waits for the other nodes.
	confirmTimeout = 20 * time.Second
	// The limits of an answer: related messages, events of a timeline, and values of one key in a list.
	maxRelated, maxShownEvents, maxListedValues = 100, 5000, 20
)

// read calls do with a view. With fresh, that has the latest records of all nodes. It returns why the view may be incomplete.
func (h *History) read(ctx context.Context, fresh bool, do func(*store.View)) (warnings []string, err error) {
	defer ports.Recover("reading of the history", &err)
	s, err := h.ready(ctx)
	if err != nil {
		return nil, err
	}
	select {
	case h.queries <- struct{}{}:
		defer func() { <-h.queries }()
	case <-ctx.Done():
		return nil, fmt.Errorf("the history is busy with other searches: %w", ctx.Err())
	}
	if fresh {
		warnings = h.peers.catchUp(ctx, catchUpTimeout)
	}
	view := s.View()
	defer view.Close()
	do(view)
	if err := view.Err(); err != nil {
		warnings = append(warnings, "some records cannot be read: "+err.Error())
	}
	if problem := h.Problem(); problem != "" {
		warnings = append(warnings, problem)
	}
	return warnings, nil
}

// Search returns the newest messages that match a request with the keys that they have tracked themselves.
func (h *History) Search(ctx context.Context, request *historyv1.SearchHistoryRequest) (*historyv1.SearchHistoryResponse, error) {
	return h.search(ctx, request, false)
}

// SearchThroughQueues is Search, but also finds a message by an inherited key, unless it finds the message that this key comes from.
func (h *History) SearchThroughQueues(ctx context.Context, request *historyv1.SearchHistoryRequest) (*historyv1.SearchHistoryResponse, error) {
	return h.search(ctx, request, true)
}

func (h *History) search(ctx context.Context, request *historyv1.SearchHistoryRequest, withHeirs bool) (*historyv1.SearchHistoryResponse, error) {
	s, err := newSearch(request)
	if err != nil {
		return nil, err
	}
	out := &historyv1.SearchHistoryResponse{NodeId: h.options.Node}
	warnings, err := h.read(ctx, true, func(view *store.View) {
		if withHeirs && !s.addHeirs(ctx, view) {
			out.Warnings = append(out.Warnings, heirsIncomplete)
		}
		ctx, cancel := context.WithTimeout(ctx, searchTimeout)
		defer cancel()
		if out.Messages, out.Cursor = s.run(ctx, view); out.Cursor != "" && len(out.Messages) < s.limit {
			out.Warnings = append(out.Warnings, "the search has used up its time; continue with its cursor, or add conditions")
		}
		out.Warnings = append(out.Warnings, gaps(view, request.SinceUnixNano, cmp.Or(request.UntilUnixNano, math.MaxInt64))...)
		names := request.Text != "" || request.File != "" || len(request.Keys)+len(request.Ids) > 0
		if out.Cursor == "" && (!names || len(out.Messages) == 0) {
			out.Warnings = append(out.Warnings, evictions(view, request.Workflow, request.SinceUnixNano)...)
		}
	})
	if err != nil {
		return nil, err
	}
	shortenKeys(out.Messages...)
	out.Warnings = append(out.Warnings, warnings...)
	return out, nil
}

func shortenKeys(messages ...*historyv1.Summary) {
	for _, m := range messages {
		for _, key := range m.Keys {
			key.Values = key.Values[:min(len(key.Values), maxListedValues)]
		}
	}
}

// gaps returns a warning for each node that lost events in a range of time.
func gaps(view *store.View, since, until int64) (warnings []string) {
	type loss struct {
		events   uint64
		from, to int64
	}
	losses := map[string]loss{}
	view.Find([]store.Term{store.GapTerm}, nil, func(r *historyv1.Record) {
		if l := losses[r.Node]; r.Gap != nil && r.UnixNano >= since && r.ReceivedUnixNano <= until {
			losses[r.Node] = loss{l.events + r.Gap.Events, min(cmp.Or(l.from, math.MaxInt64), r.ReceivedUnixNano), max(l.to, r.UnixNano)}
		}
	})
	format := func(nanos int64) string { return time.Unix(0, nanos).Format(time.RFC3339) }
	for _, node := range slices.Sorted(maps.Keys(losses)) {
		l := losses[node]
		warnings = append(warnings, fmt.Sprintf("node %s could not record %d events between %s and %s", node, l.events, format(l.from), format(l.to)))
	}
	return warnings
}

// evictions returns a warning if a workflow or, with "", any workflow has lost records since a time for lack of space.
func evictions(view *store.View, workflow string, since int64) []string {
	var texts []string
	for name, until := range view.Evicted() {
		if until >= since && (workflow == "" || name == "" || name == workflow) {
			texts = append(texts, cmp.Or(name, "any workflow")+" up to "+time.Unix(0, until).Format(time.RFC3339))
		}
	}
	if slices.Sort(texts); len(texts) == 0 {
		return nil
	}
	return []string{"the history is full (history.max.size), and has deleted records of " + strings.Join(texts, ", ")}
}

// Summaries returns the summaries of the messages that this node has records of, by their ids. It asks no other node, and returns nil if h
// is nil or cannot be read.
func (h *History) Summaries(ctx context.Context, ids []string) map[string]*historyv1.Summary {
	summaries := h.WholeSummaries(ctx, ids)
	for _, summary := range summaries {
		shortenKeys(summary)
	}
	return summaries
}

// WholeSummaries is Summaries with all values of the business keys.
func (h *History) WholeSummaries(ctx context.Context, ids []string) (summaries map[string]*historyv1.Summary) {
	if h == nil || len(ids) == 0 {
		return nil
	}
	texts := idTexts(ids)
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	_, _ = h.read(ctx, false, func(view *store.View) { // the caller can do without them
		records := recordsOf(view, texts)
		summaries = make(map[string]*historyv1.Summary, len(records))
		for i, id := range ids {
			if found := records[texts[i]]; len(found) > 0 && summaries[id] == nil {
				summaries[id], _ = timeline.Merge(found)
			}
		}
	})
	return summaries
}

func idTexts(ids []string) []string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = idText(id)
	}
	return texts
}

// WithKeyWords returns those of some messages that have a text as words of a business key. It reads only their records, so a text that
// most other messages have costs nothing more. It asks no other node.
func (h *History) WithKeyWords(ctx context.Context, ids []string, text string) (found []string, err error) {
	texts := idTexts(ids)
	pattern := timeline.PatternOf(&historyv1.SearchHistoryRequest{Text: text, Match: timeline.MatchWords})
	_, err = h.read(ctx, false, func(view *store.View) {
		wanted, terms := idTerms(texts)
		var candidates []string
		view.Find(terms, store.OfMessages(wanted), func(r *historyv1.Record) {
			if pattern.FindsKey(r.Keys) {
				candidates = append(candidates, r.MessageId)
			}
		})
		records := recordsOf(view, candidates)
		for i, id := range ids {
			if own := records[texts[i]]; len(own) > 0 {
				if summary, _ := timeline.Merge(own); pattern.FindsKey(summary.Keys) { // the keys of a refused delivery do not count
					found = append(found, id)
				}
			}
		}
	})
	return found, err
}

// Show returns the timeline of a message. With request.Payload it also returns the encoded message, or nil if that was not kept.
func (h *History) Show(ctx context.Context, request *historyv1.ShowHistoryRequest) (out *historyv1.ShowHistoryResponse, payload []byte, err error) {
	id, out := idText(request.MessageId), &historyv1.ShowHistoryResponse{NodeId: h.options.Node}
	related, err := newSearch(&historyv1.SearchHistoryRequest{ParentId: id, Limit: maxRelated})
	if err != nil {
		return nil, nil, err
	}
	warnings, err := h.read(ctx, true, func(view *store.View) {
		records := recordsOf(view, []string{id})[id]
		if len(records) == 0 {
			out.Warnings = evictions(view, "", 0)
			return
		}
		out.Message, out.Events = timeline.Merge(records)
		value := timeline.PatternOf(&historyv1.SearchHistoryRequest{Text: request.Value, Match: timeline.MatchWords}).Value(out.Message.Keys)
		out.Message.Item = itemOf(view, records, "", value)
		out.Related, _ = related.run(ctx, view)
		until := out.Message.UpdatedUnixNano
		if out.Message.Outcome == string(ports.OutcomeInFlight) {
			until = math.MaxInt64
		}
		if out.Warnings = gaps(view, out.Message.ReceivedUnixNano, until); request.Payload {
			payload = payloadOf(view, id)
		}
		if request.Steps {
			addContents(view, out, records, value)
		}
	})
	if out.Message == nil {
		warnings = append(warnings, h.peers.unreachable(ctx)...)
	}
	switch out.Warnings = append(out.Warnings, warnings...); {
	case err != nil:
		return nil, nil, err
	case out.Message == nil && len(out.Warnings) > 0:
		return nil, nil, fmt.Errorf("message %q is %w; %s", id, ErrNotFound, strings.Join(out.Warnings, "; "))
	case out.Message == nil:
		return nil, nil, fmt.Errorf("message %q is %w", id, ErrNotFound)
	}
	if excess := len(out.Events) - maxShownEvents; excess > 0 {
		out.Events = slices.Delete(out.Events, maxShownEvents/2, maxShownEvents/2+excess)
		out.Warnings = append(out.Warnings, fmt.Sprintf("%d events in the middle of the timeline are not shown", excess))
	}
	shortenKeys(out.Related...)
	return out, payload, nil
}

// payloadOf returns the latest payload of a message of which all chunks are there; nil if there is none.
func payloadOf(view *store.View, id string) (latest []byte) {
	type copyID struct {
		node string
		at   int64
	}
	partial := map[copyID][]byte{}
	var latestAt int64
	view.Find([]store.Term{store.PayloadTerm(store.TextTerm(id))}, store.OfMessages(map[string]bool{id: true}), func(r *historyv1.Record) {
		c := copyID{r.Node, r.UnixNano}
		if r.MessageId != id || r.Chunk == nil || r.Chunk.StepContent != nil || r.Chunk.Correction != nil || r.Chunk.Offset != uint64(len(partial[c])) {
			return
		}
		if partial[c] = append(partial[c], r.Chunk.Data...); uint64(len(partial[c])) == r.Chunk.Total {
			if c.at >= latestAt {
				latest, latestAt = partial[c], c.at
			}
			delete(partial, c)
		}
	})
	return latest
}

// Erase removes the records and payloads of messages on all nodes.
func (h *History) Erase(ctx context.Context, request *historyv1.EraseHistoryRequest) (*historyv1.EraseHistoryResponse, error) {
	if (request.Key == "") == (request.MessageId == "") {
		return nil, fmt.Errorf("%w: want either a business key or the id of a message", ErrInvalid)
	}
	if logid.IsDigest(request.MessageId) { // it would match nothing, and seem to have succeeded
		return nil, fmt.Errorf("%w: nothing was erased, because %s is only the digest of an id; give the id, or a business key",
			ErrInvalid, request.MessageId)
	}
	name, value, err := splitKey(request.Key)
	if err != nil && request.Key != "" {
		return nil, err
	}
	s, err := h.ready(ctx)
	if err != nil {
		return nil, err
	}
	_ = h.peers.catchUp(ctx, catchUpTimeout) // each node also looks for the key itself
	var messages int
	var warnings []string
	if request.Key != "" {
		messages, warnings, err = h.eraseKey(ctx, s, name, value, request.Who)
	} else {
		messages, err = s.EraseMessage(idText(request.MessageId), request.Who)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; this node keeps trying, and bootstrap status warns until it succeeds", err)
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return &historyv1.EraseHistoryResponse{Messages: uint32(messages), Warnings: append(h.peers.confirmErasures(ctx, s), warnings...)}, nil
}

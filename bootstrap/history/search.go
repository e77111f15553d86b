package history

import (
	"cmp"
	"container/heap"
	"context"
	"encoding/base64"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/history/store"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/internal/logid"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

const (
	defaultLimit = 50
	maxLimit     = 1000
)

// place is where a message stands in the results, which descend by the time of arrival and then by id.
type place struct {
	arrival int64
	id      string
}

func (p place) compare(other place) int {
	return cmp.Or(cmp.Compare(p.arrival, other.arrival), cmp.Compare(p.id, other.id))
}

func (p place) cursor() string {
	return base64.RawURLEncoding.EncodeToString([]byte(strconv.FormatInt(p.arrival, 10) + " " + p.id))
}

func parseCursor(cursor string) (p place, err error) {
	text, err := base64.RawURLEncoding.DecodeString(cursor)
	arrival, id, _ := strings.Cut(string(text), " ")
	if err == nil {
		p.arrival, err = strconv.ParseInt(arrival, 10, 64)
	}
	if p.id = id; err != nil {
		return p, fmt.Errorf("%w: the cursor is not one that a search has returned", ErrInvalid)
	}
	return p, nil
}

// search finds the newest messages that match a request. It expands segments into blocks and blocks into messages, always the newest
// first, so it reads little more than the blocks of its results.
type search struct {
	request *historyv1.SearchHistoryRequest
	limit   int
	// terms ascend; the index is asked for them. filter and mayMatch pick the records of their blocks.
	terms    []store.Term
	filter   store.Filter
	mayMatch func(*historyv1.Record) bool
	// scan replaces terms if the index has none for the request.
	scan *store.Scan
	// Results stand below before.
	before place

	view     *store.View
	frontier frontier
	seen     map[string]bool
	// heirs has the inherited keys of the messages that match only with them.
	heirs map[string][]*historyv1.Key
}

// lead is a segment, one of its blocks, or a message. The arrival of the first two is the latest one that they may contain.
type lead struct {
	place
	segment *store.Segment
	block   *store.Ref
}

// frontier is a heap with the newest lead on top. At the same time, messages come after what may contain more of them.
type frontier []lead

func (f frontier) Len() int      { return len(f) }
func (f frontier) Swap(i, j int) { f[i], f[j] = f[j], f[i] }
func (f *frontier) Push(l any)   { *f = append(*f, l.(lead)) }

func (f frontier) Less(i, j int) bool {
	if a, b := f[i], f[j]; a.arrival == b.arrival && (a.segment == nil) != (b.segment == nil) {
		return a.segment != nil
	}
	return f[i].compare(f[j].place) > 0
}

func (f *frontier) Pop() any {
	last := (*f)[len(*f)-1]
	*f = (*f)[:len(*f)-1]
	return last
}

func newSearch(q *historyv1.SearchHistoryRequest) (*search, error) {
	s := &search{request: q, limit: cmp.Or(int(q.Limit), defaultLimit), seen: map[string]bool{}}
	s.before.arrival = cmp.Or(q.UntilUnixNano, math.MaxInt64)
	if q.Limit == 0 {
		s.limit = max(s.limit, len(q.Ids))
	}
	switch {
	case s.limit > maxLimit || len(q.Ids) > maxLimit:
		return nil, fmt.Errorf("%w: a search returns at most %d messages; continue with its cursor for more", ErrInvalid, maxLimit)
	case q.Outcome != "" && !slices.Contains(timeline.Outcomes(), q.Outcome):
		return nil, fmt.Errorf("%w: unknown outcome %q; want one of %s", ErrInvalid, q.Outcome, strings.Join(timeline.Outcomes(), ", "))
	case !slices.Contains([]string{"", timeline.MatchWords, timeline.MatchSubstring, timeline.MatchExact}, q.Match):
		return nil, fmt.Errorf("%w: unknown match %q; want words, substring or exact", ErrInvalid, q.Match)
	}
	for _, key := range q.Keys {
		if _, _, err := splitKey(key); err != nil {
			return nil, err
		}
	}
	if q.Cursor != "" {
		cursor, err := parseCursor(q.Cursor)
		if err != nil {
			return nil, err
		}
		s.before = slices.MinFunc([]place{s.before, cursor}, place.compare)
	}
	s.chooseTerms()
	return s, nil
}

func splitKey(key string) (name, value string, err error) {
	if name, value, _ = strings.Cut(key, "="); name == "" || value == "" {
		err = fmt.Errorf("%w: want a business key as NAME=VALUE, such as order=4711", ErrInvalid)
	}
	return name, value, err
}

// chooseTerms picks the condition that is likely to match the fewest messages.
func (s *search) chooseTerms() {
	q := s.request
	byText := func(text string) {
		s.terms, s.filter = []store.Term{store.TextTerm(text)}, store.Containing(text)
		s.mayMatch = func(r *historyv1.Record) bool {
			return r.MessageId == text || r.File == text || !q.WithoutKeys && timeline.HasKey(r.Keys, "", text)
		}
	}
	switch idTerm, isDigest := logid.Hash(q.Text); {
	case slices.ContainsFunc(q.Ids, logid.IsDigest):
		s.terms = digestTerms(q.Ids)
		s.mayMatch = func(r *historyv1.Record) bool { return timeline.HasID(q.Ids, r.MessageId) }
	case len(q.Ids) > 0:
		var ids map[string]bool
		ids, s.terms = idTerms(q.Ids)
		s.filter, s.mayMatch = store.OfMessages(ids), func(*historyv1.Record) bool { return true }
	case isDigest:
		s.terms = []store.Term{idTerm}
		s.mayMatch = func(r *historyv1.Record) bool { return logid.IsDigestOf(q.Text, r.MessageId) }
	case q.Text != "" && cmp.Or(q.Match, timeline.MatchExact) == timeline.MatchExact:
		byText(q.Text)
	case q.File != "":
		byText(q.File)
	case len(q.Keys) > 0:
		_, value, _ := strings.Cut(q.Keys[0], "=")
		byText(value)
	case q.ParentId != "":
		s.terms = []store.Term{store.RelatedTerm(store.TextTerm(q.ParentId))}
		s.mayMatch = func(r *historyv1.Record) bool {
			return r.ParentId == q.ParentId || r.OriginalId == q.ParentId || slices.Contains(timeline.Sources(r.Events), q.ParentId)
		}
	case q.Text != "":
		pattern := timeline.PatternOf(q)
		s.scan = store.NewScan(q.Text, !q.WithoutKeys)
		s.filter = s.scan.Accepts
		s.mayMatch = func(r *historyv1.Record) bool { return pattern.Finds(r.MessageId, r.File, r.Keys) }
	case q.Workflow != "" || q.Outcome != "":
		s.terms = []store.Term{store.StateTerm(q.Workflow, q.Outcome)}
		if s.filter = store.Containing(q.Workflow); q.Outcome != "" && q.Outcome != string(ports.OutcomeInFlight) && q.Outcome != string(ports.OutcomePartial) {
			s.filter = store.Containing(q.Outcome) // the other two also follow from records that do not name them
		}
		s.mayMatch = func(r *historyv1.Record) bool {
			return q.Outcome == "" || timeline.OutcomeOf(r) == q.Outcome || timeline.HasSplit(r)
		}
	default:
		s.mayMatch = func(*historyv1.Record) bool { return true }
	}
}

func idTerms(ids []string) (set map[string]bool, terms []store.Term) {
	set = make(map[string]bool, len(ids))
	for _, id := range ids {
		set[id], terms = true, append(terms, store.TextTerm(id))
	}
	slices.Sort(terms)
	return set, terms
}

// digestTerms returns the terms of a list that has both ids and digests.
func digestTerms(list []string) []store.Term {
	_, terms := idTerms(list)
	for _, text := range list {
		if term, isDigest := logid.Hash(text); isDigest {
			terms = append(terms, term)
		}
	}
	slices.Sort(terms)
	return terms
}

// run returns the matches, and a cursor if there may be more. When ctx ends it returns those that it has.
func (s *search) run(ctx context.Context, view *store.View) (found []*historyv1.Summary, cursor string) {
	s.view = view
	for _, segment := range view.Segments {
		s.follow(lead{segment: segment}, segment.Oldest, segment.Newest)
	}
	for batch := s.limit; ; batch = min(2*batch, maxLimit) {
		places := s.next(ctx, batch)
		ids := make([]string, len(places))
		for i, p := range places {
			ids[i] = p.id
		}
		records := recordsOf(view, ids)
		for i, p := range places {
			s.before = p
			if len(records[p.id]) == 0 { // retention has just deleted them
				continue
			}
			summary, events := timeline.Merge(records[p.id])
			summary.Keys = append(summary.Keys, s.heirs[p.id]...)
			name, value := s.subject(summary)
			if summary.Item = itemOf(view, records[p.id], name, value); timeline.Matches(s.request, summary, events) {
				found = append(found, summary)
			}
			if len(found) == s.limit && (i+1 < len(places) || len(s.frontier) > 0) {
				return found, p.cursor()
			}
		}
		if len(s.frontier) == 0 {
			return found, ""
		}
		if ctx.Err() != nil {
			return found, slices.MinFunc([]place{s.before, {arrival: s.frontier[0].arrival + 1}}, place.compare).cursor()
		}
	}
}

// subject returns the value of a business key that the search is about, if there is exactly one. name is empty if any key may have it.
func (s *search) subject(m *historyv1.Summary) (name, value string) {
	switch q := s.request; {
	case len(q.Keys) == 1:
		name, value, _ = strings.Cut(q.Keys[0], "=")
	case len(q.Keys) == 0:
		value = timeline.PatternOf(q).Value(m.Keys)
	}
	return name, value
}

// itemOf is timeline.ItemOf for the messages of a view.
func itemOf(view *store.View, records []*historyv1.Record, name, value string) *historyv1.Item {
	if value == "" {
		return nil
	}
	return timeline.ItemOf(records, name, value, func(id string) (summary *historyv1.Summary) {
		if found := recordsOf(view, []string{id})[id]; len(found) > 0 {
			summary, _ = timeline.Merge(found)
		}
		return summary
	})
}

// follow adds a segment or a block to the frontier, if the range of its arrivals overlaps that of the search.
func (s *search) follow(l lead, oldest, newest int64) {
	if l.arrival = newest; oldest <= s.before.arrival && newest >= s.request.SinceUnixNano {
		heap.Push(&s.frontier, l)
	}
}

// next returns up to n more messages that may match.
func (s *search) next(ctx context.Context, n int) (places []place) {
	for len(s.frontier) > 0 && len(places) < n && ctx.Err() == nil {
		switch l := heap.Pop(&s.frontier).(lead); {
		case l.segment == nil:
			if !s.seen[l.id] {
				s.seen[l.id], places = true, append(places, l.place)
			}
		case l.block == nil:
			for _, block := range s.blocks(l.segment) {
				s.follow(lead{segment: l.segment, block: &block}, block.Oldest, block.Newest)
			}
		default:
			for _, r := range s.view.Read(l.segment, *l.block, s.filter) {
				s.consider(r)
			}
		}
	}
	for len(s.frontier) > 0 && s.frontier[0].segment == nil && s.seen[s.frontier[0].id] { // or an empty page would be promised
		heap.Pop(&s.frontier)
	}
	return places
}

func (s *search) blocks(segment *store.Segment) []store.Ref {
	switch {
	case s.scan == nil:
		return s.view.Blocks(segment, s.terms)
	case s.request.Match == timeline.MatchWords && !segment.MayHaveWords(s.request.Text):
		return nil
	}
	return s.scan.Blocks(s.view, segment)
}

func (s *search) consider(r *historyv1.Record) {
	p, q := place{r.ReceivedUnixNano, r.MessageId}, s.request
	// Gaps and the actions of operators have no workflow, and their times are no arrivals.
	if r.Workflow != "" && r.Chunk == nil && (q.Workflow == "" || q.Workflow == r.Workflow) && timeline.InSet(q.Workflows, r.Workflow) &&
		p.arrival >= q.SinceUnixNano && p.compare(s.before) < 0 && s.mayMatch(r) {
		heap.Push(&s.frontier, lead{place: p})
	}
}

// recordsOf returns all records of some messages, without their chunks.
func recordsOf(view *store.View, ids []string) map[string][]*historyv1.Record {
	if len(ids) == 0 {
		return nil
	}
	wanted, terms := idTerms(ids)
	records := make(map[string][]*historyv1.Record, len(ids))
	view.Find(terms, store.OfMessages(wanted), func(r *historyv1.Record) {
		if r.Chunk == nil {
			records[r.MessageId] = append(records[r.MessageId], r)
		}
	})
	return records
}

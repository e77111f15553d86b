package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/internal/redact"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// The limits of one trail.
const (
	// maxEvents is how many events are recorded before only the end is.
	maxEvents = 1000
	// After allFailures failed attempts in a row, only every sampledFailures-th is recorded.
	allFailures, sampledFailures = 20, 100
	// maxAnswers is how many different answers one attempt lists.
	maxAnswers = 5
	maxPayload = 8 << 20
	// usualEvents is how many events a trail has room for without an allocation.
	usualEvents = 4
	// eventWeight is about the memory of a queued event without its texts.
	eventWeight = 256
)

// queue has the trails with something to write.
type queue struct {
	mu     sync.Mutex
	trails []*trail
	wake   chan struct{}
	// weight is the memory that is queued, at most limit.
	weight atomic.Int64
	limit  int64
	// lost counts the events that were never written. firstLoss, in Unix nanoseconds like lastLoss, is reset when a gap is recorded.
	lost                atomic.Uint64
	firstLoss, lastLoss atomic.Int64
}

func (q *queue) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *queue) push(t *trail) {
	q.mu.Lock()
	q.trails = append(q.trails, t)
	first := len(q.trails) == 1
	q.mu.Unlock()
	if first {
		q.signal()
	}
}

// swap returns the queued trails, and continues with an empty list.
func (q *queue) swap(empty []*trail) (trails []*trail) {
	q.mu.Lock()
	defer q.mu.Unlock()
	trails, q.trails = q.trails, empty
	return trails
}

// hasRoomForPayload keeps payloads from crowding out events.
func (q *queue) hasRoomForPayload(size int) bool { return q.weight.Load()+int64(size) <= q.limit*3/4 }

func (q *queue) lose(events int) {
	now := time.Now().UnixNano()
	q.firstLoss.CompareAndSwap(0, now)
	q.lastLoss.Store(now)
	q.lost.Add(uint64(events))
}

// event is a ports.Event with what the trail adds. Times are nanoseconds.
type event struct {
	kind                      ports.EventKind
	step, answer, destination string
	at, took                  int64
	parts, attempt            uint32
	duplicate, rebuilt, ends  bool
	rare                      *rareFields
}

// rareFields keeps the common event small.
type rareFields struct {
	err, related, detail, action, operator string
	members                                []string
}

// pending is what a trail has not written yet.
type pending struct {
	events []event
	// description is the first one, and more has the others.
	description ports.Description
	more        []ports.Description
	// bulk is nil unless the workflow keeps payloads.
	bulk *bulk
	// outcome and fates belong to the event that ends the trail.
	outcome ports.Outcome
	fates   []int32
	// weight is its share of queue.weight. The trail is in the queue if it is not 0.
	weight int64
}

// bulk is what becomes chunks.
type bulk struct {
	payload  []byte
	contents []*historyv1.StepContent
	// correction belongs to the event with the time corrected.
	correction []byte
	corrected  int64
}

func (p *pending) withBulk() *bulk {
	if p.bulk == nil {
		p.bulk = &bulk{}
	}
	return p.bulk
}

// firstTime returns when the first thing in it happened.
func (p *pending) firstTime() int64 {
	for i := range p.events {
		if !p.events[i].rebuilt {
			return p.events[i].at
		}
	}
	return time.Now().UnixNano()
}

// trail collects events until the writer takes them. A fast message thus makes one record, and a slow one can be found while it is in flight.
type trail struct {
	history *History
	subject ports.Subject
	// opened makes the times of the events monotonic.
	opened time.Time
	// ended is set by the event that ends the trail.
	ended atomic.Bool

	mu sync.Mutex
	pending
	// The current step, when it began, whether that was recorded, and the answers to it.
	step                       string
	startShown                 bool
	began                      int64
	answer, destination        string
	answers                    int
	failures, counted, omitted int
	room                       [usualEvents]event
	// steps is nil until KeepContent.
	steps *stepContents
}

// Open implements ports.Recorder.
func (h *History) Open(subject ports.Subject) ports.Trail { return h.newTrail(subject) }

func (h *History) newTrail(subject ports.Subject) *trail {
	t := &trail{history: h, subject: subject, opened: time.Now()}
	if subject.Received.IsZero() {
		t.subject.Received = t.opened
	}
	t.events = t.room[:0]
	return t
}

// Action records what an operator did to a message. It never blocks, and does nothing if h is nil.
func (h *History) Action(at time.Time, term, operator, action, id, related string) {
	if h == nil {
		return
	}
	t := h.newTrail(ports.Subject{MessageID: id, Term: term, Received: at})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.push(event{kind: ports.EventOperator, at: at.UnixNano(), rare: &rareFields{action: action, operator: h.safe(operator, redact.MaxName), related: related}})
}

// safe returns a text without secrets, within a limit, and as valid UTF-8.
func (h *History) safe(text string, limit int) string {
	if text == "" {
		return ""
	}
	return strings.ToValidUTF8(redact.Shorten(h.options.Hide(text), limit), "\uFFFD")
}

// reserve makes room in the queue, or counts a loss.
func (t *trail) reserve(weight int) bool {
	q := &t.history.queue
	if q.weight.Add(int64(weight)) > q.limit {
		q.weight.Add(-int64(weight))
		q.lose(1)
		return false
	}
	if t.weight == 0 {
		q.push(t)
	}
	t.weight += int64(weight)
	return true
}

func (t *trail) push(e event) {
	weight := eventWeight + len(e.answer)
	if e.rare != nil {
		weight += len(e.rare.err) + len(e.rare.detail) + len(e.rare.related)
		for _, id := range e.rare.members {
			weight += len(id)
		}
	}
	if t.reserve(weight) {
		t.events = append(t.events, e)
	}
}

// Add implements ports.Trail.
func (t *trail) Add(from ports.Event) {
	e := event{kind: from.Kind, step: from.Step, parts: uint32(from.Parts), duplicate: from.Duplicate, rebuilt: from.Rebuilt}
	switch {
	case e.kind == ports.EventReceived:
		e.at = t.subject.Received.UnixNano()
	case from.At.IsZero():
		e.at = t.opened.UnixNano() + int64(time.Since(t.opened))
	default:
		e.at = t.opened.UnixNano() + int64(from.At.Sub(t.opened))
	}
	if from.Err != nil || from.Related != "" || from.Detail != "" {
		e.rare = &rareFields{related: from.Related, members: from.Members, detail: t.history.safe(from.Detail, redact.MaxError)}
		if from.Err != nil {
			e.rare.err = t.history.safe(redact.HideNamed(from.Err.Error()), redact.MaxError)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch e.kind {
	case ports.EventStarted:
		if e.step != t.step {
			t.step, t.failures = e.step, 0
		}
		if t.began, e.attempt = e.at, uint32(t.failures+1); t.failures < allFailures && t.counted < maxEvents {
			t.startShown = true
			t.push(e)
		}
		return
	case ports.EventService, ports.EventProduce:
		recorded := t.finishStep(&e, from.Err != nil)
		t.finishContents(recorded && t.counted < maxEvents)
		if !recorded {
			return
		}
	case ports.EventRetried:
		if e.step, e.attempt = t.step, uint32(t.failures+1); !t.countFailure() {
			return
		}
	case ports.EventEnd:
		t.end(e, &from)
		return
	}
	if t.counted++; t.counted > maxEvents {
		t.omitted++
		return
	}
	t.push(e)
}

// finishStep completes the result of a step, and reports whether it is to be recorded.
func (t *trail) finishStep(e *event, failed bool) bool {
	if last := len(t.events) - 1; last >= 0 && t.events[last].kind == ports.EventStarted {
		t.events = t.events[:last]
	}
	shown := t.startShown
	if e.took, e.attempt, e.answer = e.at-t.began, uint32(t.failures+1), t.answer; t.answers > maxAnswers {
		e.answer += fmt.Sprintf("; and %d more", t.answers-maxAnswers)
	}
	e.destination = t.destination
	t.answer, t.destination, t.answers, t.startShown = "", "", 0, false
	if !failed {
		t.failures = 0
		return true
	}
	return t.countFailure() || shown
}

// countFailure counts a failed attempt, and reports whether it is to be recorded.
func (t *trail) countFailure() bool {
	t.failures++
	return t.failures <= allFailures || t.failures%sampledFailures == 0
}

func (t *trail) end(e event, from *ports.Event) {
	if t.omitted > 0 {
		e.rare = cmp.Or(e.rare, &rareFields{})
		e.rare.detail = strings.TrimPrefix(fmt.Sprintf("%s; %d earlier events are omitted", e.rare.detail, t.omitted), "; ")
	}
	e.ends, t.outcome, t.fates = true, from.Outcome, from.Fates
	t.push(e)
	t.ended.Store(true)
}

// Answer implements ports.Trail.
func (t *trail) Answer(a ports.Answer) {
	text, destination := t.history.safe(a.Text, redact.MaxName), t.history.safe(a.Destination, redact.MaxName)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.destination = timeline.Listing(t.destination, destination)
	switch {
	case text == "":
		return
	case t.answers == 0:
		t.answer = text
	case t.answer == text || slices.Contains(strings.Split(t.answer, "; "), text):
		return
	case t.answers < maxAnswers:
		t.answer += "; " + text
	}
	t.answers++
}

// Describe implements ports.Trail.
func (t *trail) Describe(d ports.Description) {
	d.File, d.Source = strings.ToValidUTF8(redact.Shorten(d.File, redact.MaxName), "\uFFFD"), t.history.safe(d.Source, redact.MaxName)
	weight := len(d.File) + len(d.Source)
	for i := range d.Results {
		r := &d.Results[i]
		r.Destination, r.Text = t.history.safe(r.Destination, redact.MaxName), t.history.safe(r.Text, redact.MaxName)
		weight += eventWeight/2 + len(r.Text)
	}
	for _, key := range d.Keys {
		weight += 16 * len(key.Parts)
		for _, value := range key.Values {
			weight += 16 + len(value)
		}
		if key.Omitted {
			t.Add(ports.Event{Kind: ports.EventNote, Detail: fmt.Sprintf("only %d%s", len(key.Values), truncationNote(key.Name))})
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch first := &t.description; {
	case weight == 0 || !t.reserve(weight):
	case d.Results != nil:
		first.Results = append(first.Results, d.Results...)
	case first.Keys == nil:
		first.File, first.Source, first.Keys, first.Uncertain = cmp.Or(first.File, d.File), cmp.Or(first.Source, d.Source), d.Keys, d.Uncertain
	default:
		t.more = append(t.more, d)
	}
}

// Keep implements ports.Trail.
func (t *trail) Keep(payload []byte) {
	t.keep(payload, func(b *bulk) { b.payload = payload })
}

// keep calls put if the queue has room for a payload.
func (t *trail) keep(payload []byte, put func(*bulk)) {
	if limit := min(maxPayload, t.history.queue.limit/2); int64(len(payload)) > limit {
		t.Add(ports.Event{Kind: ports.EventNote, Detail: fmt.Sprintf("the payload is not kept: it has %d bytes, and the limit is %d", len(payload), limit)})
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if q := &t.history.queue; !q.hasRoomForPayload(len(payload)) {
		q.lose(1)
	} else if t.reserve(len(payload)) {
		put(t.withBulk())
	}
}

// take returns what the trail has collected, which leaves the queue. It copies the events into buffer, so that the next ones fit into room.
func (t *trail) take(buffer []event) (p pending) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p, t.pending = t.pending, pending{events: t.room[:0]}
	p.events = append(buffer[:0], p.events...)
	t.history.queue.weight.Add(-p.weight)
	return p
}

package worker

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
)

// This file translates the requests, results and effects of a task into the events of its history.

// trail is the history of a task. The recorder keeps fates for a while, so this must not refer to the task or its payload.
// A nil trail records nothing.
type trail struct {
	ports.Trail
	// tracker may be nil. found has a bit for each business key that has a value; uncertain is Description.Uncertain.
	tracker   ports.Tracker
	found     uint64
	uncertain bool
	fates     [flow.Fates]int32
	// running is the result of the step that has started, as far as it is known.
	running ports.Event
	// earlier is set if a record of a run has had that result already.
	earlier *earlierResult
	// given is the number of parts that the running service got.
	given int
	// keys are the business keys that have been found.
	keys []ports.Key
	// parts is nil if the workflow has no business keys.
	parts *partTrail
	// content is nil without history: steps.
	content *contentTrail
}

// openTrail begins the history of a task. It returns nil if its workflow has none.
func openTrail(t *task) *trail {
	w, term := t.loop.Workflow, t.loop.term
	if term.Recorder == nil || w.Config.History == spec.HistoryOff {
		return nil
	}
	subject := ports.Subject{MessageID: t.id, Workflow: w.Config.ID, Term: term.name, Received: t.progress.received(), Original: t.original}
	if t.record != nil && !t.record.Received.IsZero() {
		subject.Received = t.record.Received
	}
	if part, is := record.ParsePartID(t.id); is {
		subject.Parent = part.Parent
	}
	r := &trail{Trail: term.Recorder.Open(subject), tracker: w.Tracker, parts: newPartTrail(t)}
	r.content = newContentTrail(t, r.Trail)
	received := ports.Event{Kind: ports.EventReceived, Step: w.Policy.Consumer, Rebuilt: t.record != nil && t.original == ""}
	switch {
	case t.parent != nil:
		received.Step, received.Parts, received.Related = "", 1, subject.Parent
		r.describe(t.payload.Batches())
	case t.original != "":
		received.Step, received.Related = "", t.original
	case t.delivery != nil && t.delivery.Batch != nil:
		received.Parts = t.delivery.Batch.Parts()
		r.describe([]ports.Batch{t.delivery.Batch})
	}
	r.Add(received)
	if t.parent == nil && t.delivery != nil {
		for _, note := range t.delivery.Notes {
			r.Add(ports.Event{Kind: ports.EventNote, Step: received.Step, Detail: r.hide(note)})
		}
	}
	return r
}

// describe records where a message came from, and its business keys.
func (r *trail) describe(batches []ports.Batch) {
	if r.tracker == nil || len(batches) == 0 {
		return
	}
	defer func() { _ = recover() }() // the history must not fail a message
	d := ports.Description{Uncertain: r.uncertain}
	d.File, d.Source = r.tracker.Origin(batches[0])
	d.Keys, r.found = r.tracker.Keys(batches, r.found)
	r.keys = append(r.keys, d.Keys...)
	r.Describe(d)
}

// findKeys records the business keys that had no value before a service.
func (r *trail) findKeys(batches []ports.Batch) {
	if r.tracker == nil {
		return
	}
	defer func() { _ = recover() }() // as above
	d := ports.Description{Uncertain: r.uncertain}
	if d.Keys, r.found = r.tracker.Keys(batches, r.found); len(d.Keys) > 0 {
		r.keys = append(r.keys, d.Keys...)
		r.Describe(d)
	}
}

// maxTracked is how many values of one key are in record.Envelope.Tracked.
const maxTracked = 100

// withKeys returns a record.Envelope.Tracked with more keys.
func withKeys(tracked []uint64, keys []ports.Key) []uint64 {
	tracked = slices.Clip(tracked) // parts share it with their message
	for _, key := range keys {
		for _, value := range key.Values[:min(len(key.Values), maxTracked)] {
			if hash := ports.ErasureHash(key.Name + "=" + value); !slices.Contains(tracked, hash) {
				tracked = append(tracked, hash)
			}
		}
	}
	return tracked
}

// tracked returns the record.Envelope.Tracked of a message that has passed no service.
func (r *trail) tracked() []uint64 {
	if r == nil {
		return nil
	}
	return withKeys(nil, r.keys)
}

// keysOf returns the business keys that were found in one part.
func (r *trail) keysOf(part ports.PartName) (keys []ports.Key) {
	if r == nil {
		return nil
	}
	for _, key := range r.keys {
		own := ports.Key{Name: key.Name}
		for _, link := range key.Parts {
			if link.Part == part {
				own.Values = append(own.Values, key.Values[link.Value])
			}
		}
		keys = append(keys, own)
	}
	return keys
}

// answer records what the receiver of the worker's current step has answered.
func (w *worker) answer(a ports.Answer) {
	if !w.recordAnswers.add(a) {
		w.answered.Load().answer(a)
	}
}

func (r *trail) answer(a ports.Answer) {
	switch {
	case r == nil:
	case a.Reply != nil:
		r.content.keep(*a.Reply)
	default:
		a.Destination, a.Text = r.hide(a.Destination), r.hide(a.Text)
		r.Answer(a)
		r.parts.answer(a)
	}
}

func (r *trail) hide(text string) string {
	if r.tracker == nil {
		return text
	}
	return r.tracker.Hide(text)
}

// recordRequest records the start of a step, or the end of the task.
func (r *trail) recordRequest(t *task) {
	if r == nil {
		return
	}
	r.beforeParts(t)
	w := t.loop.Workflow
	switch request := t.request.(type) {
	case flow.Serve:
		r.given = 0
		for _, b := range t.payload.Batches() {
			r.given += b.Parts()
		}
		r.recordStart(t, ports.Event{Kind: ports.EventService, Step: w.Services[request.Service].ID})
		r.content.record(ports.ContentInput, t.payload.Batches())
	case flow.ServePart:
		r.recordStart(t, ports.Event{Kind: ports.EventService, Step: w.Services[request.Service].ID, Detail: fmt.Sprintf("part %d", request.Part.Number)})
	case flow.Produce:
		r.recordStart(t, ports.Event{Kind: ports.EventProduce, Step: t.producer.ID, Parts: t.payload.Batches()[request.Batch].Parts(), Duplicate: request.Duplicate})
		if !request.Original {
			r.content.record(ports.ContentInput, t.payload.Batches()[request.Batch:request.Batch+1])
		}
	case flow.End:
		r.recordEnd(t, request.Outcome)
	}
}

func (r *trail) recordStart(t *task, step ports.Event) {
	if !t.fromRun.hasStarted(t.request) {
		r.Add(ports.Event{Kind: ports.EventStarted, Step: step.Step})
	}
	r.running = step
	t.worker.answered.Store(r)
}

// recordRetry records an attempt that a component has made, and repeats, within one call.
func (w *worker) recordRetry(failure error) {
	if r := w.answered.Load(); r != nil {
		r.Add(ports.Event{Kind: ports.EventRetried, Err: failure})
	}
}

var errDropped = errors.New("interrupted, because an operator drops the message")

// recordResult records the result of the current request.
func (r *trail) recordResult(t *task, e *flow.Event) {
	if r == nil {
		return
	}
	switch request := t.request.(type) {
	case flow.Load:
		if request.FromRecord && e.Result == flow.OK && t.delivery == nil {
			r.uncertain = t.record.Step != ""
			r.describe(t.payload.Batches())
		}
	case flow.Serve, flow.ServePart, flow.Produce:
		r.recordStep(t, e)
		r.afterParts(t, e)
	}
}

func (r *trail) recordStep(t *task, e *flow.Event) {
	event := r.running
	if event.Err, event.Parts = e.Err, max(event.Parts, e.Made.Parts); len(e.Made.Failed) > 0 {
		if event.Err = e.Made.Failed[0].Err; e.Made.Parts > 1 {
			event.Detail = fmt.Sprintf("%d of them failed", len(e.Made.Failed))
		}
	}
	if serve, is := t.request.(flow.Serve); is && e.Result == flow.OK && e.Made.Parts > 0 && e.Made.Parts < r.given &&
		!t.loop.Workflow.Policy.Services[serve.Service].Merges {
		event.Detail = strings.TrimPrefix(event.Detail+"; "+r.filteredText(t.payload, r.given-e.Made.Parts), "; ")
	}
	if e.Result == flow.DropOrdered {
		event.Err = errDropped
	} else if f, is := event.Err.(*flow.Failure); is { //nolint:errorlint // only the outermost repeats the step
		event.Err = errors.New(f.Text())
	} else if event.Err != nil {
		event.Err = errors.New((&flow.Failure{Step: event.Step, Err: event.Err}).Text())
	}
	if _, is := t.request.(flow.Serve); is && e.Result == flow.OK && len(e.Made.Failed) < e.Made.Parts {
		r.content.record(ports.ContentOutput, t.payload.Draft.Batches())
	}
	event.Detail = t.timing.nested.appendTo(event.Detail)
	t.worker.answered.Store(nil)
	earlier := r.earlier
	r.earlier = nil
	if earlier != nil {
		event.At = stats.TimeAt(earlier.end)
	}
	if earlier == nil || !earlier.recorded {
		r.Add(event)
	}
}

// recordEffect records an effect of the state machine.
func (r *trail) recordEffect(t *task, effect flow.Effect) {
	if r == nil {
		return
	}
	switch e := effect.(type) {
	case flow.ResultKept:
		known := len(r.keys)
		r.findKeys(t.payload.Batches())
		t.payload.Envelope.Tracked = withKeys(t.payload.Envelope.Tracked, r.keys[known:])
	case flow.Count:
		r.fates[e.Fate] += int32(e.Parts)
	case flow.Begin:
		if e.Span == flow.SpanWork {
			r.keepStart(t)
		}
	case flow.Note:
		switch e.Kind {
		case flow.NoteRepeat:
			if e.Text != "" {
				r.Add(ports.Event{Kind: ports.EventNote, Detail: "skipped, because a message with the message-id " + e.Text + " was received before"})
			}
		case flow.NoteOtherSender:
			r.Add(ports.Event{Kind: ports.EventNote, Detail: ports.ErrOtherSender.Error()})
		case flow.NoteOtherLogin:
			r.Add(ports.Event{Kind: ports.EventNote, Detail: otherLoginText})
		case flow.NoteAwaitsRepeat:
			r.Add(ports.Event{Kind: ports.EventNote, Detail: awaitsRepeatText})
		case flow.NoteTakenUp:
			if t.original == "" {
				r.Add(ports.Event{Kind: ports.EventResumed, Step: e.Step, Duplicate: e.Duplicate})
			}
		case flow.NoteOnErrorFailed:
			r.Add(ports.Event{Kind: ports.EventNote, Detail: "the on-error " + e.Text + " did not take the message", Err: e.Err})
		case flow.NotePostponed:
			r.Add(ports.Event{Kind: ports.EventNote, Detail: "postponed: " + e.Text})
		case flow.NoteLost:
			r.Add(ports.Event{Kind: ports.EventNote, Detail: LostText})
		}
	}
}

func (r *trail) recordEnd(t *task, o flow.Outcome) {
	outcome := t.outcome(o)
	end := ports.Event{Kind: ports.EventEnd, Outcome: outcome, Err: o.Err, Fates: r.fates[:]}
	if o.JoinedLine() {
		end.Detail = "waits for its turn"
	} else if t.isExpectedAgain(outcome, o.Err) {
		end.Detail = ports.ExpectedAgain
	}
	r.Add(end)
	if t.parent != nil && t.parent.trail != nil && (o.Kind == flow.Stored || o.Kind == flow.OnError || o.Kind == flow.Held) {
		t.parent.trail.recordSplit(t, outcome)
		t.parent.trail.Add(ports.Event{Kind: ports.EventSplit, Related: t.id, Detail: string(outcome)})
	}
}

// maxDescribed is the size of the largest payload that RecordEnd decodes. A takeover waits for that.
const maxDescribed = 1 << 20

// RecordEnd records the outcome of a message that no worker has. tracker may be nil.
func (t *Term) RecordEnd(m *flow.Record, tracker ports.Tracker, outcome ports.Outcome, why string) {
	subject := ports.Subject{MessageID: m.MessageID, Workflow: m.WorkflowID, Term: t.name, Received: m.Received}
	if part, is := record.ParsePartID(m.MessageID); is {
		subject.Parent = part.Parent
	}
	r := trail{Trail: t.Recorder.Open(subject), tracker: tracker, uncertain: m.Step != ""}
	if len(m.Payload) > 0 && len(m.Payload) <= maxDescribed {
		batches, _ := payload.Decode(t.Codec, m.Payload) // then it has no description
		r.describe(batches)
	}
	r.Add(ports.Event{Kind: ports.EventReceived, Rebuilt: true})
	r.Add(ports.Event{Kind: ports.EventEnd, Outcome: outcome, Detail: why})
}

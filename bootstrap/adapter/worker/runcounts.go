package worker

import (
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
)

// This file has the counts and the history of records. The task of a record does not count or record these steps again.

// countServed counts a service that has succeeded for a record, and adds it to the history.
func countServed(watch *stats.Stopwatch, s *Service, r *runRecord, result *serviceResult) {
	s.Counts.Done()
	watch.Report(&s.Probe, result.start, result.end)
	if r.trail != nil {
		r.trail.answerAll(result.answers)
		r.trail.Add(ports.Event{Kind: ports.EventService, Step: s.ID, Parts: 1, At: stats.TimeAt(result.end)})
		r.trail.findKeys(result.draft.Batches())
	}
	result.answers, result.recorded = nil, true
}

// countDelivered updates the counts, the step times and the history for delivered records, as the effects of their tasks would.
func countDelivered(l *Loop, records []*runRecord) {
	w := l.Workflow
	l.begun.Add(int64(len(records)))
	w.Stats.Count(flow.PartProduced, len(records))
	w.Stats.CountNewParts(len(records))
	w.Stats.Outflow.Deliver(time.Now())
	watch, end := stats.NewStopwatch("", l.term.name), stats.Now()
	for _, r := range records {
		watch.MessageID = r.id
		w.Stats.FirstDelivery()
		watch.Report(&w.Producer.Probe, r.write.start, r.write.end)
		w.Stats.Observe(&flow.Note{Kind: flow.NoteProduced})
		watch.Report(&w.Step.Probe, r.workStart, end)
		r.trail.recordDelivered(r)
	}
}

// openRecordTrail is openTrail for a record.
func openRecordTrail(r *runRecord) *trail {
	w, term := r.loop.Workflow, r.loop.term
	if term.Recorder == nil || w.Config.History == spec.HistoryOff {
		return nil
	}
	subject := ports.Subject{MessageID: r.id, Workflow: w.Config.ID, Term: term.name, Received: r.progress.received(), InRun: true}
	opened := &trail{Trail: term.Recorder.Open(subject), tracker: w.Tracker}
	if w.Config.Consumer.Track != nil {
		opened.parts = &partTrail{}
	}
	opened.describe([]ports.Batch{r.delivery.Batch})
	opened.Add(ports.Event{Kind: ports.EventReceived, Step: w.Policy.Consumer, Parts: 1})
	return opened
}

// startStep records that a step of a record begins at a value of stats.Now.
func (r *trail) startStep(step string, at time.Duration) {
	if r != nil {
		r.Add(ports.Event{Kind: ports.EventStarted, Step: step, At: stats.TimeAt(at)})
	}
}

// earlierResult is that of a step which a record has passed before it became a task. end is a value of stats.Now.
type earlierResult struct {
	end      time.Duration
	recorded bool
}

// expect is called before the task gets such a result.
func (r *trail) expect(result earlierResult) {
	if r != nil {
		r.earlier = &result
	}
}

// recordDelivered adds the write and the end of a record.
func (r *trail) recordDelivered(record *runRecord) {
	if r == nil {
		return
	}
	w := record.loop.Workflow
	r.answerAll(record.write.answers)
	r.Add(ports.Event{Kind: ports.EventProduce, Step: w.Producer.ID, Parts: 1, At: stats.TimeAt(record.write.end)})
	r.fates[flow.PartReceived], r.fates[flow.PartProduced] = 1, 1
	r.Add(ports.Event{Kind: ports.EventEnd, Outcome: ports.OutcomeDelivered, Fates: r.fates[:]})
}

func (r *trail) answerAll(answers []ports.Answer) {
	for _, a := range answers {
		r.answer(a)
	}
}

// answerList collects the answers of one call. It is safe for concurrent use, because an interrupted service may still answer.
type answerList struct {
	mu      sync.Mutex // guards the fields below
	open    bool
	answers []ports.Answer
}

func (l *answerList) begin() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = true
}

// add returns false unless a call has begun and not ended.
func (l *answerList) add(a ports.Answer) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open {
		l.answers = append(l.answers, a)
	}
	return l.open
}

func (l *answerList) end() (answers []ports.Answer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	answers, l.answers, l.open = l.answers, nil, false
	return answers
}

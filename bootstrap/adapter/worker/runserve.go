package worker

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
)

// This file passes the records of a run through the agents and the services.

// serveRun does that for at most one group. It returns the records that have one small part afterwards. unserved begins with the record
// that has ended the run because it needs its task, and has those that were taken with it.
func (w *worker) serveRun(first *runRecord) (served, unserved []*runRecord) {
	l, began := w.loop, stats.Now()
	watch := stats.NewStopwatch("", l.term.name)
	var bytes int64
	for next := first; next != nil; next = l.queue.popRecord() {
		from := len(served)
		served = w.takeRecords(served, next, maxGroupBytes-bytes)
		for step := range len(l.Workflow.Services) + 1 {
			passed, stopped := w.passStep(step, served[from:], &watch)
			served, unserved = append(served[:from], passed...), append(stopped, unserved...)
		}
		for _, r := range served[from:] {
			bytes += int64(max(len(r.encoded), len(r.result)))
		}
		if len(unserved) > 0 || len(served) == maxGroup || bytes >= maxGroupBytes || stats.Now()-began >= maxPreparation {
			break
		}
	}
	w.recruited = len(served)
	return served, unserved
}

// takeRecords appends next to a run. If there are agents, it also appends the records that share their round trips, by the rule of recruit.
func (w *worker) takeRecords(run []*runRecord, next *runRecord, bytes int64) []*runRecord {
	l, length := w.loop, len(run)+1
	if l.Workflow.Policy.Hooked {
		length = min(len(run)+max(len(run), w.recruited/2), maxGroup)
	}
	for r := next; r != nil; r = l.queue.popRecord() {
		r.stage, r.work, r.workStart = recordBegun, l.Workflow.Stats.Begin(), stats.Now()
		if run, bytes = append(run, r), bytes-int64(len(r.encoded)); len(run) >= length || bytes <= 0 {
			break
		}
	}
	return run
}

// passStep shows records to the agents of a step and runs its service, up to the first record that needs its task. The producer follows the
// last service. A filtered record ends here, because it has no order to keep. passed reuses the array of records.
func (w *worker) passStep(step int, records []*runRecord, watch *stats.Stopwatch) (passed, stopped []*runRecord) {
	l := w.loop
	due := slices.IndexFunc(records, func(r *runRecord) bool { return r.needsTask() || l.ctx.Err() != nil })
	if due < 0 {
		due = len(records)
	}
	if len(l.Workflow.hookedAt(step)) > 0 {
		l.previewRecords(step, records[:due])
	}
	passed = records[:0]
	var bytes int64
	for i, r := range records {
		outcome := servedFailed
		if i < due && bytes < maxGroupBytes {
			outcome = w.passRecord(step, r, watch)
		}
		switch outcome {
		case servedWhole:
			passed, bytes = append(passed, r), bytes+r.resultSize
		case servedFiltered:
			w.dismiss(w.catchUp(r))
		case servedOther:
			l.runs.beginPause()
			l.runs.dissolve()
			fallthrough
		case servedFailed:
			return passed, slices.Clone(records[i:])
		}
	}
	return passed, nil
}

// serveOutcome classifies the result of a step for a record.
type serveOutcome uint8

const (
	servedWhole serveOutcome = iota
	servedFiltered
	// servedFailed: this record needs its task.
	servedFailed
	// servedOther: the next ones are likely to need theirs too. It has several parts or is too large, or an agent has not answered.
	servedOther
)

// passRecord is passStep for one record, after its preview.
func (w *worker) passRecord(step int, r *runRecord, watch *stats.Stopwatch) serveOutcome {
	var changed ports.Batch
	if p := r.preview; p.answers != nil {
		if !p.complete {
			return servedOther
		} else if !p.answers.Accept(agentView{Batch: p.changed}) {
			return servedFailed
		}
		changed, r.preview = p.changed, preview{}
	}
	switch {
	case step == len(w.loop.Workflow.Services):
		r.consulted = changed
		return servedWhole
	case changed != nil:
		return w.serveRecord(step, r, changed, watch)
	}
	return w.serveRecord(step, r, r.content().Copy(), watch)
}

// serveRecord runs a service, which may change the batch. After the last one it encodes the result.
func (w *worker) serveRecord(service int, r *runRecord, batch ports.Batch, watch *stats.Stopwatch) serveOutcome {
	services := w.loop.Workflow.Services
	s := &services[service]
	r.claim.Carry(r, w.cancel)
	defer w.putDownRecords(r)
	w.scope.Set(r.id, r.cameFrom)
	r.progress.setStep(&s.ID)
	result := serviceResult{start: stats.Now()}
	r.trail.startStep(s.ID, result.start)
	w.recordAnswers.begin()
	result.draft, result.err = process(ports.WithTrace(w.ctx, r.trace), s.Service, r.plan.Serves[service], []ports.Batch{batch}, false)
	result.answers, result.end = w.recordAnswers.end(), stats.Now()
	r.results = append(r.results, result)
	switch made := &result.draft; {
	case result.err != nil || len(made.Failed) > 0:
		return servedFailed
	case made.Parts == 0:
		return servedFiltered
	case made.Parts > 1 || len(made.Batches()) > 1 || made.Names[0] != 0:
		return servedOther
	}
	if r.resultSize = r.content().Size(); r.resultSize > maxRecordBytes {
		return servedOther
	}
	watch.MessageID = r.id
	if countServed(watch, s, r, &r.results[service]); service < len(services)-1 {
		return servedWhole
	}
	var err error
	w.envelope = r.appendEnvelope(w.envelope[:0])
	if r.result, err = w.loop.payloads.EncodeResult(r.content(), r.plan.Format(), r.encoded, w.envelope); err != nil {
		return servedOther
	}
	return servedWhole
}

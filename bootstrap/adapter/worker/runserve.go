package worker

import (
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
)

// This file passes the records of a run through the agents and the services.

// runBuilder collects the records for one write. They pass the steps in chunks that share their round trips to agents. Without agents, a
// chunk is one record.
type runBuilder struct {
	worker *worker
	// began is a value of stats.Now.
	began time.Duration
	watch stats.Stopwatch
	// served has the records that are one small part after all services, and bytes their size. filtered counts those that have ended.
	served   []*runRecord
	bytes    int64
	filtered int
}

// serveRun collects at most one group. unserved begins with the record that has ended the run because it needs its task, and has the rest
// of its chunk.
func (w *worker) serveRun(first *runRecord) (served, unserved []*runRecord) {
	l := w.loop
	run := runBuilder{worker: w, began: stats.Now(), watch: stats.NewStopwatch("", l.term.name)}
	var chunk, stopped []*runRecord
	for next := first; next != nil; next = l.queue.popRecord() {
		chunk = run.take(append(chunk[:0], next))
		for step := range len(l.Workflow.Services) + 1 {
			chunk, stopped = run.passStep(step, chunk)
			unserved = append(stopped, unserved...)
		}
		for _, r := range chunk {
			run.served, run.bytes = append(run.served, r), run.bytes+r.size()
		}
		if len(unserved) > 0 || len(run.served) == maxGroup || run.bytes >= maxGroupBytes || stats.Now()-run.began >= maxPreparation {
			break
		}
	}
	w.recruited = len(run.served) + run.filtered
	return run.served, unserved
}

// take extends a chunk with records from the queue, and begins them all. As in recruit, a chunk is no larger than this run or half of the
// previous run.
func (n *runBuilder) take(chunk []*runRecord) []*runRecord {
	l := n.worker.loop
	room, bytes := min(max(len(n.served)+n.filtered, n.worker.recruited/2), maxGroup-len(n.served)), n.bytes
	for l.Workflow.Policy.Hooked && len(chunk) < room {
		if bytes += 2 * chunk[len(chunk)-1].size(); bytes >= maxGroupBytes { // the encoded result includes the original
			break
		}
		r := l.queue.popRecord()
		if r == nil {
			break
		}
		chunk = append(chunk, r)
	}
	for _, r := range chunk {
		r.stage, r.work, r.workStart = recordBegun, l.Workflow.Stats.Begin(), stats.Now()
	}
	return chunk
}

// passStep shows a chunk to the agents of a step and runs its service, up to the first record that needs its task. The producer follows the
// last service. A filtered record ends here, because it has no order to keep. passed reuses the array of the chunk.
func (n *runBuilder) passStep(step int, chunk []*runRecord) (passed, stopped []*runRecord) {
	w, l := n.worker, n.worker.loop
	due := slices.IndexFunc(chunk, func(r *runRecord) bool { return r.needsTask() || l.ctx.Err() != nil })
	if due < 0 {
		due = len(chunk)
	}
	if len(l.Workflow.hookedAt(step)) > 0 {
		l.previewRecords(step, chunk[:due])
	}
	passed, bytes := chunk[:0], n.bytes
	for i, r := range chunk {
		// The size of the chunk is an estimate, and its records may be much larger or slower than the previous ones.
		isOverrun := i > 0 && (bytes >= 2*maxGroupBytes || stats.Now()-n.began >= maxWithPrefetched)
		if i == due || isOverrun {
			return passed, slices.Clone(chunk[i:])
		}
		switch w.passRecord(step, r, &n.watch) {
		case servedWhole:
			passed, bytes = append(passed, r), bytes+r.size()
		case servedFiltered:
			n.filtered++
			w.dismiss(w.catchUp(r))
		case servedOther:
			l.runs.beginPause()
			l.runs.dissolve()
			return passed, slices.Clone(chunk[i:])
		case servedFailed:
			return passed, slices.Clone(chunk[i:])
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
	countServed(watch, s, r, &r.results[service])
	if service < len(services)-1 {
		return servedWhole
	}
	var err error
	w.envelope = r.appendEnvelope(w.envelope[:0])
	if r.result, err = w.loop.payloads.EncodeResult(r.content(), r.plan.Format(), r.encoded, w.envelope); err != nil {
		return servedOther
	}
	return servedWhole
}

package worker

import (
	"context"
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// workOnRun passes a record and those behind it in the queue through the services, and writes them in one call.
func (w *worker) workOnRun(first *runRecord) {
	l := w.loop
	w.commit()
	if !w.mayContinueRun() {
		l.runs.dissolve()
		w.dismiss([]*task{first.toTask()})
		return
	}
	served, last := w.serveRun(first)
	w.writeRun(served)

	var delivered, others []*runRecord
	for _, r := range served {
		if r.stage == recordWritten && r.write.err == nil {
			delivered = append(delivered, r)
		} else {
			others = append(others, r)
		}
	}
	if len(delivered) > 0 {
		w.pauses = 0
		l.produceFailures.Store(0)
		l.runs.ends.add(delivered...)
	}
	if last != nil {
		others = append(others, last)
	}
	w.dismiss(w.catchUp(others...))
}

func (w *worker) mayContinueRun() bool {
	l := w.loop
	return l.runs.arePossible(l.pace()) && !l.order.isBlocked() && l.halted() == nil
}

// serveRun runs the services for at most one group. It returns the records that have one small part after them. last is the record
// that has ended the run because it needs its task, or nil. A filtered record ends here, because it has no order to keep.
func (w *worker) serveRun(first *runRecord) (served []*runRecord, last *runRecord) {
	l, began := w.loop, stats.Now()
	watch := stats.NewStopwatch("", l.term.name)
	var bytes int64
	for r := first; r != nil; r = l.queue.popRecord() {
		if r.needsTask() || l.ctx.Err() != nil {
			return served, r
		}
		watch.MessageID = r.id
		switch w.serveRecord(r, &watch) {
		case servedWhole:
			served, bytes = append(served, r), bytes+int64(max(len(r.encoded), len(r.result)))
		case servedFiltered:
			w.dismiss(w.catchUp(r))
		case servedOther:
			l.runs.beginPause()
			l.runs.dissolve()
			return served, r
		case servedFailed:
			return served, r
		}
		if len(served) == maxGroup || bytes >= maxGroupBytes || stats.Now()-began >= maxPreparation {
			break
		}
	}
	return served, nil
}

// serveOutcome classifies the result of the services for a record.
type serveOutcome uint8

const (
	servedWhole serveOutcome = iota
	servedFiltered
	servedFailed
	// servedOther: it has several parts, or is too large.
	servedOther
)

// serveRecord runs the services of a record for as long as it stays one small part.
func (w *worker) serveRecord(r *runRecord, watch *stats.Stopwatch) serveOutcome {
	workflow := w.loop.Workflow
	r.stage, r.work, r.workStart = recordBegun, workflow.Stats.Begin(), stats.Now()
	r.claim.Carry(r, w.cancel)
	defer w.putDownRecords(r)
	w.scope.Set(r.id, r.cameFrom)
	ctx := ports.WithTrace(w.ctx, r.trace)
	for i := range workflow.Services {
		s := &workflow.Services[i]
		r.progress.setStep(&s.ID)
		result := serviceResult{start: stats.Now()}
		r.trail.startStep(s.ID, result.start)
		w.recordAnswers.begin()
		result.draft, result.err = process(ctx, s.Service, r.plan.Serves[i], []ports.Batch{r.content()}, true)
		result.answers, result.end = w.recordAnswers.end(), stats.Now()
		r.results = append(r.results, result)
		switch made := &result.draft; {
		case result.err != nil || len(made.Failed) > 0:
			return servedFailed
		case made.Parts == 0:
			return servedFiltered
		case made.Parts > 1 || len(made.Batches()) > 1 || made.Names[0] != 0 || r.content().Size() > maxRecordBytes:
			return servedOther
		}
		countServed(watch, s, r, &r.results[i])
	}
	if len(r.results) == 0 {
		return servedWhole
	}
	var err error
	w.envelope = r.appendEnvelope(w.envelope[:0])
	if r.result, err = w.loop.payloads.EncodeResult(r.content(), r.plan.Format(), r.encoded, w.envelope); err != nil {
		return servedOther
	}
	return servedWhole
}

// putDownRecords is putDown for records. The first one takes the memory that the worker has reserved.
func (w *worker) putDownRecords(records ...*runRecord) {
	records[0].delivery.Memory.Absorb(w.memory)
	w.scope.Set("", "")
	isCancelled := false
	for _, r := range records {
		r.claim.Carry(r, nil)
		r.progress.setStep(nil)
		isCancelled = isCancelled || r.orders().hasOrder()
	}
	if isCancelled {
		w.cancel()
		w.renew()
	}
}

// writeRun gives served records to the producer, up to the first that needs its task. Their stages show how far each has come.
func (w *worker) writeRun(records []*runRecord) {
	if len(records) == 0 || !w.mayContinueRun() || !w.recordProducing(records) {
		return
	}
	l, producer := w.loop, w.loop.Workflow.Producer
	for _, r := range records { // an order for any of them interrupts the call
		r.claim.Carry(r, w.cancel)
	}
	defer w.putDownRecords(records...)
	if first := slices.IndexFunc(records, (*runRecord).needsTask); first >= 0 {
		records = records[:first]
	}
	if len(records) == 0 || !w.mayContinueRun() {
		return
	}
	ctx, cancel := w.limitCall()
	defer cancel()
	ctx = ports.WithCall(ctx, func(c *ports.Call) { c.Stopping = l.waiting })
	start := stats.Now()
	results := l.callGroup(ctx, w.writesOfRun(ctx, records))
	end, attempts, failures := stats.Now(), 0, 0
	for i, r := range records {
		if errors.Is(results[i], ports.ErrNotAttempted) {
			continue
		}
		r.stage, r.write.err, r.write.start, r.write.end = recordWritten, results[i], start, end
		r.write.alone = len(records) == 1 && ctx.Err() == nil
		if attempts++; results[i] != nil {
			failures++
		}
	}
	producer.Writes.AddGroup(end-start, attempts, failures)
}

// recordProducing does for records what flow.Save and flow.RecordProducing do, and reports whether that has succeeded. A receiver that
// removes duplicates needs no wait for the mirror.
func (w *worker) recordProducing(records []*runRecord) bool {
	l, workflow := w.loop, w.loop.Workflow
	idempotent, ops := workflow.Producer.Idempotent(), make([]cluster.Op, 0, 2*len(records))
	for _, r := range records {
		if r.result != nil {
			ops = append(ops, ports.Stepped(r.id, workflow.Services[len(workflow.Services)-1].ID, r.result))
		}
		if !idempotent {
			ops = append(ops, ports.Change(cluster.OpProducing, r.id))
		}
	}
	start, accepted := stats.Now(), true
	if !idempotent {
		accepted = areAccepted(l.runs.commit(ops))
		workflow.Stats.Waited(stats.WaitMirror, start)
	} else if len(ops) > 0 {
		accepted = l.lateWriter.Send(l.term.Work, ops...) == nil
	}
	if !accepted {
		return false
	}
	start = stats.Now()
	for _, r := range records {
		r.stage = recordProducing
		r.trail.startStep(workflow.Producer.ID, start)
	}
	return true
}

// writesOfRun does for records what write.label and write.describe do.
func (w *worker) writesOfRun(ctx context.Context, records []*runRecord) []ports.Write {
	l, writes := w.loop, make([]ports.Write, len(records))
	for i, r := range records {
		r.progress.producing.Store(true)
		r.progress.setStep(&l.Workflow.Producer.ID)
		b := r.content().Copy()
		b.SetMeta(ports.MetaMessageID, r.id)
		b.SetKeyScope(r.plan.Scope(r.id, r.occurrence))
		call := ports.WithCall(ports.WithTrace(ctx, r.trace), func(c *ports.Call) { c.Format, c.Answer = r.plan.Format, r.keepAnswer })
		writes[i] = ports.Write{Batch: b, Context: call, Term: l.term.name}
	}
	return writes
}

func (r *runRecord) keepAnswer(a ports.Answer) { r.write.answers = append(r.write.answers, a) }

package worker

import (
	"cmp"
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
	served, unserved := w.serveRun(first)
	w.dismiss(w.catchUp(unserved...)) // operators' orders must not wait for the producer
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
	w.dismiss(w.catchUp(others...))
}

func (w *worker) mayContinueRun() bool {
	l := w.loop
	return l.runs.arePossible(l.pace()) && !l.order.isBlocked() && l.halted() == nil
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
// removes duplicates needs no wait for the mirror, unless an agent could give the next master other results.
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
	if !idempotent || workflow.Policy.Hooked && len(ops) > 0 {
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
		b := cmp.Or(r.consulted, r.content()).Copy()
		b.SetMeta(ports.MetaMessageID, r.id)
		b.SetKeyScope(r.plan.Scope(r.id, r.occurrence))
		call := ports.WithCall(ports.WithTrace(ctx, r.trace), func(c *ports.Call) { c.Format, c.Answer = r.plan.Format, r.keepAnswer })
		writes[i] = ports.Write{Batch: b, Context: call, Term: l.term.name}
	}
	return writes
}

func (r *runRecord) keepAnswer(a ports.Answer) { r.write.answers = append(r.write.answers, a) }

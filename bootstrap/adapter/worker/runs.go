package worker

import (
	"slices"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// A task with its state machine costs several times as much as the steps of a small message. So the messages of a backlog are records of
// runs, if flow.Pace.Runs allows that. A record has the same id, keys, entry in the mirror, history and counts as a task.
//
//	The feeder loads it, and claims its id                        runFeeder.offer
//	A stage commits the receptions of a run, and queues them      runs.admit
//	The worker passes a run through the services, and writes it   worker.workOnRun
//	A stage commits the ends, and acknowledges the source         runs.finish
//
// Only success is handled there. After any other result, an interruption or an operator's order, the record becomes a task in the same
// place of the queue and the window; see runRecord.toTask.

// runs has what the records of a loop share.
type runs struct {
	loop             *Loop
	receptions, ends stage[*runRecord]
	// pause is how many further deliveries become tasks.
	pause atomic.Int64
	// onOrder is the interrupt of a record that no worker has.
	onOrder func()
}

func (r *runs) start(l *Loop) {
	r.loop, r.receptions.perform, r.ends.perform = l, r.admit, r.finish
	r.receptions.gather, r.receptions.changed = func() { gatherReceptions(l, &r.receptions) }, l.receptions.changed
	r.onOrder = func() { l.term.Background.Go(r.dissolve) }
}

// arePossible reports whether a message may begin or continue as a record now. Agents that trace, watches, and a history with payloads
// need its task.
func (r *runs) arePossible(pace flow.Pace) bool {
	w, term := r.loop.Workflow, r.loop.term
	isObserved := w.Tracer.Get() != nil || term.Watches.IsWatched(w.Config.ID) || w.Config.History.KeepsPayloads()
	hasNested := w.Producer.Nested != nil || slices.ContainsFunc(w.Services, func(s Service) bool { return s.Nested != nil })
	return pace.Runs && r.loop.order.isKept() && !isObserved && !hasNested && term.RepeatsUntil.IsZero()
}

// beginPause is called for a message that cannot be a record. More may follow, and a mix of records and tasks shares fewer commits than either.
func (r *runs) beginPause() { r.pause.Store(2 * int64(r.loop.queue.largest)) }

// dissolve turns the records in the queue into tasks.
func (r *runs) dissolve() {
	r.loop.queue.replaceRecords(func(record *runRecord) *task {
		t := record.toTask()
		t.enqueue()
		return t
	})
}

// commit makes one attempt at changes. It returns nil if the loop is halted.
func (r *runs) commit(ops []cluster.Op) []ports.CommitResult {
	l := r.loop
	if l.term.Halted() != nil {
		return nil
	}
	ctx, cancel := l.lingering()
	defer cancel()
	return l.term.Mirror.Commit(ctx, ops)(ctx)
}

func changesOf(records []*runRecord, change func(*runRecord) cluster.Op) []cluster.Op {
	ops := make([]cluster.Op, len(records))
	for i, record := range records {
		ops[i] = change(record)
	}
	return ops
}

func areAccepted(results []ports.CommitResult) bool {
	return results != nil && !slices.ContainsFunc(results, func(r ports.CommitResult) bool { return r.Done || r.Err != nil })
}

// admit is the stage of receptions.
func (r *runs) admit(records []*runRecord) {
	l := r.loop
	var results []ports.CommitResult
	if l.ctx.Err() == nil && !slices.ContainsFunc(records, func(record *runRecord) bool { return record.encoded == nil }) {
		results = r.commit(changesOf(records, func(record *runRecord) cluster.Op { return record.reception(l.ctx) }))
	}
	if !areAccepted(results) {
		r.admitAsTasks(records, results)
		return
	}
	for _, record := range records {
		record.stage, record.predecessor = recordReceived, l.order.enqueued(record.id)
	}
	l.queue.pushRecords(records)
	if slices.ContainsFunc(records, func(record *runRecord) bool { return record.orders().hasOrder() }) { // dissolve has not found them before
		r.dissolve()
	}
}

// admitAsTasks gives the results of receptions to tasks. results is nil if the mirror has not been asked.
func (r *runs) admitAsTasks(records []*runRecord, results []ports.CommitResult) {
	l := r.loop
	r.beginPause()
	tasks, own := make([]*task, len(records)), make([][]ports.CommitResult, len(results))
	for i, record := range records {
		tasks[i] = record.toTask()
	}
	for i := range results {
		tasks[i].offered, own[i] = true, results[i:i+1]
	}
	ctx, cancel := l.lingering()
	postponed := l.applyResults(ctx, tasks, tasks, own)
	cancel()
	l.passOnOrInsist(tasks, postponed)
}

// finish is the stage of ends.
func (r *runs) finish(records []*runRecord) {
	l := r.loop
	r.receptions.changed.raise() // fewer messages are ahead of those
	results := r.commit(changesOf(records, func(record *runRecord) cluster.Op { return ports.Change(cluster.OpDone, record.id) }))
	if !areAccepted(results) {
		l.withWorker(func(w *worker) { l.ends.add(w.catchUp(records...)...) })
		return
	}
	r.acknowledge(records)
	countDelivered(l, records)
	places := make([]*place, len(records))
	for i, record := range records {
		places[i] = record.place
		record.release()
	}
	l.queue.vacate(places...)
}

// acknowledge settles the deliveries of records that are done.
func (r *runs) acknowledge(records []*runRecord) {
	start := stats.Now()
	acks, halt := acknowledgements{loop: r.loop}, r.loop.term.Halted()
	for _, record := range records {
		d := record.delivery
		from := source{loop: r.loop, id: record.id, settle: d.Settle, deferring: d.Flush != nil}
		if halt != nil {
			from.giveBack(halt)
			continue
		}
		from.confirm(flow.Acknowledge{})
		if from.deferring {
			acks.pending = d.Flush
		}
	}
	acks.flush()
	r.loop.Workflow.Stats.Waits[stats.WaitAcknowledgement].AddGroup(stats.Now()-start, len(records), 0)
}

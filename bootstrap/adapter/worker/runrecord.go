package worker

import (
	"context"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// runRecord is a message of a run. It keeps the results of its steps, so that it can become a task at any stage without repeating a step.
// One goroutine at a time has it; others may only use what inflight.Owner offers.
type runRecord struct {
	loop *Loop
	id   string
	// delivery keeps its batch unchanged, because the steps get copies.
	delivery *ports.Delivery
	claim    *inflight.Claim
	place    *place
	// predecessor is that of queueState.
	predecessor *string
	stage       recordStage

	// encoded is the payload of its reception, and result that after its last service, or nil. The other three are in their envelopes.
	plan            *flow.RunPlan
	occurrence      string
	trace           component.TraceContext
	encoded, result []byte

	// results has those of the services that it has passed, and resultSize is the size of the last. write is valid from recordWritten on.
	results    []serviceResult
	resultSize int64
	write      recordWrite
	// preview has the answers of the agents before its next step, until it uses them. consulted is the record as the agents before the
	// producer have changed it, or nil.
	preview   preview
	consulted ports.Batch

	// cameFrom is that of messageLog.
	cameFrom string
	// trail is nil without a history.
	trail    *trail
	progress progress
	// work and workStart, a value of stats.Now, are valid from recordBegun on.
	work      stats.Work
	workStart time.Duration
	// catchingUp is set while its task is given the results.
	catchingUp bool
}

// recordStage is how far a record has come. At the zero value only this node has it.
type recordStage uint8

const (
	// recordReceived: the mirror has it.
	recordReceived recordStage = iota + 1
	// recordBegun: a worker has taken it.
	recordBegun
	// recordProducing: the mirror has what it needs before a write.
	recordProducing
	// recordWritten: the producer has attempted it.
	recordWritten
)

// serviceResult is what a service has returned for a record. start and end are values of stats.Now.
type serviceResult struct {
	draft      payload.Draft
	answers    []ports.Answer
	err        error
	start, end time.Duration
	// recorded is set if the counts and the history have it, because the record has continued with it.
	recorded bool
	// taken is set when a task has used the result. A retry calls the service.
	taken bool
}

// recordWrite is what the producer has returned for a record. start and end are values of stats.Now, and alone is that of write.
type recordWrite struct {
	err        error
	answers    []ports.Answer
	start, end time.Duration
	alone      bool
}

// Digest implements inflight.Owner.
func (*runRecord) Digest() string { return "" }

// Progress implements inflight.Owner.
func (r *runRecord) Progress() inflight.Progress {
	w := r.loop.Workflow
	shown := r.progress.describe(w)
	if shown.Route = w.Policy.Route.String(); shown.Producing && len(w.Services) > 0 {
		shown.Step = w.Services[len(w.Services)-1].ID
	}
	return shown
}

func (r *runRecord) orders() operatorOrders { return operatorOrders{claim: r.claim} }

// needsTask reports whether something has happened to the message that only its state machine can decide about.
func (r *runRecord) needsTask() bool {
	revoked := r.delivery.Revoked
	return r.orders().hasOrder() || r.claim.SentElsewhere() || revoked != nil && revoked()
}

// reception returns the change that adds the record to the mirror.
func (r *runRecord) reception(ctx context.Context) cluster.Op {
	if r.delivery.Persist != nil {
		r.delivery.Persist(ctx)
	}
	return ports.Received(ports.Entry{Entry: cluster.Entry{MessageID: r.id, WorkflowID: r.loop.Workflow.Config.ID, Payload: r.encoded}})
}

// appendEnvelope appends that of the record as it is now.
func (r *runRecord) appendEnvelope(to []byte) []byte {
	return r.plan.AppendEnvelope(to, flow.RecordEnvelope{Occurrence: r.occurrence, Trace: r.trace, Tracked: r.trail.tracked(), Served: len(r.results) > 0})
}

// content returns the record as its last service has left it. That result must have one part.
func (r *runRecord) content() ports.Batch {
	if len(r.results) == 0 {
		return r.delivery.Batch
	}
	return r.results[len(r.results)-1].draft.Batches()[0]
}

// size returns about how many bytes the record has now. It includes the metadata that agents and services add once the result is encoded.
func (r *runRecord) size() int64 {
	return max(r.resultSize, int64(len(r.encoded)), int64(len(r.result)))
}

// release frees what a record has after its end, except its place in the window.
func (r *runRecord) release() {
	r.loop.term.Table.End(r.id, inflight.Ending{Outcome: ports.OutcomeDelivered})
	r.claim.Release()
	r.delivery.Memory.Release()
	r.work.End(max(len(r.encoded), len(r.result)))
}

// toTask returns the task that continues with the message. The task is loaded, and has the result of the reception.
// From recordBegun on, use worker.catchUp instead.
func (r *runRecord) toTask() *task {
	t := r.loop.deliveryTask(r.delivery, record.Ticket{})
	t.fromRun, t.claim, t.operator, t.place, t.trail = r, r.claim, r.orders(), r.place, r.trail
	t.log.cameFrom = r.cameFrom
	t.counting = counting{open: true, isNew: true}
	t.progress.setReceived(r.progress.received())
	t.claim.Carry(nil, nil)
	t.start(flow.Delivered(&r.loop.Workflow.Policy, t.arrival(), t.payload, &flow.Known{}))
	t.advance()
	if _, receives := t.request.(flow.Receive); receives && r.stage >= recordReceived {
		t.offered = true
		t.queued.enterBehind(r.predecessor)
		t.step(flow.Event{Ahead: true})
	}
	return t
}

// catchUp returns the tasks of records. Each has been given all the results of its record, even in a workflow that stops.
func (w *worker) catchUp(records ...*runRecord) []*task {
	tasks := make([]*task, len(records))
	for i, r := range records {
		t := r.toTask()
		w.attach(t)
		r.catchingUp = true
		for t.needsResultOf(r) {
			t.step(t.resultFrom(r))
		}
		r.catchingUp, t.preview = false, r.preview
		if order, produces := t.request.(flow.Produce); produces && order.Cause == nil && r.stage == recordWritten {
			t.progress.producing.Store(true)
			t.timing.produceStart = t.timing.produceStart.Including(r.write.end - r.write.start)
			t.trail.expect(earlierResult{end: r.write.end})
			t.group.written = []*write{{task: t, order: &order, err: r.write.err, answers: r.write.answers, alone: r.write.alone}}
			t.advance()
		}
		w.putDown(t)
		tasks[i] = t
	}
	return tasks
}

// needsResultOf reports whether a record has passed the current request of its task, which precedes the write.
func (t *task) needsResultOf(r *runRecord) bool {
	switch request := t.request.(type) {
	case flow.Turn, flow.Save:
		return true
	case flow.Serve:
		return r.peekResult(request.Service) != nil
	case flow.Consult:
		return r.consulted != nil
	case flow.RecordProducing:
		return r.stage >= recordProducing && t.message.JoinsGroup() // otherwise it is for an on-error
	}
	return false
}

func (t *task) resultFrom(r *runRecord) flow.Event {
	mayBeCancelled := false
	switch request := t.request.(type) {
	case flow.RecordProducing:
		t.deferred = t.changes() // the result of the last service would reset the state of the entry
		return flow.Event{}
	case flow.Consult:
		t.payload.Substitute(r.consulted)
		return flow.Event{}
	case flow.Serve:
		mayBeCancelled = !r.results[request.Service].recorded
	}
	e := t.dispatch(t.request)
	if order := t.operator.failing(); order != nil && mayBeCancelled {
		e, _ = t.failAsOrdered(order, t.request, e)
	}
	if e.Result != flow.OK && r.stage == recordWritten { // the task will not reach the write, and so would not record it
		t.loop.term.Table.MarkSent(t.id)
	}
	return e
}

// The methods below are for the task of a record. r is nil for any other task.

// isAhead reports whether the record has already passed the current request, so that nothing may interrupt that.
func (r *runRecord) isAhead() bool { return r != nil && r.catchingUp }

// hasStarted reports whether the history has the start of the step that its task requests now.
func (r *runRecord) hasStarted(request flow.Request) bool {
	if !r.isAhead() {
		return false
	}
	if serve, is := request.(flow.Serve); is {
		return r.peekResult(serve.Service) != nil
	}
	return r.stage >= recordProducing
}

// peekResult returns nil unless the record has passed a service, and its task has not.
func (r *runRecord) peekResult(service int) *serviceResult {
	if r == nil || service >= len(r.results) || r.results[service].taken {
		return nil
	}
	return &r.results[service]
}

// takeResult is peekResult for the call of the service.
func (r *runRecord) takeResult(service int) *serviceResult {
	kept := r.peekResult(service)
	if kept == nil {
		return nil
	}
	result := *kept
	*kept = serviceResult{taken: true} // the task frees the draft after the next service
	return &result
}

package worker

import (
	"crypto/rand"
	"errors"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// task is one message with its state machine. One goroutine at a time runs it; others may only use what inflight.Owner offers.
type task struct {
	id     string
	loop   *Loop
	worker *worker
	// claim is nil until the id has been claimed. parent is nil unless the task is a part that is being split off.
	claim  *inflight.Claim
	parent *task
	// A task comes from a delivery or from a record, and retry is set if an operator has sent that. A delivery of an awaited message has both.
	delivery *ports.Delivery
	record   *flow.Record
	retry    *Retry
	digest   string
	sender   sender
	recent   recentRequest
	// ticket is that of a delivery to a workflow with order-by.
	ticket record.Ticket
	// retryID is ports.Call.RetryID.
	retryID string
	// delivered is the result of write.deliveredParts for the last write of the workflow's producer.
	delivered map[ports.PartName]bool
	// fromRun is nil unless the message has been a record of a run.
	fromRun *runRecord
	// sends is nil until a step needs it.
	sends *sendLog

	message *flow.Message
	// request is what the message waits for, and steps counts its requests.
	request flow.Request
	steps   int
	// admitted, if not nil, is closed when the mirror has the message or will not get it. See order.trackAdmission.
	admitted chan struct{}
	// place is nil unless the task is read ahead. memory is its reservation while no worker has it.
	place  *place
	memory *budget.Reservation
	// deferred are changes of the mirror that need no wait. They are sent before the message has any effect.
	deferred []cluster.Op
	// owesCommit says that the deferred changes and the worker's previous end wait for the first note of the producer.
	owesCommit bool
	// savesAhead is set while a commit takes only the deferred changes of the task, and not its request; see quickcalls.go.
	savesAhead bool
	// ownClaims is the ports.Call.Claims of services unless the accepted writes are recorded.
	ownClaims ports.PartWrites
	owners    ports.Owners
	// anonymous says that the engine has made its id, offered that a commit has had its reception.
	anonymous, offered bool
	// returned says that its notes are kept for the next delivery of the id.
	returned bool
	// resumes is set if order.beginResumption has counted it.
	resumes bool
	// provisional says that it is a suspect whose trials are a flow.ProvisionalTrial.
	provisional bool
	// trialStep is the step of the latest trial.
	trialStep string
	// endTrial ends the open flow.SpanTrial.
	endTrial func()
	// producer is that of the open flow.SpanProduce, or nil. partProgress may be nil even then.
	producer     *Producer
	partProgress *partProgress

	payload *payload.Payload
	// trail is nil unless the history records the message. original is Replay.Original.
	trail    *trail
	original string
	watched  watched
	// wentAhead is set if a temporary worker has the message; see ahead.go.
	wentAhead bool
	// See outcome.go.
	outcomeFacts outcomeFacts
	counting     counting

	// Each of these does one job for the message. settler is set when the state machine starts.
	source    source
	operator  operatorOrders
	queued    queueState
	group     groupMember
	preview   preview
	accepted  acceptedWrites
	written   stepWrites
	replacing replacing
	outflow   outflow
	cacheKeys messageKeys
	settler   settler
	progress  progress
	timing    timing
	log       messageLog
}

func (l *Loop) newTask(id string, content *payload.Payload) *task {
	return &task{
		id:        id,
		loop:      l,
		payload:   content,
		source:    source{loop: l, id: id},
		group:     groupMember{workflow: l.Workflow, payload: content},
		accepted:  acceptedWrites{loop: l, id: id, payload: content},
		written:   stepWrites{loop: l, id: id, payload: content},
		cacheKeys: messageKeys{loop: l, id: id},
		timing:    timing{loop: l, id: id, trace: &content.Envelope.Trace, watch: stats.NewStopwatch(id, l.term.name)},
		log:       messageLog{loop: l, id: id},
	}
}

func (l *Loop) deliveryTask(d *ports.Delivery, ticket record.Ticket) *task {
	t := l.newTask(d.MessageID, payload.New(&l.payloads))
	t.delivery, t.digest, t.source.settle = d, d.Digest, d.Settle
	t.memory, t.sender, t.ticket = d.Memory, l.senderOf(d), ticket
	t.source.editable = d.Editable
	if d.Amendable {
		t.source.settle = l.failingAmendments(d, ticket)
	}
	if l.Workflow.Policy.Responds || d.Digest != "" {
		t.source.response = newResponse(d.Batch)
	}
	return t
}

func (l *Loop) replayTask(r Replay) *task {
	t := l.newTask(r.Record.MessageID, payload.New(&l.payloads))
	t.claim, t.record, t.digest = r.Claim, &r.Record, record.Receipt(r.Record.Receipt).Digest()
	t.operator.claim = r.Claim
	t.original = r.Original
	return t
}

// tryClaim claims the id of a delivery, or returns a channel that is closed when the id is free. It returns neither if the workflow stops
// and has left a message with this id for its next start: a second delivery must not begin that anew.
func (t *task) tryClaim() (claimed bool, released <-chan struct{}) {
	table := t.loop.term.Table
	claim, released := table.TryClaim(t.id)
	if claim == nil {
		return false, released
	}
	if t.loop.receiving.Err() != nil && table.Get(t.id).Status == flow.Leftover {
		claim.Release()
		return false, nil
	}
	t.claim, t.operator.claim = claim, claim
	return true, nil
}

// awaitClaim waits until the id of a delivery is free, and claims it. It returns false if receiving ended first. Meanwhile w, if not nil,
// handles injected tasks: they wait for a worker with their claims, and one of them may have this very id.
func (t *task) awaitClaim(w *worker) bool {
	var injected <-chan *task
	if w != nil {
		injected = t.loop.injected
	}
	for {
		claimed, released := t.tryClaim()
		if released == nil {
			return claimed
		}
		if w != nil {
			w.commit() // the previous message may have this id
		}
		select {
		case <-released:
		case other := <-injected:
			w.handleAside(other)
		case <-t.loop.receiving.Done():
			return false
		}
	}
}

// size returns about how many bytes the message has now.
func (t *task) size() (bytes int64) {
	switch {
	case !t.queued.inQueue && t.payload.Batches() != nil:
		if bytes = int64(t.payload.EncodedSize()); bytes == 0 {
			for _, b := range t.payload.Batches() {
				bytes += b.Size()
			}
		}
	case t.record != nil:
		bytes = int64(len(t.record.Payload))
	case t.delivery.Batch != nil:
		bytes = t.delivery.Batch.Size()
	}
	return bytes
}

func (t *task) arrival() flow.Arrival {
	a := flow.Arrival{ID: t.id, Digest: t.digest, Fault: t.delivery.Fault, Open: t.source.settle != nil, Redelivered: t.delivery.Redelivered}
	a.Sender, a.Identified, a.Unnamed = t.sender.tag, t.sender.identified, t.anonymous
	a.Tag, a.Alias = tagOf(t.loop.Workflow, t.delivery), t.delivery.Alias
	if t.delivery.Batch != nil {
		b := t.delivery.Batch
		a.Parts = b.Parts()
		a.Query = isQuery(b)
		// The mark of an earlier workflow is passed on, unless the mirror recognises the repeat by its sender's key.
		recognised := t.digest != "" && !t.loop.term.Unmirrored
		a.Redelivered = a.Redelivered || !recognised && isMarkedBySender(b)
	}
	return a
}

func isMarkedBySender(b ports.Batch) bool {
	return b.Meta("Understudy-Possible-Duplicate") == "true" || b.Meta("Possible-Duplicate") == "true"
}

// begin starts the state machine of a claimed message. It returns false if the delivery has been refused instead.
func (t *task) begin() bool {
	policy, table := &t.loop.Workflow.Policy, t.loop.term.Table
	switch {
	case t.retry != nil:
		t.log.releasedBy = t.retry.Who
		t.source.settle = table.Unpark(t.id)
		if !t.retry.Order.Automatic { // only an operator may overrule a doubt
			t.retryID = rand.Text()
		}
		t.start(flow.Retried(policy, t.record, t.payload, table.Splits(t.id), t.retry.Order, t.source.settle != nil))
	case t.delivery == nil:
		t.loop.term.restoreDiverted(t.record)
		t.start(flow.Replayed(policy, t.record, t.payload, table.Splits(t.id)))
	case t.rejectIfReused(): // the first message may have failed since the feeder has asked
		return false
	default:
		known := t.claim.Admit(t.loop.Workflow.Config.ID, t.sender.tag)
		if known.Continues() {
			t.loop.term.restoreDiverted(&known.Record)
			t.record = new(known.Record)
		}
		t.start(flow.Delivered(policy, t.arrival(), t.payload, &known))
	}
	return true
}

func (t *task) start(m *flow.Message) {
	if t.message = m; t.source.settle == nil && t.digest != "" && t.loop.Workflow.Policy.Responds {
		t.source.response = &response{}
	}
	t.settler = settler{loop: t.loop, id: t.id, payload: t.payload, progress: &t.progress, log: &t.log, record: t.record, retry: t.retry}
	t.replacing.start(t)
	t.beginCounting()
	if t.fromRun == nil {
		t.trail = openTrail(t)
	}
	t.timing.forHistory = t.trail != nil
	t.step(flow.Event{})
}

// step gives the state machine a result, and performs its effects.
func (t *task) step(e flow.Event) {
	e.Facts, t.steps, t.preview = t.facts(), t.steps+1, preview{}
	t.trail.recordResult(t, &e)
	var effects []flow.Effect
	effects, t.request = t.message.Step(e)
	switch t.request.(type) {
	case flow.Release, flow.ReadReceipt, flow.End:
		t.progress.ending.Store(true)
	}
	t.settleKeys()
	for _, effect := range effects {
		t.trail.recordEffect(t, effect)
		t.outcomeFacts.observe(effect)
		t.source.observe(t.message, effect)
		t.apply(effect)
	}
	t.trail.recordRequest(t)
	if end, ended := t.request.(flow.End); ended {
		t.written.journal.end()
		t.endNotes(end.Outcome)
		t.warnOfLateWrite(end.Outcome)
		t.countOutcome(end.Outcome)
	}
	switch t.request.(type) {
	case flow.Load, flow.Receive, flow.ReceiveAtStop:
	default:
		t.endAdmission()
	}
}

// warnOfLateWrite names a message whose write has not been recorded because the gate has shut. This node may have been frozen just before
// that write, and so have made it after the next master's.
func (t *task) warnOfLateWrite(outcome flow.Outcome) {
	if outcome.Kind == flow.Left && errors.Is(outcome.Err, ports.ErrGateShut) && t.progress.producing.Load() {
		t.loop.bursts.Warn(t.loop.Workflow.Log, "this node lost its role while it wrote a message; a receiver without fencing may get that "+
			"write late and without a mark, beside the marked one of the next master", "message-id", t.id)
	}
}

func (t *task) endAdmission() {
	if t.admitted != nil {
		close(t.admitted)
		t.admitted = nil
	}
}

// advance performs the current request.
func (t *task) advance() {
	_, produces := t.request.(flow.Produce) // the next master needs no results of a message that it can recall
	if len(t.deferred) > 0 && !t.message.IsPreparing() && !t.hasChanges() && (!produces || !t.message.IsRecallable()) {
		t.loop.sendDeferred(t)
	}
	t.step(t.perform(t.request))
}

func (t *task) hasEnded() bool {
	_, ended := t.request.(flow.End)
	return ended || t.message == nil // a refused delivery has no state machine
}

func (t *task) isEnding() bool { return t.group.endedEarly || t.hasEnded() || t.message.IsEnding() }

// run performs requests until the message has ended.
func (t *task) run() {
	for !t.hasEnded() {
		t.advance()
	}
}

// release frees what a task has after the end of its message, except its place in the window.
func (t *task) release() {
	t.endAdmission()
	t.loop.sendDeferred(t)
	t.endCounting(inflight.Ending{}) // it has been put aside
	if t.claim != nil {
		t.claim.Release()
	}
	if t.resumes {
		t.loop.order.endResumption()
	}
	t.memory.Release()
	t.timing.work.End(t.payload.EncodedSize())
	if end, _ := t.request.(flow.End); t.retry != nil {
		t.retry.Outcome <- end.Outcome
	}
}

// whole returns the task of which t is a part, or t itself.
func (t *task) whole() *task {
	if t.parent != nil {
		return t.parent.whole()
	}
	return t
}

func (t *task) facts() flow.Facts {
	l := t.loop
	f := flow.Facts{
		Format: l.term.Understood(), Unmirrored: l.term.Unmirrored,
		Standby: l.Workflow.Policy.Source.EarlyAck && l.term.hasStandby(), Continues: l.continues(),
		Idempotent: l.Workflow.Producer.Idempotent(), Dropping: t.operator.dropping() != nil, SentElsewhere: t.claim != nil && t.claim.SentElsewhere(),
		Response: t.source.response.get(), Failing: t.operator.failing() != nil,
	}
	f.SentElsewhere = f.SentElsewhere || t.mayPrecedeRestore()
	if l.order.isBlocked() && !t.fromRun.isAhead() {
		f.Blocked = l.stopping()
	}
	return f
}

// mayPrecedeRestore reports whether the cluster that a restore has replaced may have had the message.
func (t *task) mayPrecedeRestore() bool {
	until := t.loop.term.RepeatsUntil
	return !until.IsZero() && t.progress.since.Load() != 0 &&
		(t.progress.received().Before(until) || t.loop.term.CatchingUp(t.loop.Workflow.Config.ID, t.progress.received()))
}

// interruption asks the gate, and returns the result Halted or DropOrdered if nothing more may be done for the message; else OK.
func (t *task) interruption() flow.Event {
	if err := t.loop.halted(); err != nil {
		return halted(err)
	}
	return t.ownInterruption()
}

// ownInterruption is interruption without the gate.
func (t *task) ownInterruption() flow.Event {
	switch {
	case t.operator.dropping() != nil:
		return flow.Event{Result: flow.DropOrdered}
	case t.place != nil && t.loop.order.isBlocked(): // it has begun before the earlier message was left
		return halted(t.loop.stopping())
	case t.isRevoked():
		return halted(flow.Halt(ports.ErrRevoked))
	}
	return flow.Event{}
}

// isRevoked reports whether the message has to return to its source, behind an earlier one. A message that its group has delivered in part
// is finished instead: it has overtaken the earlier one already, and a redelivery would repeat those parts.
func (t *task) isRevoked() bool {
	d := t.delivery
	return d != nil && d.Revoked != nil && t.source.settle != nil && d.Revoked() && !t.message.IsPartlyProduced()
}

// interruptionOr returns the interruption if there is one, and else e. Whatever is cancelled when the gate shuts looks like a failure.
func (t *task) interruptionOr(e flow.Event) flow.Event {
	if interruption := t.interruption(); interruption.Result != flow.OK {
		return interruption
	}
	return e
}

// halted returns the result of a request that a *flow.HaltError may end: OK for nil.
func halted(err error) flow.Event {
	if err != nil {
		return flow.Event{Result: flow.Halted, Err: err}
	}
	return flow.Event{}
}

// failed returns the result of a request that may fail: OK for nil.
func failed(err error) flow.Event {
	if err != nil {
		return flow.Event{Result: flow.Failed, Err: err}
	}
	return flow.Event{}
}

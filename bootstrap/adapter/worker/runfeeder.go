package worker

import (
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster/idtag"
)

// maxRecordBytes is the size of the largest record, before and after each service. The task of a larger message costs little beside its content.
const maxRecordBytes = 64 << 10

// runFeeder decides which deliveries become records, and loads those. It belongs to the feeder.
//
// Records and tasks have a stage of receptions each. At most one of the two has messages at a time, so the mirror and the queue get
// all messages in the order of the source.
type runFeeder struct {
	loop *Loop
	// active is set if the previous delivery has become a record.
	active bool
	// plan is that of the latest record, or nil. envelope is scratch space.
	plan     *flow.RunPlan
	envelope []byte
}

// offer reports whether a delivery has become a record. Otherwise the caller makes a task of it.
func (f *runFeeder) offer(d *ports.Delivery, received time.Time, anonymous bool) bool {
	l := f.loop
	if !anonymous && f.wantsRecord(d) && f.begin(d, received) {
		return true
	}
	if f.active {
		f.active = false
		l.runs.receptions.running.Wait()
	}
	return false
}

func (f *runFeeder) wantsRecord(d *ports.Delivery) bool {
	l := f.loop
	if !l.Workflow.Ledger.TakesRuns {
		return false
	}
	if l.runs.pause.Load() > 0 {
		l.runs.pause.Add(-1)
		return false
	}
	inWindow, _ := l.queue.inWindow()
	hasBacklog := inWindow >= min(smallBacklog, l.queue.largest/2) || f.active && inWindow > 0
	pace := l.pace()
	if !hasBacklog || !l.runs.arePossible(pace) || !l.order.isSettled() || l.receiving.Err() != nil {
		return false
	}
	if !f.isPlain(d) {
		l.runs.beginPause()
		return false
	}
	l.Workflow.Stats.SetPace(pace)
	return true
}

// isPlain reports whether a delivery is one small part, and asks for nothing but its acknowledgement.
func (f *runFeeder) isPlain(d *ports.Delivery) bool {
	w, term, b := f.loop.Workflow, f.loop.term, d.Batch
	if b == nil || b.Parts() != 1 || b.Size() > maxRecordBytes || b.ByReference() || b.Unreadable() != nil {
		return false
	}
	hasOwnID := d.Digest != "" || d.Amendable || w.Config.Consumer.MessageID != nil || isGenerated(d.MessageID) || record.IsPart(d.MessageID)
	hasTag := tagOf(w, d) != idtag.Tag{} || w.IDRule().Waits
	hasSender := d.Sender != nil || d.Reply != nil || isQuery(b) || b.Meta(payload.MetaCredentials) != ""
	needsDecision := d.Fault != nil || d.Editable != nil || d.Reminder || d.Ungrouped || len(d.Notes) > 0
	mayRepeat := d.Redelivered || isMarkedBySender(b) || term.notes.hasAny(d.MessageID)
	lacksMemory := d.Memory == nil && term.Memory != nil
	return !hasOwnID && !hasTag && !hasSender && !needsDecision && !mayRepeat && !lacksMemory
}

// begin passes a record to the stage of receptions. If it returns false, it has left no trace.
func (f *runFeeder) begin(d *ports.Delivery, received time.Time) bool {
	l, w := f.loop, f.loop.Workflow
	r := &runRecord{loop: l, id: d.MessageID, delivery: d}
	if r.place = f.awaitPlace(d); r.place == nil {
		return false
	}
	if r.plan = f.currentPlan(); r.plan != nil {
		r.claim = l.term.Table.ClaimNew(&w.Config.ID, r.id, l.runs.onOrder)
	}
	if r.claim == nil {
		l.runs.beginPause()
		l.queue.vacate(r.place)
		return false
	}
	r.progress.setReceived(received)
	r.trail = openRecordTrail(r)
	w.Stats.Count(flow.PartReceived, 1)
	f.load(r)
	l.runs.receptions.add(r)
	return true
}

// awaitPlace returns nil if the loop is cancelled first.
func (f *runFeeder) awaitPlace(d *ports.Delivery) *place {
	l := f.loop
	l.Workflow.Stats.Queue(d.MessageID)
	defer l.Workflow.Stats.Dequeue()
	if !f.active {
		f.active = true
		l.receptions.running.Wait()
	}
	return l.queue.enter(l.ctx, d.Batch.Size())
}

// currentPlan may return nil.
func (f *runFeeder) currentPlan() *flow.RunPlan {
	w, term := f.loop.Workflow, f.loop.term
	if cluster, format, idempotent := term.Cluster(), term.Understood(), w.Producer.Idempotent(); !f.plan.IsFor(cluster, format, idempotent) {
		f.plan = w.Policy.PlanRun(cluster, format, idempotent)
	}
	return f.plan
}

// load does for a record what loading.loadDelivery does for a task. After a failure it has no encoded payload, and its task finds the cause.
func (f *runFeeder) load(r *runRecord) {
	defer func() { _ = recover() }()
	b := r.delivery.Batch
	log := messageLog{loop: f.loop, id: r.id}
	log.findParent(b)
	r.cameFrom = log.cameFrom
	b.SetMeta(ports.MetaMessageID, r.id)
	r.occurrence, r.trace = r.plan.Occurrence(b.Digest(0)), receivedTrace(r.delivery)
	f.envelope = r.appendEnvelope(f.envelope[:0])
	if encoded, err := f.loop.payloads.EncodeReceived(b, r.plan.Format(), f.envelope); err == nil {
		r.encoded = encoded
	}
}

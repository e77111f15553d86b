package worker

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
)

// dispatch is perform without regard to an order to fail the message.
func (t *task) dispatch(request flow.Request) flow.Event {
	counts := t.loop.Workflow.Stats
	switch r := request.(type) {
	case flow.Load:
		return loading{t}.load(r)
	case flow.Turn:
		return flow.Event{}
	case flow.Rewind:
		return failed(t.payload.Rewind())

	case flow.FindUndelivered:
		return t.loop.findUndelivered(r.Parts)
	case flow.ReadReceipt:
		defer counts.Waited(stats.WaitMirror, stats.Now())
		return t.loop.readReceipt(t.id)
	case flow.Save:
		return t.save(r)
	case flow.Serve:
		return t.serve(r)
	case flow.ServePart:
		return t.servePart(r)
	case flow.Recall:
		return t.recall(r)
	case flow.Consult:
		return t.consult(r)
	case flow.Produce:
		return t.produce(&r)
	case flow.SplitOff:
		return t.splitOff(&r)
	case flow.Store:
		t.accepted.commit(t.message.Writes().Parts)
		defer counts.Waited(stats.WaitStore, stats.Now())
		e, changes := t.settler.store(t.message, &r)
		t.deferred = append(t.deferred, changes...)
		if e.Result == flow.OK {
			t.loop.notePostponement(&r.Failed)
			t.replacing.wait(t.payload.Envelope.Ticket.Value != 0)
		}
		return e
	case flow.ReadReply:
		return t.readReply()
	case flow.Acknowledge:
		defer counts.Waited(stats.WaitAcknowledgement, stats.Now())
		return t.source.acknowledge(r)
	case flow.Pause:
		t.accepted.commit(t.message.Writes().Parts)
		defer counts.Waited(stats.WaitRetry, stats.Now())
		return t.worker.pause(t, r)
	}
	if !t.loop.term.Unmirrored {
		defer counts.Waited(stats.WaitMirror, stats.Now())
	}
	if !t.hasChanges() {
		return t.amend(request)
	}
	return t.insist()
}

// apply carries out an effect.
func (t *task) apply(effect flow.Effect) {
	l, table := t.loop, t.loop.term.Table
	switch e := effect.(type) {
	case flow.Rest:
		t.settler.rest(&e)
		if e.Status == flow.InStore {
			t.replacing.wait(t.payload.Envelope.Ticket.Value != 0)
		}
	case flow.PutBack:
		t.settler.putBack(e)
	case flow.Park:
		settle := t.source.takeSettle()
		if t.delivery != nil && t.delivery.Parked != nil {
			settle = l.order.parked(settle)
			t.delivery.Parked()
		}
		table.Park(t.id, l.Workflow.Config.ID, l.order.revocable.add(t.id, t.delivery, settle))
		l.order.returnRevoked()
	case flow.GiveBack:
		t.source.giveBack(e.Err)
		l.order.returnRevoked()
	case flow.DiscardResponse:
		t.source.response.made.Store(nil)
	case flow.RememberReturned:
		t.rememberReturned(&e)
	case flow.RecordSplit:
		if e.Undo {
			table.EditSplits(t.id, (*flow.Splits).Remove)
		} else {
			table.AddPart(t.id, record.FailedStep{ID: e.Step, Part: t.payload.Envelope.Part})
		}
	case flow.SplitAgain:
		table.AddPart(e.Part.String(), e.By)
		l.term.writeSplitMemo(e.Part.String())
	case flow.ForgetSplits:
		l.term.ForgetSplits(t.id)
	case flow.MarkParts:
		t.markParts()
	case flow.FinishParts:
		l.sendDeferred(t)
		l.finishParts(e)
	case flow.SetNote:
		l.sendDeferred(t)
		l.term.setNote(t.id, e.Key, e.Text)
	case flow.ForgetCorrection:
		_ = l.lateWriter.Release(l.term.Work, ports.CorrectionPrefix+t.id) // if this is halted, so is the next step
	case flow.RemoveStored:
		t.settler.removeStored()
	case flow.AwaitStandby:
		t.provisional = t.wasOutOfReach()
		t.worker.awaitStandby(t.id)
	case flow.ReportDrop:
		t.reportDrop()

	case flow.Begin:
		t.beginSpan(e)
	case flow.Close:
		t.closeSpan(e)
	case flow.StepFinished:
		t.progress.showBookmark(t.payload)
	case flow.Count:
		if e.Fate == flow.PartProduced {
			t.countProduced(e.Parts)
		} else if e.Fate != flow.PartReceived || t.fromRun == nil { // a run counts its records when it receives them
			l.Workflow.Stats.Count(e.Fate, e.Parts)
		}
	case flow.Note:
		t.note(&e)
	}
}

func (t *task) beginSpan(e flow.Begin) {
	switch e.Span {
	case flow.SpanWork: // its time counts from when the worker took the task
		t.loop.begun.Add(1)
		t.countIfNew()
	case flow.SpanProduce:
		t.producer = t.loop.Workflow.producer(e)
		t.partProgress = newPartProgress(t, e)
		t.progress.setStep(&t.producer.ID)
		t.timing.produceStart = t.timing.watch.Start(&t.producer.Probe)
	case flow.SpanTrial:
		t.endTrial = t.worker.beginTrial(t, e.Step)
	}
}

func (t *task) closeSpan(e flow.Close) {
	l := t.loop
	switch e.Span {
	case flow.SpanWork:
		t.timing.stopWork(e.Failed)
		if e.Left {
			l.order.messageLeft()
		} else {
			t.countEnd()
		}
	case flow.SpanProduce:
		t.timing.stopProduce(&t.producer.Probe, e.Failed)
		t.progress.setStep(nil)
		t.partProgress.end()
		t.producer, t.group.written, t.partProgress = nil, nil, nil
		if e.Failed {
			t.accepted.commit(t.message.Writes().Parts)
		}
	case flow.SpanTrial:
		t.endTrial()
	}
}

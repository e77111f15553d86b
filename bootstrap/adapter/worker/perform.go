package worker

import (
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// dispatch is perform without regard to an order to fail the message.
func (t *task) dispatch(request flow.Request) flow.Event {
	l := t.loop
	switch r := request.(type) {
	case flow.Load:
		defer t.showBookmark()
		defer t.joinTrace()
		return t.load(r)
	case flow.Turn:
		return flow.Event{}
	case flow.Keep:
		return t.content.keep()
	case flow.Rewind:
		return t.content.rewind()

	case flow.Receive:
		return t.mirror.receive(t.entry())
	case flow.ReceiveAtStop:
		return t.mirror.receiveAtStop(t.entry())
	case flow.Insert:
		e := r.Record.Entry
		if t.parent != nil {
			e.WorkflowID, e.Payload, e.Received = l.Workflow.Config.ID, t.content.saved.encoded, t.progress.received()
		}
		return t.mirror.insert(e, t.parent == nil, t.retry != nil && t.retry.Was.StoreOnly)
	case flow.ReadReceipt:
		return t.mirror.readReceipt()
	case flow.WriteReceipt:
		return t.mirror.writeReceipt(r)
	case flow.Save:
		return t.save(r)
	case flow.RecordProducing:
		if t.dropping() != nil {
			return t.interruption()
		}
		return t.mirror.producing()
	case flow.Finish:
		return t.mirror.finish()
	case flow.Drop:
		return t.mirror.end()
	case flow.Release:
		return t.mirror.release(r.AtStop)
	case flow.Withdraw:
		return t.mirror.withdraw(r)
	case flow.Hold:
		return halted(l.writer.Hold(l.ctx, t.id, r.Reason))
	case flow.HoldFailed:
		return t.mirror.holdFailed(r.Reason)
	case flow.RecordDoubt:
		return t.recordDoubt()
	case flow.Resume:
		return t.mirror.resume(r.Step)

	case flow.Serve:
		return t.serve(r)
	case flow.ServePart:
		return t.servePart(r)
	case flow.Consult:
		return t.consult(r)
	case flow.Produce:
		return produceCall{t, &r}.produce()
	case flow.SplitOff:
		return t.splitOff(&r)
	case flow.Store:
		return t.store(&r)
	case flow.ReadReply:
		return t.readReply()
	case flow.Acknowledge:
		return t.source.acknowledge(r)
	case flow.Pause:
		return t.worker.pause(t, r)
	}
	return halted(fmt.Errorf("unknown request %T", request))
}

// apply carries out an effect.
func (t *task) apply(effect flow.Effect) {
	l, table := t.loop, t.loop.term.Table
	switch e := effect.(type) {
	case flow.Remove:
		t.content.remove(e)
	case flow.Advance:
		t.content.advance(e)
		t.showBookmark()
	case flow.ForgetOriginal:
		t.content.original = snapshot{}

	case flow.Rest:
		t.rest(&e)
	case flow.PutBack:
		t.putBack(e)
	case flow.Park:
		settle := t.source.takeSettle()
		if t.delivery != nil && t.delivery.Parked != nil {
			settle = l.resuming.countUntil(settle)
			t.delivery.Parked()
		}
		table.Park(t.id, l.Workflow.Config.ID, settle)
	case flow.GiveBack:
		t.source.giveBack(e.Err)
	case flow.DiscardResponse:
		t.source.response.made.Store(nil)
	case flow.RememberReturned:
		t.rememberReturned(&e)
	case flow.RecordSplit:
		if e.Undo {
			table.RemovePart(t.id)
		} else {
			table.AddFailedPart(t.id, e.Step)
		}
	case flow.ForgetSplits:
		l.term.ForgetSplits(t.id)
	case flow.MarkParts:
		t.markParts()
	case flow.FinishParts:
		t.mirror.finishParts(e)
	case flow.ForgetCorrection:
		_ = l.term.Writer(l.Workflow.Log).Release(l.term.Work, ports.CorrectionPrefix+t.id) // if this is halted, so is the next step
	case flow.RemoveStored:
		t.removeStored()
	case flow.AwaitStandby:
		t.provisional = t.wasOutOfReach()
		t.worker.awaitStandby(t.id)
	case flow.ReportDrop:
		t.reportDrop(e)

	case flow.Begin:
		t.beginSpan(e)
	case flow.Close:
		t.closeSpan(e)
	case flow.Count:
		l.Workflow.Stats.Count(e.Fate, e.Parts)
	case flow.Note:
		t.note(&e)
	}
}

func (t *task) beginSpan(e flow.Begin) {
	switch e.Span {
	case flow.SpanWork: // its time counts from when the worker took the task
		t.loop.begun.Add(1)
	case flow.SpanProduce:
		t.producer, t.diverted = t.loop.Workflow.producer(e), t.diverted || e.OnError
		t.progress.setStep(&t.producer.ID)
		t.produceStart = t.watch.Start(&t.producer.Probe)
	case flow.SpanTrial:
		t.endTrial = t.worker.beginTrial(t, e.Step)
	}
}

func (t *task) closeSpan(e flow.Close) {
	l := t.loop
	switch e.Span {
	case flow.SpanWork:
		t.stopWork(e.Failed)
		if e.Left && l.Workflow.Config.Pool == 1 && l.receiving.Err() != nil {
			l.blocked.Store(true)
		}
	case flow.SpanProduce:
		t.watch.Stop(&t.producer.Probe, t.produceStart, e.Failed)
		t.progress.setStep(nil)
		t.producer = nil
	case flow.SpanTrial:
		t.endTrial()
	}
}

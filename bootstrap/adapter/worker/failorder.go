package worker

import (
	"errors"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// operatorOrders gives access to the orders to drop or fail a message. A part that is being split off has those of its parent.
type operatorOrders struct {
	// claim is that of the whole message; nil until its id has been claimed.
	claim *inflight.Claim
}

// dropping returns the order to drop the message; nil if there is none.
func (o operatorOrders) dropping() *inflight.Drop {
	if o.claim == nil {
		return nil
	}
	return o.claim.Dropping()
}

// failing returns the order to fail the message; nil if there is none.
func (o operatorOrders) failing() *inflight.FailOrder {
	if o.claim == nil {
		return nil
	}
	return o.claim.Failing()
}

func (o operatorOrders) hasOrder() bool { return o.dropping() != nil || o.failing() != nil }

// An operator's order to fail a message cancels its current step, and fails every further one without a retry. The message then takes the
// path of any failed message, on which flow.Facts.Failing leaves out the on-errors.

// endRefusedFail ends the order to fail the message, and returns true, if this request shows that the store has not taken it.
func (t *task) endRefusedFail(request flow.Request) bool {
	pause, is := request.(flow.Pause)
	if order := t.operator.failing(); order == nil || !is || pause.Kind == flow.BeforeRetry || !order.Applied {
		return false
	}
	t.worker.renew()
	t.operator.claim.RefuseFail(pause.Err, t.worker.cancel)
	return true
}

// perform carries out a request, and returns its result.
func (t *task) perform(request flow.Request) flow.Event {
	if order := t.operator.failing(); order != nil && !t.endRefusedFail(request) && !t.group.hasWritten(t.request) {
		if e, replaced := t.failAsOrdered(order, request, flow.Event{Result: flow.Halted}); replaced {
			return e
		}
	}
	e := t.dispatch(request)
	if order := t.operator.failing(); order != nil {
		e, _ = t.failAsOrdered(order, request, e)
	}
	return e
}

// failAsOrdered replaces the result of a request that the order cancels. actual is Halted for a request that has not begun.
func (t *task) failAsOrdered(order *inflight.FailOrder, request flow.Request, actual flow.Event) (e flow.Event, replaced bool) {
	reason := &flow.GivenUpError{Err: errors.New(order.Reason)}
	switch r := request.(type) {
	case flow.Serve: // also after a success, because the service may have caught its cancellation
		e = failed(&flow.Failure{Step: t.loop.Workflow.Services[r.Service].ID, Err: reason, Rewind: true})
	case flow.ServePart, flow.Consult, flow.Recall:
		e = failed(reason)
	case flow.Produce:
		if _, partly := errors.AsType[*component.PartErrors](actual.Err); partly || actual.Result != flow.Failed && actual.Result != flow.Halted {
			return actual, false
		}
		e = failed(reason)
	case flow.Pause:
		if r.Kind == flow.BeforeReturn {
			return actual, false
		}
	case flow.Store:
		if actual.Result == flow.OK {
			order.Stored++
		}
		return actual, false
	default:
		return actual, false
	}
	e = t.interruptionOr(e)
	e.Attempted, order.Applied = actual.Attempted, true
	return e, true
}

// reportDrop performs flow.ReportDrop. A message that another node has finished is a duplicate only if this node has produced it too.
func (t *task) reportDrop() {
	order, w, writes := t.operator.dropping(), t.loop.Workflow, t.message.Writes()
	order.Result = &inflight.Dropped{Workflow: w.Config.ID, PossibleDuplicate: writes.Here || writes.Whole == ports.MaybeSent && order.FinishedBy == ""}
	order.Log(w.Log, t.id, order.Result.PossibleDuplicate, "step", t.payload.Saved().Step)
}

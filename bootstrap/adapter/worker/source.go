package worker

import (
	"context"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// source answers the source of one message.
type source struct {
	loop *Loop
	id   string
	// settle ends the delivery; nil if there is none, or no longer.
	settle   inflight.Settle
	response *response
	// deferring says that Delivery.Flush follows the acknowledgement.
	deferring bool
	// editable is Delivery.Editable, which gets the conclusion.
	editable   component.Editable
	conclusion component.Conclusion
	// divertedUnsent is set if no write may have arrived before the latest on-error began its own.
	divertedUnsent bool
}

// takeSettle passes the function that settles the delivery on to the caller.
func (s *source) takeSettle() inflight.Settle {
	settle := s.settle
	s.settle = nil
	return func(ctx context.Context, failure error) (err error) {
		defer ports.Recover("settling", &err)
		if settle == nil {
			return nil
		}
		return settle(ctx, failure)
	}
}

// acknowledge performs flow.Acknowledge. If the source cannot be reached, it delivers the message again, and the mirror recognises the id.
func (s *source) acknowledge(r flow.Acknowledge) flow.Event {
	l := s.loop
	// Without a mirror and without redelivery no other node will ever have the message, so the gate need not be asked.
	if !l.countOnly() || !l.Workflow.Policy.Source.Transient {
		if err := l.term.Halted(); err != nil {
			return halted(err)
		}
	}
	s.confirm(r)
	return flow.Event{}
}

// confirm is acknowledge after the gate has been asked.
func (s *source) confirm(r flow.Acknowledge) {
	l := s.loop
	ctx, cancel := l.lingering()
	defer cancel()
	if s.deferring && ctx == l.committing {
		ctx = l.deferring
	}
	if r.Response != nil && s.response != nil {
		s.response.send(*r.Response)
	}
	s.conclude()
	if err := s.takeSettle()(ctx, r.SenderError); err != nil {
		l.Workflow.Stats.Failure(err)
		l.Workflow.Log.Warn("a finished message could not be acknowledged to its source", "message-id", s.id, "error", err)
	}
}

// acknowledgements lets the messages of a group share one acknowledgement to their source.
type acknowledgements struct {
	loop *Loop
	// pending is the Delivery.Flush that is due, or nil.
	pending func(context.Context) error
}

// perform performs the request of a task. If that is an acknowledgement, the source may defer it until flush.
func (a *acknowledgements) perform(t *task) {
	if _, is := t.request.(flow.Acknowledge); is && t.place != nil && t.delivery != nil && t.delivery.Flush != nil {
		t.source.deferring, a.pending = true, t.delivery.Flush
	}
	t.advance()
}

func (a *acknowledgements) flush() {
	if a.pending == nil {
		return
	}
	flush := func() (err error) {
		defer ports.Recover("settling", &err)
		return a.pending(a.loop.committing)
	}
	if err := flush(); err != nil {
		a.loop.Workflow.Stats.Failure(err)
		a.loop.Workflow.Log.Warn("a finished message could not be acknowledged to its source", "error", err)
	}
}

// giveBack fails the delivery. It has time for that even when everything has been cancelled.
func (s *source) giveBack(failure error) {
	l := s.loop
	ctx, cancel := Extended(l.term.Work, l.term.Grace)
	defer cancel()
	if err := s.takeSettle()(ctx, failure); err != nil {
		l.Workflow.Stats.Failure(err)
		l.Workflow.Log.Warn("a message could not be returned to its source", "message-id", s.id, "error", err)
	}
}

// response keeps the first response that a step makes, until the core has it sent or discarded. A nil *response belongs to a message
// without a sender that could get one. send is nil if only a repeat could.
type response struct {
	send func(component.Response)
	made atomic.Pointer[component.Response]
}

func newResponse(delivered ports.Batch) *response {
	if delivered != nil {
		if send := delivered.Responder(); send != nil {
			return &response{send: send}
		}
	}
	return nil
}

// in returns the context for the call of a step.
func (r *response) in(ctx context.Context) context.Context {
	if r == nil {
		return ctx
	}
	return ports.WithCall(ctx, func(c *ports.Call) {
		c.Respond = func(made component.Response) { r.made.CompareAndSwap(nil, &made) }
	})
}

func (r *response) get() *component.Response {
	if r == nil {
		return nil
	}
	return r.made.Load()
}

// readReply performs flow.ReadReply.
func (t *task) readReply() (e flow.Event) {
	defer func() { _ = recover() }() // the acknowledgement renders the reply again, and reports the panic
	if t.delivery != nil && t.delivery.Reply != nil {
		e.Response = t.delivery.Reply(t.loop.ctx)
	}
	return e
}

package worker

import (
	"context"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/plugins/component"
)

// produceCall is one call of the producer of the open flow.SpanProduce.
type produceCall struct {
	*task
	order *flow.Produce
}

func (p produceCall) produce() flow.Event {
	l, w := p.loop, p.worker
	if !w.acquireSlot(w.ctx, true) {
		return p.interruptionOr(halted(l.stopping()))
	}
	if err := l.commitDeferred(p.task); err != nil {
		return halted(err)
	}
	if e := p.interruption(); e.Result != flow.OK {
		return e
	}
	p.progress.producing.Store(true)
	start := stats.Now()
	err := p.produceOnce(p.observed(ports.WithCall(w.ctx, p.describe), &p.producer.Step, p.produceStart))
	p.producer.Writes.Add(stats.Now()-start, err != nil)
	return p.result(err)
}

// result returns the result of a call of the producer.
func (p produceCall) result(err error) (e flow.Event) {
	switch {
	case errors.Is(err, component.ErrNotSent):
		e = p.interruptionOr(halted(p.loop.stopping()))
	case err != nil:
		p.producer.Counts.Failed(err)
		e = p.interruptionOr(produceFailure(err))
	}
	e.Attempted = true
	return e
}

// describe sets what a producer may ask of the engine.
func (p produceCall) describe(c *ports.Call) {
	identify(c, p.order.Identity)
	c.Notes, c.RetryID, c.InDoubt = messageNotes{p.task}, p.retryID, p.order.InDoubt
	if p.order.MayLeave {
		c.Stopping = p.loop.waiting
	}
	if p.order.Cause != nil { // no workers wait to fill the batches of an on-error
		ended := make(chan struct{})
		close(ended)
		c.Gathering = ports.NoGathering{Ended: ended}
	} else if p.loop.slots != nil {
		c.Gathering = &gathering{worker: p.worker, persistent: p.order.Persistent}
	}
}

// produceFailure classifies the error of a producer.
func produceFailure(err error) flow.Event {
	switch {
	case errors.Is(err, component.ErrFenced):
		return flow.Event{Result: flow.Fenced, Err: err}
	case errors.Is(err, ports.ErrNobodyWaits):
		return flow.Event{Result: flow.NobodyWaits, Err: err}
	}
	return failed(err)
}

// label returns the batch of a produce with the metadata that the engine sets.
func (p produceCall) label() (b ports.Batch, err error) {
	if p.order.Cause != nil {
		p.content.unshare() // the metadata for the on-error must not get into the snapshot
	}
	if !p.order.Original {
		b = p.content.batches[p.order.Batch]
	} else if b, err = p.content.originalBatch(); err != nil {
		return nil, err
	}
	if p.order.Place != nil {
		b.SetPlace(p.order.Place.Index, p.order.Place.Total)
	}
	p.stamp(b, p.order.ID, p.order.Duplicate)
	if p.order.Cause != nil {
		b.ClearErr()
		b.DropCredentials(p.loop.Workflow.Credentials.readOnError)
		b.SetMeta(ports.MetaError, p.order.Cause.Reason())
		b.SetMeta(ports.MetaErrorStep, p.order.Cause.Step)
	}
	return b, nil
}

// stamp sets the metadata by which a receiver recognises a repeat and an old master.
func (p produceCall) stamp(b ports.Batch, id string, duplicate bool) {
	b.SetMeta(ports.MetaMessageID, id)
	b.SetKeyScope(p.order.Scope)
	b.SetMeta(ports.MetaTerm, p.loop.term.name)
	if duplicate {
		b.SetMeta(ports.MetaPossibleDuplicate, "true")
	}
}

func (p produceCall) callProducer(ctx context.Context, b ports.Batch) error {
	read := p.loop.Workflow.Credentials.readBy[p.producer.ID]
	if p.order.Cause != nil {
		read = p.loop.Workflow.Credentials.readOnError
	} else if err := p.noteWriters(len(p.loop.Workflow.Services)); err != nil {
		return err
	}
	if err := p.checkCredentials(read, b); err != nil {
		return err
	}
	if ctx = p.source.response.in(ctx); len(p.producer.Services) > 0 {
		return p.serveAndProduce(ctx, b)
	}
	return p.producer.Produce(ctx, b)
}

// produceOnce calls the producer, for at most retry.timeout.
func (p produceCall) produceOnce(ctx context.Context) (err error) {
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("panicked: %v", fault)
		}
	}()
	b, err := p.label()
	if err != nil {
		return err
	}
	limit := p.loop.Workflow.Config.Retry.Timeout
	if limit == 0 {
		return p.callProducer(ctx, b)
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err = p.callProducer(limited, b); err == nil || limited.Err() == nil || ctx.Err() != nil {
		return err
	}
	late := fmt.Errorf("not produced within %s, which is retry.timeout", limit)
	if why := p.producer.Unconnected(); why != nil {
		late = fmt.Errorf("%w: no connection: %w", late, why)
	}
	parts, named := errors.AsType[*component.PartErrors](err)
	if !named || len(parts.Failed) >= b.Parts() {
		return late
	}
	for i, reason := range parts.Failed { // the receiver has the others
		if !component.IsContent(reason) {
			parts.Failed[i] = late
		}
	}
	return err
}

package worker

import (
	"context"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// produce performs flow.Produce.
func (t *task) produce(r *flow.Produce) flow.Event {
	l, w := t.loop, t.worker
	if !w.acquireSlot(w.ctx, true) {
		return t.interruptionOr(halted(l.stopping()))
	}
	if e := t.interruption(); e.Result != flow.OK {
		return e
	}
	ctx := w.ctx
	if r.MayLeave {
		ctx = w.leaveCtx
	}
	if r.Cause != nil {
		ctx = ports.WithoutGathering(ctx)
	} else if l.slots != nil {
		ctx = ports.WithGathering(ctx, &gathering{worker: w, persistent: r.Persistent}, l.slots.last)
	}
	if forms := r.Forms; forms < ports.NewestForms {
		ctx = ports.WithForms(ctx, func() ports.Forms { return forms })
	}
	t.progress.producing.Store(true)
	var e flow.Event
	switch err := t.produceOnce(ctx, r); {
	case errors.Is(err, ports.ErrNotSent):
		e = t.interruptionOr(halted(l.stopping()))
	case err != nil:
		t.producer.Counts.Failed(err)
		e = t.interruptionOr(produceFailure(err))
	}
	e.Attempted = true
	return e
}

// produceFailure classifies the error of a producer.
func produceFailure(err error) flow.Event {
	switch {
	case errors.Is(err, ports.ErrFenced):
		return flow.Event{Result: flow.Fenced, Err: err}
	case errors.Is(err, ports.ErrNobodyWaits):
		return flow.Event{Result: flow.NobodyWaits, Err: err}
	}
	return failed(err)
}

// label returns the batch of a produce with the metadata that the engine sets.
func (t *task) label(r *flow.Produce) (b ports.Batch, err error) {
	if r.Cause != nil {
		t.content.unshare() // the metadata for the on-error must not get into the snapshot
	}
	if !r.Original {
		b = t.content.batches[r.Batch]
	} else if b, err = t.content.originalBatch(); err != nil {
		return nil, err
	}
	if r.Place != nil {
		b.SetPlace(r.Place.Index, r.Place.Total)
	}
	t.stamp(b, r.ID, r.Duplicate)
	if r.Cause != nil {
		b.ClearErr()
		dropCredentials(b, t.loop.Workflow.Credentials.readOnError)
		b.SetMeta(ports.MetaError, r.Cause.Reason())
		b.SetMeta(ports.MetaErrorStep, r.Cause.Step)
	}
	return b, nil
}

// stamp sets the metadata by which a receiver recognises a repeat and an old master.
func (t *task) stamp(b ports.Batch, id string, duplicate bool) {
	b.SetMeta(ports.MetaMessageID, id)
	b.SetMeta(ports.MetaTerm, t.loop.term.name)
	if duplicate {
		b.SetMeta(ports.MetaPossibleDuplicate, "true")
	}
}

func (t *task) callProducer(ctx context.Context, r *flow.Produce, b ports.Batch) error {
	if ctx = t.response.in(ctx); len(t.producer.Services) > 0 {
		return t.serveAndProduce(ctx, r, b)
	}
	return t.producer.Produce(ctx, b)
}

// produceOnce calls the producer, for at most retry.timeout.
func (t *task) produceOnce(ctx context.Context, r *flow.Produce) (err error) {
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("panicked: %v", fault)
		}
	}()
	b, err := t.label(r)
	if err != nil {
		return err
	}
	limit := t.loop.Workflow.Config.Retry.Timeout
	if limit == 0 {
		return t.callProducer(ctx, r, b)
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err = t.callProducer(limited, r, b); err == nil || limited.Err() == nil || ctx.Err() != nil {
		return err
	}
	late := fmt.Errorf("not produced within %s, which is retry.timeout", limit)
	if why := ports.MissingConnection(t.producer.Producer); why != nil {
		late = fmt.Errorf("%w: no connection: %w", late, why)
	}
	parts, named := errors.AsType[*ports.PartErrors](err)
	if !named || len(parts.Failed) >= b.Parts() {
		return late
	}
	for i, reason := range parts.Failed { // the receiver has the others
		if !ports.IsContent(reason) {
			parts.Failed[i] = late
		}
	}
	return err
}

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
		e = t.interruptionOr(failed(err))
	}
	e.Attempted = true
	return e
}

// label returns the batch of a produce with the metadata that the engine sets.
func (t *task) label(r *flow.Produce) ports.Batch {
	if r.Cause != nil {
		t.content.unshare() // the metadata for the on-error must not get into the snapshot
	}
	b := t.content.batches[r.Batch]
	if r.Place != nil {
		b.SetPlace(r.Place.Index, r.Place.Total)
	}
	b.SetMeta(ports.MetaMessageID, r.ID)
	b.SetMeta(ports.MetaTerm, t.loop.term.name)
	if r.Duplicate {
		b.SetMeta(ports.MetaPossibleDuplicate, "true")
	}
	if r.Cause != nil {
		b.ClearErr()
		dropCredentials(b, t.loop.Workflow.Credentials.readOnError)
		b.SetMeta(ports.MetaError, r.Cause.Reason())
		b.SetMeta(ports.MetaErrorStep, r.Cause.Step)
	}
	return b
}

// produceOnce calls the producer, for at most retry.timeout.
func (t *task) produceOnce(ctx context.Context, r *flow.Produce) (err error) {
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("panicked: %v", fault)
		}
	}()
	b, limit := t.label(r), t.loop.Workflow.Config.Retry.Timeout
	if limit == 0 {
		return t.producer.Produce(ctx, b)
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err = t.producer.Produce(limited, b); err == nil || limited.Err() == nil || ctx.Err() != nil {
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

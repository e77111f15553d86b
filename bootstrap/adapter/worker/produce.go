package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/bootstrap/adapter/watch"
	"github.com/understudy-ha/understudy/plugins/component"
)

// write is one batch for the producer of the open flow.SpanProduce.
type write struct {
	*task
	order *flow.Produce
	err   error
	// alone says that its group has had no other write, so a failure is its own.
	alone bool
	// attempt is nil unless the workflow is watched.
	attempt *watch.Attempt
	// answers are those of its receivers in a group, where the history of the message may still be at an earlier batch.
	mu      sync.Mutex
	answers []ports.Answer // guarded by mu
}

// produce performs flow.Produce.
func (t *task) produce(r *flow.Produce) (e flow.Event) {
	p, shared := &write{task: t, order: r}, t.group.hasWritten(t.request)
	if shared {
		p = t.group.takeWritten()
		p.mu.Lock()
		defer p.mu.Unlock()
		t.trail.answerAll(p.answers)
	} else if !t.worker.acquireSlot(t.worker.ctx, true) {
		return t.interruptionOr(halted(t.loop.stopping()))
	} else if e = t.interruption(); e.Result != flow.OK {
		return e
	} else {
		t.group.wroteAlone = true
		t.worker.call([]*write{p})
	}
	p.recordAccepted()
	if r.Cause == nil && !p.endsMessage() {
		t.written.produced(t.payload.Batches()[r.Batch], p.err)
	}
	if r.Cause == nil {
		t.delivered = p.deliveredParts()
	} else if p.err == nil {
		t.loop.abandon(t)
	}
	moreInGroup := shared && p.err == nil && len(t.group.written) > 0 // the last result of the group commits them all
	if t.partProgress != nil && !moreInGroup && !p.endsMessage() {
		t.partProgress.Commit()
	}
	switch {
	case errors.Is(p.err, component.ErrNotSent):
		e = t.interruptionOr(halted(t.loop.stopping()))
	case shared && !p.alone && flow.ConcernsGroup(p.err):
		e = flow.Event{Result: flow.InDoubt, Err: p.err}
	case p.err != nil:
		t.producer.Counts.Failed(p.err)
		t.timing.produceFailure = p.err
		e = t.interruptionOr(produceFailure(p.err))
	}
	if only := t.loop.Workflow.Ledger.OnlyResponded; only != nil && r.Cause == nil && t.loop.Workflow.Policy.Responds {
		e.OnlyResponded = only(t.payload.Batches()[r.Batch])
	}
	e.Attempted = true
	return e
}

// recall performs flow.Recall.
func (t *task) recall(r flow.Recall) flow.Event {
	if e := t.interruption(); e.Result != flow.OK {
		return e
	}
	t.progress.setStep(&t.loop.Workflow.Producer.ID)
	found, err := t.loop.Workflow.Ledger.Has(t.worker.ctx, r.Key)
	if err == nil && found {
		return flow.Event{Result: flow.Repeat}
	}
	return t.interruptionOr(failed(err))
}

// call gives writes to their producer, for at most retry.timeout, and sets their results.
func (w *worker) call(writes []*write) {
	ctx, cancel := w.limitCall()
	defer cancel()
	start, attempts, failures := stats.Now(), 0, 0
	for i, err := range w.loop.callProducer(ctx, writes) {
		if writes[i].err = err; errors.Is(err, ports.ErrNotAttempted) {
			continue
		}
		if attempts++; err != nil {
			failures++
		}
	}
	if p := writes[0]; len(writes) == 1 && p.err != nil && ctx.Err() != nil && w.ctx.Err() == nil {
		p.err = p.timedOut(w.loop.Workflow.Config.Retry.Timeout)
	}
	writes[0].producer.Writes.AddGroup(stats.Now()-start, attempts, failures)
	for _, p := range writes {
		p.endAttempt()
	}
}

// limitCall returns the context for a call of a producer.
func (w *worker) limitCall() (context.Context, context.CancelFunc) {
	if limit := w.loop.Workflow.Config.Retry.Timeout; limit > 0 {
		return context.WithTimeout(w.ctx, limit)
	}
	return w.ctx, func() {}
}

// failAllOnPanic is deferred by a function that returns the results of so many writes.
func failAllOnPanic(results *[]error, writes int) {
	if fault := recover(); fault != nil {
		*results = slices.Repeat([]error{fmt.Errorf("panicked: %v", fault)}, writes)
	}
}

func (l *Loop) callProducer(ctx context.Context, writes []*write) (results []error) {
	forAll := func(err error) []error { return slices.Repeat([]error{err}, len(writes)) }
	defer failAllOnPanic(&results, len(writes))
	group := make([]ports.Write, len(writes))
	for i, p := range writes {
		p.progress.producing.Store(true)
		b, err := p.label()
		if err != nil {
			return forAll(err)
		}
		p.cacheKeys.enter(len(l.Workflow.Services), b)
		if len(p.producer.Services) == 0 { // otherwise the producer gets their results
			p.attempt = p.watchProducer(b)
		}
		call := ports.WithCall(p.timing.observed(ctx, &p.producer.Step, p.timing.produceStart, p.attempt), func(c *ports.Call) {
			if p.describe(c); len(writes) > 1 {
				c.Answer = p.keepAnswer
			}
		})
		group[i] = ports.Write{Batch: b, Context: withAttempt(call, p.attempt)}
	}
	if len(writes) == 1 {
		return forAll(writes[0].produceAlone(group[0].Context, group[0].Batch)) //nolint:contextcheck // it is derived from ctx
	}
	if !slices.ContainsFunc(writes, func(p *write) bool { return !p.order.MayLeave || p.order.Partial }) {
		ctx = ports.WithCall(ctx, func(c *ports.Call) { c.Stopping = l.waiting })
	}
	return l.callGroup(ctx, group)
}

// callGroup returns a result for each write.
func (l *Loop) callGroup(ctx context.Context, writes []ports.Write) (results []error) {
	defer failAllOnPanic(&results, len(writes))
	results = l.Workflow.Producer.ProduceGroup(ctx, ports.Group{Writes: writes, SetNotes: l.setNotes, Selective: !l.Workflow.Policy.Windowed()})
	if len(results) != len(writes) {
		return slices.Repeat([]error{fmt.Errorf("the producer returned %d results for %d messages", len(results), len(writes))}, len(writes))
	}
	return results
}

func (p *write) keepAnswer(a ports.Answer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answers = append(p.answers, a)
}

// describe sets what a producer may ask of the engine.
func (p *write) describe(c *ports.Call) {
	identify(c, p.order.Identity)
	c.Notes, c.RetryID, c.Writes, c.Owners = messageNotes{p.task}, p.retryID, p.message.Writes(), &p.owners
	c.Sends = sendsOf(p.task)
	c.KeepsReplies = p.trail != nil && p.trail.content != nil
	if p.order.MayLeave {
		allowLeaving(c, p.task, p.order.Partial)
	}
	if p.partProgress != nil {
		c.Progress = p.partProgress
	}
	if p.order.Cause != nil { // no workers wait to fill the batches of an on-error
		ended := make(chan struct{})
		close(ended)
		c.Gathering, c.Writes.Parts = ports.NoGathering{Ended: ended}, nil
		c.CacheKeys = &messageKeys{loop: p.loop, id: p.id, onError: true}
		return
	}
	c.Claims, c.Writes.Parts = c.Writes.Parts, p.partWrites()
	c.Step, c.Reach, c.SenderWaits = p.written.forProducer(), &p.outflow.reach, p.message.IsWaitedFor()
	p.replacing.offerTo(c)
	c.CacheKeys = &p.cacheKeys
	if p.loop.slots != nil {
		c.Gathering = &gathering{worker: p.worker, messageID: p.id, persistent: p.order.Persistent}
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
func (p *write) label() (b ports.Batch, err error) {
	if p.order.Cause != nil {
		p.payload.Unshare() // the metadata for the on-error must not get into the snapshot
	}
	if !p.order.Original {
		b = p.payload.Batches()[p.order.Batch]
	} else if b, err = p.payload.Originals.ForOnError(); err != nil {
		return nil, err
	}
	if p.order.Place != nil {
		b.SetPlaces(func(int) (index, total int) { return p.order.Place.Index, p.order.Place.Total })
	}
	p.stamp(b, p.order.ID, p.order.Duplicate)
	if p.order.Cause != nil {
		b.ClearErr()
		b.DropCredentials(p.loop.Workflow.Credentials.readOnError)
		ports.SetFailure(b, &p.loop.Workflow.Config.Producer, p.order.Cause.Step, p.order.Cause.Bare())
	}
	return b, nil
}

// stamp sets the metadata by which a receiver recognises a repeat and an old master.
func (p *write) stamp(b ports.Batch, id string, duplicate bool) {
	b.SetMeta(ports.MetaMessageID, id)
	b.SetKeyScope(p.order.Scope)
	b.SetMeta(ports.MetaTerm, p.loop.term.name)
	if duplicate {
		b.SetMeta(ports.MetaPossibleDuplicate, "true")
	}
}

func (p *write) produceAlone(ctx context.Context, b ports.Batch) error {
	read := p.loop.Workflow.Credentials.readBy[p.producer.ID]
	if p.order.Cause != nil {
		read = p.loop.Workflow.Credentials.readOnError
	} else if err := p.deploymentNotes().update(len(p.loop.Workflow.Services)); err != nil {
		return err
	}
	if err := p.checkCredentials(read, b); err != nil {
		return err
	}
	if ctx = p.source.response.in(ctx); len(p.producer.Services) > 0 {
		return p.serveAndProduce(ctx, b)
	} else if p.order.Cause == nil && p.partWrites() != nil && p.accepted.exist() {
		return p.produceRest(ctx, b)
	}
	return p.producer.Produce(ctx, b)
}

// timedOut returns the failure of a write that retry.timeout has cut off.
func (p *write) timedOut(limit time.Duration) error {
	late := fmt.Errorf("not produced within %s, which is retry.timeout", limit)
	if why := p.producer.Unconnected(); why != nil {
		late = fmt.Errorf("%w: the producer is unable to work: %w", late, why)
	}
	parts, named := errors.AsType[*component.PartErrors](p.err)
	if !named || len(parts.Failed) >= p.payload.Batches()[p.order.Batch].Parts() {
		return late
	}
	for i, reason := range parts.Failed { // the receiver has the others
		if !component.IsContent(reason) {
			parts.Failed[i] = late
		}
	}
	return p.err
}

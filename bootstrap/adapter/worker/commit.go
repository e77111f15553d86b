package worker

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// This file has the requests of a task to the mirror.

// entry returns a new message for the mirror.
func (t *task) entry(state cluster.EntryState) ports.Entry {
	return ports.Entry{Entry: cluster.Entry{
		MessageID: t.id, WorkflowID: t.loop.Workflow.Config.ID, State: state, Payload: t.content.saved.encoded, Received: t.progress.received(),
		Receipt: t.digest,
	}}
}

// countOnly reports whether the reception and the end of a message may skip the gate. Without a mirror these calls only count messages,
// and the next step asks. A cancelled loop does not skip: its message must not count as done, since the source delivers it again.
func (l *Loop) countOnly() bool { return l.term.Unmirrored && l.ctx.Err() == nil }

// inserted returns the result of a commit that adds a message to the mirror.
func inserted(done bool, err error) flow.Event {
	halt, isHalt := errors.AsType[*flow.HaltError](err)
	switch {
	case isHalt && errors.Is(err, ports.ErrRefused):
		return flow.Event{Result: flow.Refused, Err: halt.Cause}
	case done && err == nil:
		return flow.Event{Result: flow.Repeat}
	}
	return halted(err)
}

// answered waits for the result of a request that was sent ahead. ok is false if none was sent, or if it has to be sent again.
func (t *task) answered() (e flow.Event, ok bool) {
	answer := t.answer
	if t.answer = nil; answer == nil {
		return e, false
	}
	ctx, cancel := t.loop.lingering()
	defer cancel()
	e, err := answer(ctx)
	return e, err == nil
}

// receiveAhead loads a new message and sends its reception to the mirror, without waiting for the commit. It does nothing if the id
// waits in the table.
func (t *task) receiveAhead(send func(context.Context, ports.Entry) func(context.Context) (bool, error)) {
	l := t.loop
	if l.term.Table.Get(t.id).Status != flow.NotWaiting || l.halted() != nil || !t.begin() {
		return
	}
	t.step(t.perform(t.request))
	r, receives := t.request.(flow.Receive)
	if !receives {
		return
	}
	state := cluster.EntryReceived
	if r.Producing {
		state = cluster.EntryProducing
	}
	answer := send(l.ctx, t.entry(state))
	t.answer = func(ctx context.Context) (flow.Event, error) {
		done, err := answer(ctx)
		e := inserted(done, nil)
		e.Attempted, e.Producing = true, r.Producing
		return e, err
	}
}

func (t *task) receive() flow.Event {
	l, attempted := t.loop, t.answer != nil
	if e, ok := t.answered(); ok {
		return e
	}
	var done bool
	op := func(ctx context.Context) (err error) {
		attempted = true
		done, err = l.term.Mirror.Receive(ctx, t.entry(cluster.EntryReceived))
		return err
	}
	var err error
	if !l.countOnly() || op(l.ctx) != nil {
		err = l.writer.Write(l.ctx, t.id, "received", op)
	}
	e := inserted(done, err)
	e.Attempted = attempted
	return e
}

func (t *task) receiveAtStop() flow.Event {
	term := t.loop.term
	ctx, cancel := context.WithTimeout(term.Gate.Context(), term.Grace/4) // the stop waits for it
	defer cancel()
	return inserted(term.lastWriter().Insert(ctx, t.entry(cluster.EntryReceived), false))
}

func (t *task) releaseAtStop() flow.Event {
	l := t.loop
	return halted(l.term.Writer(l.Workflow.Log).Release(l.term.Work, t.id))
}

func (t *task) insert(e ports.Entry) flow.Event {
	l := t.loop
	if t.parent != nil {
		e.WorkflowID, e.Payload, e.Received = l.Workflow.Config.ID, t.content.saved.encoded, t.progress.received()
	}
	ctx, cancel := outlasting(l.ctx, l.term.Grace/4) // a write that was cut off could leave an entry that this node does not know of
	defer cancel()
	writer := l.term.Writer(l.Workflow.Log)
	var done bool
	var err error
	if t.retry != nil && t.retry.Was.StoreOnly && !l.term.Unmirrored { // a crash must not leave the entry without its step or its exposure
		done, _, err = writer.InsertFailed(ctx, e)
	}
	if err == nil && !done {
		done, err = writer.Insert(ctx, e, t.parent == nil)
	}
	result := inserted(done, err)
	if result.Result == flow.Halted {
		result.Err = cmp.Or(l.halted(), result.Err)
	}
	return result
}

func (t *task) withdraw() flow.Event {
	l := t.loop
	ctx, cancel := outlasting(l.ctx, l.term.Grace/4)
	defer cancel()
	if err := l.term.Writer(l.Workflow.Log).Release(ctx, t.id); err != nil {
		return halted(cmp.Or(l.halted(), err))
	}
	return flow.Event{}
}

func (t *task) readReceipt() flow.Event {
	if t.loop.term.Receipt == nil {
		return flow.Event{}
	}
	receipt, err := t.loop.term.Receipt(t.loop.ctx, t.id)
	e := failed(err)
	e.Receipt = flow.Receipt(receipt)
	return e
}

func (t *task) writeReceipt(receipt flow.Receipt) flow.Event {
	l := t.loop
	entry := ports.Entry{Entry: cluster.Entry{MessageID: t.id, WorkflowID: l.Workflow.Config.ID, Receipt: string(receipt)}}
	return halted(l.writer.Write(l.ctx, t.id, "receipt", func(ctx context.Context) error {
		_, err := l.term.Mirror.Receive(ctx, entry)
		return err
	}))
}

func (t *task) save(r flow.Save) flow.Event {
	l, c, s := t.loop, &t.content, &t.loop.Workflow.Policy.Services[r.Service]
	// The store keeps no credentials, so an operator's retry cannot begin before the step that has checked them.
	if l.Workflow.Credentials.dropUnread(r.Service+1, c.batches...) {
		c.original = snapshot{}
	}
	switch err := c.takeSnapshot(); {
	case errors.Is(err, ports.ErrPayloadTooLarge):
		return flow.Event{Result: flow.Refused, Err: fmt.Errorf("the result has more than %d bytes with the metadata of its parts", l.term.MaxMirrored)}
	case err != nil || l.term.Unmirrored:
		return failed(err)
	}
	payload := c.latest.encoded
	if !r.Whole && bytes.Equal(payload, c.saved.encoded) {
		payload = nil
	}
	refused, err := l.writer.Try(l.ctx, t.id, "stepped", func(ctx context.Context) error {
		return l.term.Mirror.Step(ctx, t.id, s.ID, payload, r.Wait)
	})
	if refused != nil {
		return flow.Event{Result: flow.Refused, Err: refused}
	}
	return halted(err)
}

func (t *task) recordProducing() flow.Event {
	l := t.loop
	switch {
	case t.dropping() != nil:
		return t.interruption()
	case l.term.Unmirrored:
		return flow.Event{}
	}
	return halted(l.writer.Write(l.ctx, t.id, "producing", func(ctx context.Context) error { return l.term.Mirror.Producing(ctx, t.id) }))
}

func (t *task) finish() flow.Event {
	l := t.loop
	if e, ok := t.answered(); ok {
		return e
	}
	t.worker.lookAhead()
	t.prepareEndOfPart()
	if l.countOnly() && l.term.Mirror.Done(l.ctx, t.id) == nil {
		return flow.Event{}
	}
	_, err := l.writer.Done(l.ctx, t.id)
	if err != nil && l.ctx.Err() != nil && l.term.Halted() == nil { // only the workflow stops, and the cancelled write may have been committed
		ctx, cancel := l.lingering()
		defer cancel()
		if _, again := l.term.Writer(l.Workflow.Log).Done(ctx, t.id); again == nil {
			return flow.Event{}
		}
	}
	return halted(err)
}

func (t *task) holdFailed(reason string) flow.Event {
	mirrored, err := t.loop.writer.HoldFailed(t.loop.ctx, t.id, reason)
	if err == nil && !mirrored {
		return flow.Event{Result: flow.Refused, Err: ports.ErrRefused}
	}
	return halted(err)
}

// resume ends a hold. A mirror that is no Resumer gets the last finished step again or, if there is none, learns of the release with the
// next change.
func (t *task) resume(step string) flow.Event {
	l := t.loop
	return halted(l.writer.Write(l.ctx, t.id, "resumed", func(ctx context.Context) error {
		switch err := l.writer.resume(ctx, t.id); {
		case !errors.Is(err, ports.ErrRefused):
			return err
		case step == "":
			return nil
		}
		return l.term.Mirror.Step(ctx, t.id, step, nil, true)
	}))
}

package worker

import (
	"cmp"
	"context"
	"errors"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// mirrorEntry performs the requests of one message to the mirror.
type mirrorEntry struct {
	loop *Loop
	id   string
	// attempted says that a shared commit had its reception, repeat that it has found the id finished.
	attempted, repeat bool
	// postponed says that the shared commit has failed for it or for an earlier message, and that a later attempt may succeed.
	postponed bool
	// deferred are changes that the state machine takes for done, and that Loop.commitDeferred sends before the message has any effect.
	// defers is set while the message is prepared for a group.
	deferred []cluster.Op
	defers   bool
}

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

func (m *mirrorEntry) receive(entry ports.Entry) flow.Event {
	l, attempted := m.loop, m.attempted
	var done bool
	op := func(ctx context.Context) (err error) {
		attempted = true
		done, err = l.term.Mirror.Receive(ctx, entry)
		return err
	}
	var err error
	if !l.countOnly() || op(l.ctx) != nil {
		err = l.writer.Write(l.ctx, m.id, "received", op)
	}
	e := inserted(done, err)
	e.Attempted = attempted
	return e
}

func (m *mirrorEntry) receiveAtStop(entry ports.Entry) flow.Event {
	term := m.loop.term
	ctx, cancel := context.WithTimeout(term.Gate.Context(), term.Grace/4) // the stop waits for it
	defer cancel()
	return inserted(term.lastWriter().Insert(ctx, entry, false))
}

func (m *mirrorEntry) release(atStop bool) flow.Event {
	if !atStop {
		return halted(m.loop.writer.Release(m.loop.ctx, m.id))
	}
	l := m.loop
	return halted(l.term.Writer(l.Workflow.Log).Release(l.term.Work, m.id))
}

// insert commits an entry that has progress already; see Writer.Insert. storeOnly says that the mirror has lost a failed message.
func (m *mirrorEntry) insert(e ports.Entry, replace, storeOnly bool) flow.Event {
	l := m.loop
	ctx, cancel := outlasting(l.ctx, l.term.Grace/4) // a write that was cut off could leave an entry that this node does not know of
	defer cancel()
	writer := l.term.Writer(l.Workflow.Log)
	var done bool
	var err error
	if storeOnly && !l.term.Unmirrored { // a crash must not leave the entry without its step or its exposure
		done, _, err = writer.InsertFailed(ctx, e)
	}
	if err == nil && !done {
		done, err = writer.Insert(ctx, e, replace)
	}
	result := inserted(done, err)
	if result.Result == flow.Halted {
		result.Err = cmp.Or(l.halted(), result.Err)
	}
	return result
}

func (m *mirrorEntry) withdraw(r flow.Withdraw) flow.Event {
	l := m.loop
	ctx, cancel := outlasting(l.ctx, l.term.Grace/4)
	defer cancel()
	writer := l.term.Writer(l.Workflow.Log)
	if r.MaybeSent {
		part, _ := flow.ParsePartID(m.id)
		producing := func(ctx context.Context) error { return l.term.Mirror.Producing(ctx, part.Parent) }
		if _, err := writer.Try(ctx, part.Parent, "producing", producing); err != nil {
			return halted(cmp.Or(l.halted(), err))
		}
	}
	if err := writer.Release(ctx, m.id); err != nil {
		return halted(cmp.Or(l.halted(), err))
	}
	return flow.Event{}
}

func (m *mirrorEntry) readReceipt() flow.Event {
	if m.loop.term.Receipt == nil {
		return flow.Event{}
	}
	receipt, err := m.loop.term.Receipt(m.loop.ctx, m.id)
	e := failed(err)
	e.Receipt = flow.Receipt(receipt)
	return e
}

func (m *mirrorEntry) writeReceipt(r flow.WriteReceipt) flow.Event {
	l := m.loop
	entry := ports.Entry{Entry: cluster.Entry{MessageID: m.id, WorkflowID: l.Workflow.Config.ID, Receipt: string(r.Receipt)}}
	if !r.Wait && l.term.Mirror.Pipelines() && l.halted() == nil {
		l.term.Mirror.Commit(l.ctx, []cluster.Op{ports.Received(entry)})
		return flow.Event{}
	}
	return halted(l.writer.Write(l.ctx, m.id, "receipt", func(ctx context.Context) error {
		_, err := l.term.Mirror.Receive(ctx, entry)
		return err
	}))
}

// deferStep is step for a group. The mirror needs only the result of the last service.
func (m *mirrorEntry) deferStep(service string, payload []byte) {
	if len(m.deferred) > 0 && payload == nil {
		payload = m.deferred[0].Payload
	}
	m.deferred = append(make([]cluster.Op, 0, 2), cluster.Op{Kind: cluster.OpStepped, MessageID: m.id, Step: service, Payload: payload})
}

// step records the result of a service. payload is nil if it has not changed.
func (m *mirrorEntry) step(service string, payload []byte, wait bool) flow.Event {
	l := m.loop
	refused, err := l.writer.Try(l.ctx, m.id, "stepped", func(ctx context.Context) error {
		return l.term.Mirror.Step(ctx, m.id, service, payload, wait)
	})
	if refused != nil {
		return flow.Event{Result: flow.Refused, Err: refused}
	}
	return halted(err)
}

func (m *mirrorEntry) producing() flow.Event {
	l := m.loop
	if l.term.Unmirrored {
		return flow.Event{}
	}
	if m.defers && l.term.Mirror.Pipelines() {
		m.deferred = append(m.deferred, cluster.Op{Kind: cluster.OpProducing, MessageID: m.id})
		return flow.Event{}
	}
	return halted(l.writer.Write(l.ctx, m.id, "producing", func(ctx context.Context) error { return l.term.Mirror.Producing(ctx, m.id) }))
}

// finish commits that the message is done.
func (m *mirrorEntry) finish() flow.Event {
	l := m.loop
	m.prepareEndOfPart()
	if l.countOnly() && l.term.Mirror.Done(l.ctx, m.id) == nil {
		return flow.Event{}
	}
	return m.end()
}

// end commits that the message is done or dropped.
func (m *mirrorEntry) end() flow.Event {
	l := m.loop
	_, err := l.writer.Done(l.ctx, m.id)
	if err != nil && l.ctx.Err() != nil && l.term.Halted() == nil { // only the workflow stops, and the cancelled write may have been committed
		ctx, cancel := l.lingering()
		defer cancel()
		if _, again := l.term.Writer(l.Workflow.Log).Done(ctx, m.id); again == nil {
			return flow.Event{}
		}
	}
	return halted(err)
}

func (m *mirrorEntry) holdFailed(reason string) flow.Event {
	l := m.loop
	ctx, cancel := outlasting(l.ctx, l.term.Grace/4) // the store has the message, so a stop must not let it continue
	defer cancel()
	mirrored, err := l.term.Writer(l.Workflow.Log).HoldFailed(ctx, m.id, reason)
	if err != nil {
		return halted(cmp.Or(l.halted(), err))
	}
	if !mirrored {
		return flow.Event{Result: flow.Refused, Err: ports.ErrRefused}
	}
	return flow.Event{}
}

// resume ends a hold. A mirror that refuses that gets the last finished step again or, if there is none, learns of the release with the
// next change.
func (m *mirrorEntry) resume(step string) flow.Event {
	l := m.loop
	return halted(l.writer.Write(l.ctx, m.id, "resumed", func(ctx context.Context) error {
		switch err := l.term.Mirror.Resume(ctx, m.id); {
		case !errors.Is(err, ports.ErrRefused):
			return err
		case step == "":
			return nil
		}
		return l.term.Mirror.Step(ctx, m.id, step, nil, true)
	}))
}

package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/plugins/component"
)

// maxPreparation is how long the first message of a group waits for the services of the others.
const maxPreparation = 50 * time.Millisecond

// group is messages that go to the workflow's producer in one call.
type group []produceCall

// handleGroup runs the services of a task and of those that are ready behind it, and produces them together. The first message that needs
// anything else, before or after the produce, then continues alone. Those behind it wait for the next group.
func (w *worker) handleGroup(first *task) {
	p := w.loop.pipeline
	tasks, g := w.prepareGroup(first)
	progress := len(g) > 1 && g.produce(w)
	if len(tasks) > 1 {
		_ = w.loop.commitDeferred(tasks...) // each message tries again before its next request
	}
	tasks = slices.DeleteFunc(tasks, func(t *task) bool {
		finishing := t.isFinishing()
		if finishing {
			t.mirror.deferred, w.pauses = nil, 0
			p.finishing <- t
		}
		return finishing
	})
	var alone *task
	if len(tasks) > 0 && (!progress || !tasks[0].waitsForGroup()) {
		alone, tasks = tasks[0], tasks[1:]
	}
	for _, t := range tasks {
		t.enqueue()
	}
	if w.loop.Workflow.Config.Pool > 1 {
		for _, t := range tasks {
			w.loop.queue.ready <- t
		}
	} else if len(tasks) > 0 {
		w.behind = append(tasks, w.behind...)
	}
	if alone != nil {
		w.handle(alone)
	}
}

// prepareGroup returns the tasks that it has taken, and those of them that wait for the producer.
func (w *worker) prepareGroup(first *task) (tasks []*task, g group) {
	began, bytes := time.Now(), int64(0)
	share := maxGroup
	if pool := w.loop.Workflow.Config.Pool; pool > 1 {
		share = min(share, 1+len(w.loop.queue.ready)/pool)
	}
	for t := first; t != nil; t = w.takeReady() {
		if !w.pickUp(t) {
			continue
		}
		for t.mirror.defers = true; t.mayRunAhead(); {
			t.advance()
		}
		t.mirror.defers = false
		w.putDown(t)
		tasks, bytes = append(tasks, t), bytes+t.size()
		if r, is := t.request.(flow.Produce); is && t.waitsForGroup() {
			g = append(g, produceCall{t, &r})
		} else if !t.isFinishing() {
			break
		}
		if len(tasks) >= share || bytes >= maxGroupBytes || time.Since(began) >= maxPreparation {
			break
		}
	}
	return tasks, g
}

// mayRunAhead reports whether the task's request may be performed while earlier messages wait for the producer. Nothing is for a suspect,
// so that its trial involves no other message.
func (t *task) mayRunAhead() bool {
	switch t.request.(type) {
	case flow.Load:
		return t.record == nil || !t.loop.Workflow.Policy.IsSuspect(t.record)
	case flow.Turn, flow.Serve, flow.Keep, flow.Save, flow.RecordProducing:
		return true
	case flow.Receive:
		return t.loop.term.Unmirrored
	}
	return false
}

// waitsForGroup reports whether the task's request is a call of the workflow's producer that delivers the whole message from memory.
func (t *task) waitsForGroup() bool {
	r, produces := t.request.(flow.Produce)
	b := t.content.batches
	return produces && r.Cause == nil && !t.alone && len(b) == 1 && !b[0].ByReference() && len(t.newWriters(len(t.loop.Workflow.Services))) == 0 &&
		t.checkCredentials(t.loop.Workflow.Credentials.readBy[t.producer.ID], b[0]) == nil
}

// produce performs the requests of the group, up to the first message that is interrupted. It reports whether any has a result.
func (g group) produce(w *worker) (progress bool) {
	for _, p := range g {
		p.claim.Carry(p.task, w.cancel)
	}
	w.current.Store(g[0].task)
	w.answered.Store(g[0].trail)
	defer func(all group) {
		w.memory.Release()
		for _, p := range all {
			w.detach(p.task)
		}
	}(g)
	if i := slices.IndexFunc(g, func(p produceCall) bool { return p.failing() != nil || p.ownInterruption().Result != flow.OK }); i >= 0 {
		g = g[:i]
	}
	l := w.loop
	if len(g) == 0 || l.commitDeferred(g.tasks()...) != nil || l.halted() != nil {
		return false
	}
	start := stats.Now()
	results := g.call(w.ctx)
	took, attempts, failures := stats.Now()-start, 0, 0
	for i, err := range results {
		if errors.Is(err, ports.ErrNotAttempted) {
			continue
		}
		if attempts++; err != nil {
			failures++
		}
		g[i].setScope()
		g[i].step(g[i].sharedResult(err))
	}
	l.Workflow.Producer.Writes.AddGroup(took, attempts, failures)
	return attempts > 0
}

// sharedResult is result for a message of a group. A failure that another message may have caused does not count: the message is
// produced again, alone.
func (p produceCall) sharedResult(err error) flow.Event {
	if _, named := errors.AsType[*component.PartErrors](err); err == nil || named || component.IsContent(err) || errors.Is(err, component.ErrNotSent) {
		return p.result(err)
	}
	p.alone = true
	return flow.Event{Result: flow.InDoubt, Err: err, Attempted: true}
}

func (g group) tasks() []*task {
	tasks := make([]*task, len(g))
	for i, p := range g {
		tasks[i] = p.task
	}
	return tasks
}

// call labels the batches and calls the producer, for at most retry.timeout.
func (g group) call(ctx context.Context) (results []error) {
	defer func() {
		if fault := recover(); fault != nil {
			results = slices.Repeat([]error{fmt.Errorf("panicked: %v", fault)}, len(g))
		}
	}()
	l := g[0].loop
	if limit := l.Workflow.Config.Retry.Timeout; limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	writes := make([]ports.Write, len(g))
	for i, p := range g {
		p.progress.producing.Store(true)
		writes[i].Batch, _ = p.label() // only the original for an on-error can fail
		writes[i].Context = ports.WithCall(p.observed(ctx, &p.producer.Step, p.produceStart), func(c *ports.Call) {
			p.describe(c)
			c.Answer = p.trail.answer
		})
	}
	if !slices.ContainsFunc(g, func(p produceCall) bool { return !p.order.MayLeave }) {
		ctx = ports.WithCall(ctx, func(c *ports.Call) { c.Stopping = l.waiting })
	}
	results = l.Workflow.Producer.Producer.(ports.GroupProducer).ProduceGroup(ctx, ports.Group{Writes: writes, SetNotes: l.setNotes})
	if len(results) != len(g) {
		return slices.Repeat([]error{fmt.Errorf("the producer returned %d results for %d messages", len(results), len(g))}, len(g))
	}
	return results
}

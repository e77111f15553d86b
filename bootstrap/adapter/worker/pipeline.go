package worker

import (
	"context"
	"iter"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

// A group has at most maxGroup messages. One that goes to a producer also ends with the message that brings it to maxGroupBytes.
const (
	maxGroup      = 512
	maxGroupBytes = 1 << 20
)

// pipeline takes messages through three stages, each of which commits as one group whatever is ready, and never waits for more:
//
//  1. admit commits the receptions, and acknowledges senders that are acknowledged early.
//  2. A worker runs the services of each message, and gives the results to the producer; see group.
//  3. finish commits the ends, and acknowledges the source.
//
// Every message keeps its own state machine: a stage only performs the same request for several of them. If that fails, each message
// repeats the request alone. The next master resumes at most one window of messages, in their order.
type pipeline struct {
	loop   *Loop
	window *window
	// runsAhead is Workflow.mayRunAhead.
	runsAhead bool
	// entered leads to the first stage, queue.ready to the second and finishing to the last. Each has room for the whole window.
	entered, finishing chan *task
	admitter, finisher sync.WaitGroup
}

// newPipeline returns nil if the workflow commits each message alone.
func newPipeline(l *Loop) *pipeline {
	w, p := l.Workflow, &pipeline{loop: l}
	mirrored := !l.term.Unmirrored && l.term.Mirror.Pipelines()
	p.runsAhead = w.mayRunAhead()
	smallest := max(w.Config.Window, w.Config.Pool+w.Gathers) // or workers would be idle, and batches never full
	switch {
	case !mirrored && !p.sharesProduce():
		return nil
	case w.Policy.Windowed:
		p.window = newWindow(smallest, smallest)
	case w.Config.Window == 0 && w.groupsByDefault() && (mirrored || !w.Policy.Source.Transient):
		p.window = newWindow(smallest, max(smallest, maxAutomatic))
	default:
		return nil
	}
	return p
}

// start starts the first and the last stage. That waits for the first message, because a takeover starts all workflows at once.
func (p *pipeline) start() {
	p.entered, p.finishing = make(chan *task, p.window.largest), make(chan *task, p.window.largest)
	p.admitter.Go(p.admit)
	p.finisher.Go(func() { p.loop.withWorker(p.finish) })
}

// endAdmitting waits for the first stage, after the feeder has ended.
func (p *pipeline) endAdmitting() {
	if p != nil && p.entered != nil {
		close(p.entered)
		p.admitter.Wait()
	}
}

// endFinishing waits for the last stage, after the workers have ended.
func (p *pipeline) endFinishing() {
	if p != nil && p.finishing != nil {
		close(p.finishing)
		p.finisher.Wait()
	}
}

// mayRunAhead reports whether a message may pass its steps before an earlier one has its outcome: no service has an effect, and a refused
// message does not go back to its source, to be delivered after its successors.
func (w *Workflow) mayRunAhead() bool {
	hasEffect := func(s flow.Service) bool { return !s.Pure && s.Type != "log" || s.Checkpoint }
	return w.Gathers == 0 && !w.Responds && !w.isHooked() && len(w.Policy.Errors.Handlers) > 0 && !slices.ContainsFunc(w.Policy.Services, hasEffect)
}

// groupsByDefault reports whether no setting of the workflow counts on one message for each worker.
func (w *Workflow) groupsByDefault() bool {
	return w.mayRunAhead() && w.Config.OnTakeover == spec.TakeoverReplay && w.Config.Throttle == (spec.Throttle{}) && !w.Policy.AllNodes
}

// isOpen reports whether the receiver may get a whole window again after a crash. Some producers know that only once they are connected.
// One that is idempotent and takes no groups may recognise only the latest repeat.
func (p *pipeline) isOpen() bool {
	if p == nil {
		return false
	}
	w := p.loop.Workflow
	grouping := ports.GroupingOf(w.Producer.Producer)
	return w.Policy.Windowed || grouping == ports.Appends || grouping == ports.TakesGroups && w.Producer.Idempotent()
}

// sharesProduce reports whether the second stage works on groups. Otherwise it takes one message at a time.
func (p *pipeline) sharesProduce() bool {
	return p.runsAhead && ports.GroupingOf(p.loop.Workflow.Producer.Producer) != ports.NoGroups
}

// takes reports whether a task goes through the pipeline. By default a message does not if its source would redeliver it under a new id,
// which no receiver recognises, or if its source must not be read ahead.
func (p *pipeline) takes(t *task) bool {
	policy := &t.loop.Workflow.Policy
	byDefault := (!t.anonymous || policy.Source.Waits() || policy.Source.Transient) && (t.delivery == nil || !t.delivery.Ungrouped)
	return p.isOpen() && (policy.Windowed || byDefault)
}

// enter waits for a place and claims the id. It returns false if ctx or receiving ends first.
func (p *pipeline) enter(ctx context.Context, t *task) bool {
	l := p.loop
	resumes := l.Workflow.Config.Pool == 1 && (t.record != nil || l.term.Table.Get(t.id).Status == flow.Awaited)
	if resumes {
		l.resuming.active.Add(1)
	}
	place := p.window.enter(ctx, t.size())
	if place == nil {
		return false
	}
	unfinished := t.dequeue()
	if t.place, t.resumes = place, resumes; !unfinished {
		if p.window.leave(t); resumes {
			l.resuming.end()
		}
		return true
	}
	// The feeder waits for the claim. If a worker did, a later delivery of the same id could get it first, and wait behind that worker.
	if t.claim == nil && !t.awaitClaim(nil) {
		p.window.leave(t)
		return false
	}
	t.loadAhead() //nolint:contextcheck // ctx only bounds the wait for a place
	if p.entered == nil {
		p.start()
	}
	p.entered <- t
	return true
}

// groupsOf yields the tasks that wait in a channel, until it is closed. A group is valid until the next one.
func groupsOf(tasks <-chan *task) iter.Seq[[]*task] {
	return func(yield func([]*task) bool) {
		var group []*task
		for t := range tasks {
			group = append(group[:0], t)
			for range min(len(tasks), maxGroup-1) {
				group = append(group, <-tasks)
			}
			if !yield(group) {
				return
			}
			clear(group)
		}
	}
}

// admit is the first stage.
func (p *pipeline) admit() {
	for group := range groupsOf(p.entered) {
		p.loop.commitTogether(group, !p.sharesProduce())
		passed := 0
		for i, t := range group {
			if !t.mirror.postponed {
				continue
			}
			p.passOn(group[passed:i]) // they make room when they finish
			passed = i
			if t.mirror.receive(t.entry()).Result == flow.OK { // otherwise its worker repeats the request, and handles the result
				t.step(flow.Event{Ahead: true})
			}
		}
		p.passOn(group[passed:])
	}
}

// passOn ends the first stage for tasks.
func (p *pipeline) passOn(tasks []*task) {
	acks := acknowledgements{loop: p.loop}
	for _, t := range tasks {
		if _, early := t.request.(flow.Acknowledge); early && !t.mirror.repeat {
			acks.perform(t)
		}
	}
	acks.flush()
	for _, t := range tasks {
		t.enqueue()
		p.loop.queue.ready <- t
	}
}

// isFinishing reports whether the task is ready for the last stage. A message that an on-error has got ends in its worker, because that
// receiver may not remove duplicates.
func (t *task) isFinishing() bool {
	if t.place == nil {
		return false
	}
	switch r := t.request.(type) {
	case flow.Finish:
		return !t.diverted && !flow.IsPart(t.id)
	case flow.Release:
		return r.AtStop
	}
	return t.mirror.repeat
}

// finish is the last stage.
func (p *pipeline) finish(w *worker) {
	for group := range groupsOf(p.finishing) {
		p.loop.commitTogether(group, false)
		acks := acknowledgements{loop: p.loop}
		for _, t := range group {
			t.worker = w
			for t.setScope(); !t.hasEnded(); {
				acks.perform(t)
			}
		}
		w.scope.Set("", "")
		acks.flush()
		_ = p.loop.commitDeferred(group...) // the next term removes the notes that are left
		for _, t := range group {
			t.release()
		}
		p.window.leave(group...)
	}
}

package worker

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// serve performs flow.Serve.
func (t *task) serve(r flow.Serve) flow.Event {
	w, c := t.loop.Workflow, &t.content
	s, pure := &w.Services[r.Service], w.Policy.Services[r.Service].Pure
	first := r.Service == 0 && w.Step.Hook != nil
	// A pure service does no harm on a node that has just lost its role, so it skips the gate, which has to read the clock.
	if !pure || first || s.IsHooked() || t.loop.ctx.Err() != nil || t.dropping() != nil {
		if e := t.interruption(); e.Result != flow.OK {
			return e
		}
	}
	if e := t.askAgents(0, first, &s.Step); e.Result != flow.OK {
		return e
	}
	if err := t.checkCredentials(w.Credentials.readBy[s.ID], c.batches...); err != nil {
		return failed(&flow.Failure{Step: s.ID, Err: err})
	}
	if err := t.noteWriters(r.Service); err != nil {
		return t.interruptionOr(failed(&flow.Failure{Step: s.ID, Err: err}))
	}
	t.progress.setStep(&s.ID)
	t.serveStart = t.watch.Start(&s.Probe)
	undivided := r.Naming.ByContent && c.batches[0].Name(0) == 0
	made, err := t.process(r, c.batches, c.shared)
	if undivided && made.Parts > 1 {
		c.envelope.SplitAt = r.Identity.Scope.Step
	}
	if c.draft = made; err == nil && w.Policy.Errors.Passing > 0 && w.Config.Services[r.Service].Errors == ports.ErrorsStrict {
		c.trackUncaught(r.Attempt.Step, r.Service < w.Policy.Errors.Passing)
	}
	if r.Service < w.Policy.Errors.Passing {
		made.Failed = nil // failed parts continue with their errors on them
	}
	t.progress.setStep(nil)
	t.watch.Stop(&s.Probe, t.serveStart, err != nil || len(made.Failed) > 0)
	switch {
	case err != nil:
		s.Counts.Failed(err)
		return t.interruptionOr(failed(&flow.Failure{Step: s.ID, Err: err, Rewind: true}))
	case len(made.Failed) > 0:
		s.Counts.Failed(made.Failed[0].Err)
		return t.interruptionOr(flow.Event{Made: made.Made})
	}
	s.Counts.Done()
	return flow.Event{Made: made.Made}
}

// process runs a service of the workflow. A pure one gets no Attempt.
func (t *task) process(r flow.Serve, batches []ports.Batch, shared bool) (draft, error) {
	w := t.loop.Workflow
	if r.Attempt.Term = t.loop.term.name; w.Policy.Services[r.Service].Pure {
		r.Attempt = ports.Attempt{}
	}
	s := &w.Services[r.Service]
	ctx := t.observed(t.source.response.in(t.worker.ctx), &s.Step, t.serveStart)
	if r.Attempt.MessageID != "" {
		ctx = ports.WithCall(ctx, func(c *ports.Call) {
			c.Writes.Parts, c.Claims, c.Owners = t.partWrites(), cmp.Or(t.message.Writes().Parts, &t.ownClaims), &t.owners
		})
	}
	if s.HookedInside {
		return processApproved(ctx, s.Service, r, batches, shared)
	}
	return process(ctx, s.Service, r, batches, shared)
}

// servePart performs flow.ServePart.
func (t *task) servePart(r flow.ServePart) flow.Event {
	if e := t.interruption(); e.Result != flow.OK {
		return e
	}
	r.Attempt.Before += r.Part.Index
	part := []ports.Batch{t.content.failedPart(r.Part.Number)}
	start := stats.Now()
	made, err := t.process(r.Serve, part, false)
	t.loop.Workflow.Services[r.Service].Probe.Timing.Add(stats.Now()-start, err != nil || len(made.Failed) > 0)
	if err == nil && len(made.Failed) == 0 {
		t.content.draft.replace(r.Part.Number, made.batches)
		return flow.Event{}
	}
	if err == nil {
		err = made.Reason()
	}
	return t.interruptionOr(failed(err))
}

// save performs flow.Save.
func (t *task) save(r flow.Save) flow.Event {
	l, c, s := t.loop, &t.content, &t.loop.Workflow.Policy.Services[r.Service]
	// The store keeps no credentials, so an operator's retry cannot begin before the step that has checked them.
	if l.Workflow.Credentials.dropUnread(r.Service+1, c.batches...) {
		c.original = snapshot{}
		defer func() { c.partOriginals = partOriginals{snapshot: c.latest, step: s.ID, route: r.Route} }()
	}
	if r.Service >= l.Workflow.Policy.Errors.Passing { // its failed parts have been split off
		c.uncaught = nil
	} else if r.Final {
		delete(c.uncaught, allParts)
	}
	switch err := c.takeSnapshot(r, t.carried(r)); {
	case errors.Is(err, ports.ErrPayloadTooLarge):
		return flow.Event{Result: flow.Refused, Err: fmt.Errorf("the result has more than %d bytes with the metadata of its parts", l.term.MaxMirrored)}
	case err != nil || l.term.Unmirrored:
		return failed(err)
	}
	op := ports.Stepped(t.id, s.ID, c.latest.encoded)
	if !r.Whole && len(t.deferred) == 0 && bytes.Equal(op.Payload, c.saved.encoded) {
		op.Payload = nil
	}
	looksAhead := t.record != nil && s.LooksUp && l.disjoint.Load() && !t.message.IsRecallable() // its group commits only deferred changes
	switch {
	case r.Wait || looksAhead || len(op.Payload) > maxGroupBytes: // the mirror may refuse a large one
		defer l.Workflow.Stats.Waited(stats.WaitMirror, stats.Now())
		l.sendDeferred(t)
		result, err := l.writer.Try(l.ctx, op)
		if err == nil && result.Err != nil {
			return flow.Event{Result: flow.Refused, Err: result.Err}
		}
		return halted(err)
	case t.record == nil && t.message.IsPreparing(): // for a resumed message, the core may remove marks that this change replaces
		t.deferred = append(make([]cluster.Op, 0, 2), op) // the mirror needs only the last result
		return flow.Event{}
	}
	return halted(l.writer.Send(l.ctx, op))
}

// splitOff performs flow.SplitOff.
func (t *task) splitOff(r *flow.SplitOff) flow.Event {
	l, id := t.loop, r.Child.ID()
	if r.Batch == flow.Draft && t.place != nil && l.blocked.Load() { // the next start would replay the part before the earlier messages
		return t.interruption()
	}
	claim, _ := l.term.Table.TryClaim(id)
	if claim == nil {
		return flow.Event{Result: flow.Repeat}
	}
	defer claim.Release()
	if l.term.Table.Get(id).Status != flow.NotWaiting {
		return flow.Event{Result: flow.Repeat}
	}
	var part ports.Batch
	var name ports.PartName
	if r.Batch == flow.Draft {
		part, name = t.content.failedPart(r.Part.Number), t.content.draft.Names[r.Part.Number-1]
	} else {
		batch := t.content.batches[r.Batch]
		r.First.Index, r.First.Total = batch.Place(r.Part.Index)
		part, name = batch.Part(r.Part.Index), batch.Name(r.Part.Index)
	}
	step, envelope := t.content.step, t.content.envelope
	u, found := envelope.Uncaught[part.Name(0)]
	if !found {
		u, found = t.content.uncaught[name]
	}
	if envelope.Uncaught = nil; found {
		envelope.Uncaught = map[ports.PartName]record.Uncaught{part.Name(0): u}
	}
	if r.First != nil {
		part.SetMeta(record.MetaFirstAttempt, r.First.String())
	}
	part.SetMeta(ports.MetaMessageID, id)
	child := l.newTask(id)
	child.worker, child.claim, child.parent, child.content.step = t.worker, claim, t, step
	child.content.envelope = envelope
	if child.content.envelope.Part = 0; name != 0 {
		child.content.envelope.Part = record.PartKey(t.content.envelope.Occurrence, name)
	}
	child.watch.Inherit(&t.watch)
	child.content.envelope.Tracked = withKeys(t.content.envelope.Tracked, t.trail.keysOf(part.Name(0)))
	child.progress.setReceived(t.progress.received())
	if err := child.content.begin(part, t.content.format); err != nil {
		return failed(err)
	}
	l.term.notes.keepFor(id)
	if table := t.message.Writes().Parts; r.First != nil && table != nil { // a part that a pure service has failed reads its parent's note
		child.noteAccepted(table, table.Part(part, 0))
	}
	child.start(r.Child)
	child.run()
	l.sendDeferred(child)
	return flow.Event{}
}

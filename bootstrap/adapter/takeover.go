package adapter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// takeOver decides what becomes of each message in flight, before anything new can come in.
func (a *Adapter) takeOver(ctx context.Context, r *run, entries []Entry) error {
	r.idle.begin(entries)
	byID := make(map[string]Entry, len(entries))
	for _, e := range entries {
		byID[e.MessageID] = e
		r.splitParts.add(e.MessageID)
	}
	switch {
	case r.options.Failed == nil:
	case r.Unmirrored: // only the store can recognize a stored message that its source delivers again, so it is read first
		settle := a.takeOverStored(r, byID)
		r.afterStart(settle)
	default:
		r.afterStart(func() { a.takeOverStored(r, byID)() })
	}
	entries = slices.Clone(entries)
	if err := a.holdOnTrial(ctx, r, entries); err != nil {
		return err
	}
	r.suspectAll(entries)
	slices.SortStableFunc(entries, func(x, y Entry) int { return x.Received.Compare(y.Received) })
	var writing errgroup.Group
	writing.SetLimit(takeoverWrites)
	for _, e := range entries {
		l := r.loops.get(e.WorkflowID)
		switch {
		case e.FinishedElsewhere:
			writing.Go(func() error { return a.conclude(ctx, r, e) })
		case l != nil && l.workflow.neverReplays(e):
			writing.Go(func() error { return l.takeOver(ctx, e) })
		case l != nil: // replays keep their order
			if err := l.takeOver(ctx, e); err != nil {
				return cmp.Or(writing.Wait(), err)
			}
		case a.unit(e.WorkflowID) != nil:
			r.postpone(a.unit(e.WorkflowID), e)
		default:
			writing.Go(func() error { return a.holdStray(ctx, r, e) })
		}
	}
	return writing.Wait()
}

// takeoverWrites is how many messages a takeover holds or drops at once. Their changes share the round trips to the standbys, which no
// workflow starts before.
const takeoverWrites = 256

// neverReplays reports whether on-takeover will hold or drop a message, which is a write to the mirror.
func (w *workflow) neverReplays(e Entry) bool {
	return w.cfg.OnTakeover != TakeoverReplay && e.State != cluster.EntryHeld && !e.Released
}

// holdStray holds a message for an operator whose workflow is not in this adapter file.
func (a *Adapter) holdStray(ctx context.Context, r *run, e Entry) error {
	a.strays.Add(1)
	if e.State == cluster.EntryHeld {
		r.idle.add(e, idleHeld)
		return nil
	}
	e.Reason = fmt.Sprintf("this adapter has no workflow %q", e.WorkflowID)
	r.idle.add(e, idleHeld)
	a.log.Error("a message is held for an operator", "message-id", e.MessageID, "reason", e.Reason)
	return r.write(ctx, a.log, e.MessageID, "held", func(ctx context.Context) error {
		return r.Mirror.Hold(ctx, e.MessageID, e.Reason)
	})
}

func (l *loop) takeOver(ctx context.Context, e Entry) error {
	l.run.countParts(l.unit, &e)
	replay, err := l.decide(ctx, e)
	// Entered now, so that a delivery of the same message waits for the end of the replay.
	if replay && l.run.flights.tryEnter(e.MessageID) == nil {
		l.replays = append(l.replays, e)
	}
	return err
}

// decide says whether the message is to be replayed, and takes care of it if not.
func (l *loop) decide(ctx context.Context, e Entry) (replay bool, err error) {
	w := l.workflow
	switch {
	case e.State == cluster.EntryHeld && isFailed(e):
		l.run.adopt(l.unit, e)
		return false, nil
	case e.State == cluster.EntryHeld:
		w.counters.held.Add(1)
		l.run.idle.add(e, idleHeld)
		return false, nil
	case w.cfg.OnTakeover == TakeoverDrop:
		w.log.Warn("a message in flight is dropped, as on-takeover says", "message-id", e.MessageID, "step", e.Step)
		w.counters.parts.left[partDropped].Add(uint64(e.parts))
		return false, l.run.write(ctx, w.log, e.MessageID, "done", func(ctx context.Context) error {
			return l.run.Mirror.Done(ctx, e.MessageID)
		})
	case w.cfg.OnTakeover == TakeoverHold && (!e.Released || e.State == cluster.EntryProducing): // an operator has decided, but not about a repeat
		return false, l.holdEntry(ctx, e, "on-takeover is hold")
	case !w.knows(e.Step):
		return false, l.holdEntry(ctx, e, noSuchStep(e.Step))
	case w.source.deliversAgain() && !e.Released && !isPart(e.MessageID):
		l.run.idle.add(e, idleAwaited)
		return false, nil
	}
	return true, nil
}

// knows reports whether a message can continue after a step, which a reload may have renamed. "" is the start of the workflow.
func (w *workflow) knows(step string) bool {
	_, known := w.stepIndex[step]
	return known || step == ""
}

func noSuchStep(step string) string {
	return fmt.Sprintf("the workflow has no service %q, which was the last to finish", step)
}

func isFailed(e Entry) bool {
	_, ok := parseReason(e.Reason)
	return ok
}

func (l *loop) holdEntry(ctx context.Context, e Entry, reason string) error {
	l.workflow.log.Warn("a message in flight is held for an operator", "message-id", e.MessageID, "reason", reason)
	err := l.write(ctx, e.MessageID, "held", func(ctx context.Context) error {
		return l.run.Mirror.Hold(ctx, e.MessageID, reason)
	})
	if err != nil {
		return err
	}
	l.workflow.counters.held.Add(1)
	e.Reason = reason
	l.run.idle.add(e, idleHeld)
	return nil
}

// resume continues with a mirrored message after its last mirrored step.
func (l *loop) resume(m *message, e Entry) {
	l.workflow.counters.resumed.Add(1)
	m.saved, m.arrived, m.resumed = snapshot{encoded: e.Payload}, e.Received, true
	m.forms, m.receipt = l.run.adapter.codec.Forms(e.Payload), receipt(e.Receipt)
	m.become(stateReceived)
	m.setArrival(e.Received)
	if e.Step != "" {
		m.lastStep.Store(&e.Step)
	} else {
		m.original = m.saved
	}
	if e.State == cluster.EntryProducing {
		m.become(stateProducing)
	}
	m.possibleDuplicate = m.state == stateProducing || e.PossibleDuplicate
	m.produceTried, m.mirrorBehind, m.diverted = m.produceTried || e.produceTried, e.mirrorBehind, e.diverted
	m.maybeDeduplicated = m.maybeDeduplicated || l.workflow.producer.Idempotent() // the mirror does not record a produce that may be repeated
	err := l.rewind(m)
	m.multipart = e.Step != "" || partsOf(m.batches) > 1
	m.parts, m.firstAttempt = e.parts, firstAttemptOf(m.id, m.batches)
	if uncounted := partsOf(m.batches) - m.parts; uncounted > 0 { // they are new in this term, or had left the account and will leave it again
		l.workflow.counters.parts.enter(m, uncounted)
	}
	switch {
	case !l.workflow.knows(e.Step):
		err = errors.New(noSuchStep(e.Step))
	case e.Step != "":
		m.next = l.workflow.stepIndex[e.Step] + 1
	}
	if err != nil {
		if err = l.hold(m, err.Error()); !errors.Is(err, errHeld) {
			l.giveBack(m, err)
		}
		return
	}
	m.scope.Set(m.id, parentOf(m.id, m.batches[0]))
	if m.suspect = l.isSuspect(e); m.suspect {
		l.awaitStandby(m)
	}
	l.workflow.log.Info("a message in flight is taken up", "message-id", m.id, "step", e.Step, "possible-duplicate", m.possibleDuplicate)
	l.runToEnd(m)
}

// arrivalDelay is far longer than a delivery takes from its consumer to idleMessages.arrive.
const arrivalDelay = 100 * time.Millisecond

// awaitSource replays messages that the source does not deliver again, once it has offered all that it has.
func (l *loop) awaitSource(ctx context.Context) {
	if len(l.run.idle.awaited(l.workflow.cfg.ID)) == 0 {
		return
	}
	if r, ok := l.workflow.consumer.(Rescanner); ok {
		select {
		case <-r.Rescanned():
			// The last delivery may still be on its way.
			if sleep(ctx, arrivalDelay) {
				l.replayLater(l.giveUpWaiting("the source has offered everything it has, but not this"))
			}
		case <-ctx.Done():
		}
		return
	}
	if sleep(ctx, l.run.options.RedeliveryWait) {
		l.replayLater(l.giveUpWaiting("the source has not delivered it again within " + l.run.options.RedeliveryWait.String()))
	}
}

// giveUpWaiting returns the awaited messages that have not arrived, in the order of their reception, with their flights entered.
// Should the source deliver one after all, the mirror knows its id.
func (l *loop) giveUpWaiting(reason string) []Entry {
	var missing []Entry
	for _, id := range l.run.idle.awaited(l.workflow.cfg.ID) {
		if !l.run.idle.isMissing(id) {
			continue
		}
		if !l.run.flights.enter(l.receiving, id) {
			break
		}
		// It may have come in the meantime.
		e, found := l.run.idle.claim(id, l.workflow.cfg.ID)
		if found != idleAwaited {
			l.run.flights.leave(id)
			continue
		}
		l.workflow.log.Info("a message in flight is replayed from the mirror", "message-id", id, "reason", reason)
		missing = append(missing, e)
	}
	slices.SortStableFunc(missing, func(x, y Entry) int { return x.Received.Compare(y.Received) })
	return missing
}

// replayLater hands entries, whose flights have been entered, to the workers one by one.
func (l *loop) replayLater(entries []Entry) {
	if len(entries) == 0 {
		return
	}
	l.run.background.Go(func() {
		for i, e := range entries {
			select {
			case l.injected <- job{entry: e}:
			case <-l.receiving.Done():
				l.leaveReplays(entries[i:])
				return
			}
		}
	})
}

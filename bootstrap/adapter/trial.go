package adapter

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// A poison message crashes every node that takes it over. A message is suspect when several masters have ended while they had it, and
// none recorded progress. A suspect, and every other message that the last master had, is on trial whenever a component works on it:
// the mirror then has a mark, an entry that is no message, and no other suspect is on trial. A new master that finds a mark knows that
// its predecessor did not survive the trial, and holds the message for an operator.

const (
	// trialPrefix begins the ids of these marks; the message's id follows.
	trialPrefix = markPrefix + "trial/"
	// SurvivedMark is the id of the mark that lists, one a line, the terms of masters that ended in good order with messages in flight.
	// These terms do not count against the messages.
	SurvivedMark = markPrefix + "survived"
	// poisonReason ends the reason for which such a message is held.
	poisonReason = "it may be what ends them"
	// maxTrialTurn is how long the next suspect waits while a component works on the suspect before it.
	maxTrialTurn = 10 * time.Second
	// standbyWait is how long a suspect waits for another node in sync, which would keep all other messages if this node crashed.
	standbyWait = 30 * time.Second
)

// trials is the state of the trials in one run.
type trials struct {
	// turn is full while a message is on trial.
	turn chan struct{}
	// unfinished are the messages that the last master left on trial, each with the reason for holding it. Only Start uses them.
	unfinished map[string]string
	// noStandby says that a suspect has waited for a standby in vain.
	noStandby atomic.Bool
}

// isSuspect reports whether a message may be poison: by the workflow's max-takeovers, or because it was held for that reason before.
func (l *loop) isSuspect(e Entry) bool {
	most := l.workflow.cfg.MaxTakeovers
	return most > 0 && (e.suspect || e.State != cluster.EntryHeld && e.Takeovers >= most || strings.HasSuffix(e.Reason, poisonReason))
}

// suspectAll makes all messages in flight suspects if one of them is. The last master had them all, and otherwise the real poison could
// crash this node while an innocent message is on trial.
func (r *run) suspectAll(entries []Entry) {
	suspected := slices.ContainsFunc(entries, func(e Entry) bool {
		l := r.loops.get(e.WorkflowID)
		return l != nil && e.State != cluster.EntryHeld && l.isSuspect(e)
	})
	for i := range entries {
		entries[i].suspect = entries[i].suspect || suspected && entries[i].State != cluster.EntryHeld
	}
}

// awaitStandby waits until another node is in sync. Once a suspect has waited in vain, later suspects do not wait. A stop ends the
// wait, and the message is then finished like any other.
func (l *loop) awaitStandby(m *message) {
	r := l.run
	logged := false
	for began := time.Now(); !r.hasStandby(); {
		if r.trials.noStandby.Load() || time.Since(began) >= standbyWait {
			r.trials.noStandby.Store(true)
			return
		}
		if !logged {
			l.workflow.log.Warn("a message may be what has ended the masters before, and waits until another node is in sync",
				"message-id", m.id, "at-most", standbyWait)
			logged = true
		}
		if !l.sleepWith(m, 100*time.Millisecond) {
			return
		}
	}
	r.trials.noStandby.Store(false)
}

// beginTrial is called before a component works on a suspect, and before the gate is asked for that. Call end afterwards.
func (l *loop) beginTrial(m *message, step string) (end func()) {
	leave := func() {}
	select {
	case l.run.trials.turn <- struct{}{}:
		leave = sync.OnceFunc(func() { <-l.run.trials.turn })
	case <-l.receiving.Done(): // a stop does not wait for the turn
	case <-m.ctx.Done():
	}
	timer := time.AfterFunc(maxTrialTurn, leave)
	l.workflow.log.Warn("a message is tried alone, as it may be what has ended the masters before", "message-id", m.id, "step", step)
	mark := Entry{Entry: cluster.Entry{
		MessageID: trialPrefix + m.id, State: cluster.EntryReceived, Received: time.Now(),
		Payload: fmt.Appendf(nil, "one master after the other has ended while it had this message, the last one in step %s: %s", step, poisonReason),
	}}
	marked := false
	// Without the mark the message continues like any other. If the mirror may not be written any more, the gate says so next.
	_ = l.write(l.ctx, m.id, "on trial", func(ctx context.Context) error {
		marked = true
		_, err := l.run.Mirror.Receive(ctx, mark)
		return err
	})
	return func() {
		if marked { // before the next trial begins, or a crash in that one would be blamed on this message too
			l.run.endTrial(l.ctx, mark.MessageID)
		}
		timer.Stop()
		leave()
	}
}

// endTrial removes a mark from the mirror. If the work has been cancelled, it still has a part of the grace time for that.
func (r *run) endTrial(working context.Context, mark string) {
	ctx, cancel := outlasting(working, r.options.Grace/10)
	defer cancel()
	err := write(ctx, r.Gate.Check, r.adapter.log, mark, "released", func(ctx context.Context) error { return r.release(ctx, mark) })
	if err != nil {
		r.adapter.log.Warn("the mirror has not heard that a message was survived: whoever leads next will hold it, if it is in flight still",
			"message-id", strings.TrimPrefix(mark, trialPrefix), "error", err)
	}
}

// holdOnTrial holds the messages that were on trial when the last term ended, and updates entries accordingly.
func (a *Adapter) holdOnTrial(ctx context.Context, r *run, entries []Entry) error {
	for i := range entries {
		e := &entries[i]
		reason, onTrial := r.trials.unfinished[e.MessageID]
		if !onTrial || e.State == cluster.EntryHeld || e.FinishedElsewhere {
			continue
		}
		a.log.Error("a message is held for an operator", "workflow", e.WorkflowID, "message-id", e.MessageID, "reason", reason)
		err := r.write(ctx, a.log, e.MessageID, "held", func(ctx context.Context) error { return r.Mirror.Hold(ctx, e.MessageID, reason) })
		if err != nil {
			return err
		}
		e.PossibleDuplicate = e.PossibleDuplicate || e.State == cluster.EntryProducing
		e.State, e.Reason = cluster.EntryHeld, reason
	}
	for message := range r.trials.unfinished {
		r.endTrial(ctx, trialPrefix+message)
	}
	return nil
}

// produceOnTrial is produceOnce for a suspect. It first waits for the producer's connection: without one the message cannot crash the
// node, and other suspects can have their trial. The wait is bounded, because the message may not need the missing connection.
func (l *loop) produceOnTrial(m *message, p *producerStep, cause *stepError) error {
	for began := time.Now(); MissingConnection(p.Producer) != nil && time.Since(began) < standbyWait; {
		if !l.sleepWith(m, 100*time.Millisecond) {
			break
		}
	}
	defer l.beginTrial(m, p.id)()
	if err := l.mayGoOn(m); err != nil {
		return err
	}
	return l.produceOnce(m, p, cause)
}

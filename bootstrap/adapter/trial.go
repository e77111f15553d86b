package adapter

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// A poison message ends every node that takes it over. Which one it may be shows in the mirror: several masterships have ended since there
// was news of it. Such a message, and all others that the last master had, are on trial whenever a component has them, until they are done: the
// mirror holds a mark, an entry that is no message, and no other one is on trial. A mark that a new master finds says that the last one has not
// survived, and the message is held for an operator.

const (
	// trialPrefix begins the ids of these marks; the message's id follows.
	trialPrefix = markPrefix + "trial/"
	// SurvivedMark is the id of the mark that has the terms, one a line, of masters that have ended in good order with messages in
	// flight: those have not ended them.
	SurvivedMark = markPrefix + "survived"
	// poisonReason ends the reason for which such a message is held.
	poisonReason = "it may be what ends them"
	// maxTrialTurn is how long the next suspect waits for one that a component does not give back.
	maxTrialTurn = 10 * time.Second
	// standbyWait is how long a suspect waits for another node in sync, which would keep everything else if this one ended.
	standbyWait = 30 * time.Second
)

// isSuspect says whether a message that goes on may be what ends nodes: by the workflow's max-takeovers, or because it was held for that.
func (l *loop) isSuspect(e Entry) bool {
	most := l.workflow.cfg.MaxTakeovers
	return most > 0 && (e.suspect || e.State != cluster.EntryHeld && e.Takeovers >= most || strings.HasSuffix(e.Reason, poisonReason))
}

// suspectAll makes suspects of all messages in flight if one of them is. The last master had them all, and another one could end this node while
// that one is on trial for it.
func (r *run) suspectAll(entries []Entry) {
	suspected := slices.ContainsFunc(entries, func(e Entry) bool {
		l := r.loop(e.Workflow)
		return l != nil && e.State != cluster.EntryHeld && l.isSuspect(e)
	})
	for i := range entries {
		entries[i].suspect = entries[i].suspect || suspected && entries[i].State != cluster.EntryHeld
	}
}

// awaitStandby waits until another node could go on with everything. If none has come for long, no other suspect waits for one that never
// was there. A stop ends the wait, and finishes the message like any other.
func (l *loop) awaitStandby(m *message) {
	r := l.run
	logged := false
	for began := time.Now(); r.shared == nil || !r.shared(); {
		if r.unattended.Load() || time.Since(began) >= standbyWait {
			r.unattended.Store(true)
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
	r.unattended.Store(false)
}

// beginTrial is called ahead of what a component does with a suspect, and ahead of asking the gate for that. end is called after it.
func (l *loop) beginTrial(m *message, step string) (end func()) {
	leave := func() {}
	select {
	case l.run.alone <- struct{}{}:
		leave = sync.OnceFunc(func() { <-l.run.alone })
	case <-l.receiving.Done(): // a stop waits for nobody
	case <-m.ctx.Done():
	}
	timer := time.AfterFunc(maxTrialTurn, leave)
	l.workflow.log.Warn("a message is tried alone, as it may be what has ended the masters before", "message-id", m.id, "step", step)
	mark := Entry{
		MessageID: trialPrefix + m.id, State: cluster.EntryReceived, Received: time.Now(),
		Payload: fmt.Appendf(nil, "one master after the other has ended while it had this message, the last one in step %s: %s", step, poisonReason),
	}
	marked := false
	// Without the mark it goes on like any other: if the mirror may not be written any more, the gate says so next.
	_ = l.write(l.ctx, m.id, "on trial", func(ctx context.Context) error {
		marked = true
		_, err := l.run.mirror.Receive(ctx, mark)
		return err
	})
	return func() {
		timer.Stop()
		leave()
		if marked {
			l.run.endTrial(l.ctx, mark.MessageID)
		}
	}
}

// endTrial lets the mirror forget a mark, also when the work has been cut off: then it has a part of the time that is left.
func (r *run) endTrial(working context.Context, mark string) {
	ctx, cancel := outlasting(working, r.options.Grace/10)
	defer cancel()
	err := write(ctx, r.gate.Check, r.adapter.log, mark, "released", func(ctx context.Context) error { return r.release(ctx, mark) })
	if err != nil {
		r.adapter.log.Warn("the mirror has not heard that a message was survived: whoever leads next will hold it, if it is in flight still",
			"message-id", strings.TrimPrefix(mark, trialPrefix), "error", err)
	}
}

// holdOnTrial holds the messages in flight that were on trial when the last mastership ended, and says so in entries.
func (a *Adapter) holdOnTrial(ctx context.Context, r *run, entries []Entry) error {
	for i := range entries {
		e := &entries[i]
		reason, onTrial := r.trials[e.MessageID]
		if !onTrial || e.State == cluster.EntryHeld || e.FinishedElsewhere {
			continue
		}
		a.log.Error("a message is held for an operator", "workflow", e.Workflow, "message-id", e.MessageID, "reason", reason)
		err := r.write(ctx, a.log, e.MessageID, "held", func(ctx context.Context) error { return r.mirror.Hold(ctx, e.MessageID, reason) })
		if err != nil {
			return err
		}
		e.PossibleDuplicate = e.PossibleDuplicate || e.State == cluster.EntryProducing
		e.State, e.Reason = cluster.EntryHeld, reason
	}
	for message := range r.trials {
		r.endTrial(ctx, trialPrefix+message)
	}
	return nil
}

// produceOnTrial is produceOnce for a suspect. While there is no connection it ends nobody, and others can be on trial; but one that is
// missing may not be needed.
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

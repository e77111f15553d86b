package worker

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// See flow.Policy.IsSuspect for what a trial is.

const (
	// maxTrialTurn is how long the next suspect waits while a component works on the suspect before it.
	maxTrialTurn = 10 * time.Second
	// trialWait is how long a suspect waits for another node in sync, which would keep all other messages if this node crashed, and for the
	// connection of a producer.
	trialWait = 30 * time.Second
)

// trials is the state of the trials in one term.
type trials struct {
	// turn is full while a message is on trial.
	turn chan struct{}
	// noStandby says that a suspect has waited for a standby in vain, so that later ones do not wait.
	noStandby atomic.Bool
}

// poll waits until ready, for at most trialWait. It returns false after that time. A stop or a drop ends the wait.
func (w *worker) poll(ready func() bool) bool {
	for began := time.Now(); !ready(); {
		if time.Since(began) >= trialWait {
			return false
		}
		if !w.sleep(100*time.Millisecond, w.loop.receiving.Done(), nil) {
			break
		}
	}
	return true
}

// awaitStandby performs flow.AwaitStandby.
func (w *worker) awaitStandby(id string) {
	term := w.loop.term
	if term.hasStandby() {
		term.trials.noStandby.Store(false)
		return
	}
	if term.trials.noStandby.Load() {
		return
	}
	w.loop.Workflow.Log.Warn("a message may be what has ended the masters before, and waits until another node is in sync",
		"message-id", id, "at-most", trialWait)
	if !w.poll(func() bool { return term.hasStandby() || term.trials.noStandby.Load() }) {
		term.trials.noStandby.Store(true)
	}
}

// isTrialProvisional reports whether a suspect gets a flow.ProvisionalTrial. The first ones of a workflow do not: as many as it would have
// had in flight without automatic groups.
func (t *task) isTrialProvisional() bool {
	if t.place == nil || t.record == nil || t.record.Retrial {
		return false
	}
	p := t.loop.pipeline
	if t.suspectNumber == 0 {
		t.suspectNumber = int(p.suspects.Add(1))
	}
	return t.suspectNumber > p.window.smallest+1
}

// beginTrial is called before a component works on a suspect, and before the gate is asked for that. Call end afterwards.
// producer is nil for a service.
func (w *worker) beginTrial(id, step string, producer *Producer, provisional bool) (end func()) {
	l, trials := w.loop, &w.loop.term.trials
	// Without a connection the message cannot crash the node, and other suspects can have their trial. It may not need the missing one.
	if producer != nil && w.acquireSlot(w.ctx, true) {
		w.poll(func() bool { return producer.Unconnected() == nil })
	}
	leave := func() {}
	select {
	case trials.turn <- struct{}{}:
		leave = sync.OnceFunc(func() { <-trials.turn })
	case <-l.receiving.Done(): // a stop does not wait for the turn
	case <-w.ctx.Done():
	}
	timer := time.AfterFunc(maxTrialTurn, leave)
	l.Workflow.Log.Warn("a message is tried alone, as it may be what has ended the masters before", "message-id", id, "step", step)
	mark := ports.Entry{Entry: cluster.Entry{
		MessageID: ports.TrialPrefix + id, State: cluster.EntryReceived, Received: time.Now(),
		Payload: fmt.Appendf(nil, "one master after the other has ended while it had this message, the last one in step %s: %s", step, flow.PoisonReason),
	}}
	if provisional {
		mark.Payload = append([]byte(flow.ProvisionalTrial), mark.Payload...)
	}
	marked := false
	// Without the mark the message continues like any other. If the mirror may not be written any more, the next check of the gate detects
	// that.
	_ = l.writer.Write(l.ctx, id, "on trial", func(ctx context.Context) error {
		marked = true
		_, err := l.term.Mirror.Receive(ctx, mark)
		return err
	})
	return func() {
		if marked { // before the next trial begins, or a crash in that one would be blamed on this message too
			l.term.EndTrial(l.ctx, id)
		}
		timer.Stop()
		leave()
	}
}

// EndTrial removes the mark of a message's trial. If the work has been cancelled, it still has a part of the grace time for that.
func (t *Term) EndTrial(working context.Context, id string) {
	ctx, cancel := outlasting(working, t.Grace/10)
	defer cancel()
	if err := t.lastWriter().Release(ctx, ports.TrialPrefix+id); err != nil {
		t.Log.Warn("the mirror has not recorded that this node survived a suspect message: the next master will hold it if it is still in flight",
			"message-id", id, "error", err)
	}
}

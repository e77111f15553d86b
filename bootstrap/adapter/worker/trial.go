package worker

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/wait"
)

// See flow.Policy.IsSuspect for what a trial is.

const (
	// maxTrialTurn is how long the next suspect waits while a component works on the suspect before it.
	maxTrialTurn = 10 * time.Second
	// trialWait is how long a suspect waits for another node in sync, which would keep all other messages if this node crashed, and for the
	// connection of a producer.
	trialWait = 30 * time.Second
	// trialPoll is how often a trial checks whether its component only waits.
	trialPoll = 20 * time.Millisecond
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
	w.loop.bursts.Warn(w.loop.Workflow.Log, "a message may be what has ended the masters before, and waits until another node is in sync",
		"message-id", id, "at-most", trialWait)
	if !w.poll(func() bool { return term.hasStandby() || term.trials.noStandby.Load() }) {
		term.trials.noStandby.Store(true)
	}
}

// wasOutOfReach reports whether a suspect gets a flow.ProvisionalTrial. A message that has crashed the last masters is among the first that
// its workflow resumes, because they have finished those before it. A later one has more likely only waited, in a window or for its source.
func (t *task) wasOutOfReach() bool {
	return t.retry == nil && !t.record.Retrial && t.loop.begun.Load() > int64(t.loop.queue.smallest)
}

// beginTrial is called before a component works on a suspect, and before the gate is asked for that. Call end afterwards.
func (w *worker) beginTrial(t *task, step string) (end func()) {
	l, trials, id, producer := w.loop, &w.loop.term.trials, t.id, t.producer
	// Without a connection the message cannot crash the node, and other suspects can have their trial. It may not need the missing one.
	// A retry does not wait: some producers report an outage until their next write, which connects.
	isRetry := t.trialStep == step
	t.trialStep = step
	if producer != nil && w.acquireSlot(w.ctx, true) && !isRetry {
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
	log := func(text string, attrs ...any) { l.bursts.Warn(l.Workflow.Log, text, attrs...) }
	text := fmt.Sprintf("one master after the other has ended while it had this message, the last one in step %s: %s", step, flow.PoisonReason)
	if t.provisional {
		text = flow.ProvisionalTrial + text
		log = l.Workflow.Log.Debug // there can be thousands, and the next master warns if one of them crashes this node
	}
	log("a message is tried alone, as it may be what has ended the masters before", "message-id", id, "step", step)
	removeMemo := l.keepMemoWhileWorking(id, text, leave, func() bool {
		retry := t.progress.retry.Load()
		return retry != nil && time.Until(retry.next) > 2*trialPoll || producer != nil && producer.Nested == nil && producer.Unconnected() != nil
	})
	return func() {
		removeMemo()
		timer.Stop()
	}
}

// keepMemoWhileWorking commits the memo of a trial, and keeps it until end is called. It takes the memo out while the component only waits, for
// its next attempt or for a connection: a crash then has another cause. It then calls yield, so that an outage of one receiver does not
// delay the suspects of other workflows.
func (l *Loop) keepMemoWhileWorking(id, text string, yield func(), waits func() bool) (end func()) {
	marked := false
	set := func(working bool) {
		switch {
		case working && !marked: // after an error the message continues like any other, and the next check of the gate detects a halt
			_, _ = l.writer.Write(l.ctx, ports.NewMemo(ports.TrialPrefix+id, text))
		case !working && marked:
			l.term.EndTrial(l.ctx, id)
			yield() // only now, or a crash in the next trial would be blamed on this message too
		}
		marked = working
	}
	set(true)
	watching, cancel := context.WithCancel(l.ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for wait.Sleep(watching, trialPoll) {
			set(!waits())
		}
	})
	return func() {
		cancel()
		watcher.Wait()
		set(false)
	}
}

// EndTrial removes the memo of a message's trial. If the work has been cancelled, it still has a part of the grace time for that.
func (t *Term) EndTrial(working context.Context, id string) {
	ctx, cancel := outlasting(working, t.Grace/10)
	defer cancel()
	if err := t.lastWriter().Release(ctx, ports.TrialPrefix+id); err != nil {
		t.Log.Warn("the mirror has not recorded that this node survived a suspect message: the next master will hold it if it is still in flight",
			"message-id", id, "error", err)
	}
}

package worker

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/wait"
)

// Replay is a message that continues from its record, with the claim that the loop takes over.
type Replay struct {
	Claim  *inflight.Claim
	Record flow.Record
	// Original is set if the record is a new copy of that message.
	Original string
}

// Retry is a Replay that an operator has ordered.
type Retry struct {
	Replay
	Order flow.Order
	// Was is how the message waited before, and Who names the operator.
	Was inflight.Waiting
	Who string
	// Outcome gets one value, when nothing of the message is under way any more. It must have room for that.
	Outcome chan flow.Outcome
}

// replay hands messages to the workers one by one. If receiving ends first, it keeps the rest for the next start, and returns false.
func (l *Loop) replay(replays []Replay, handOut func(context.Context, *task) bool) bool {
	tasks := make([]*task, len(replays))
	for i, r := range replays {
		tasks[i] = l.replayTask(r)
		tasks[i].enqueue()
	}
	clear(replays)
	receiving := true
	for i, t := range tasks {
		if receiving = receiving && l.receiving.Err() == nil && handOut(l.receiving, t); !receiving && t.dequeue() {
			t.putAside(inflight.Waiting{Record: *t.record, Status: flow.Leftover})
		}
		tasks[i] = nil // frees the payload
	}
	return receiving
}

// ReplayLater hands messages to the workers of a running loop, in the background.
func (l *Loop) ReplayLater(replays ...Replay) {
	if len(replays) > 0 {
		inject := func(ctx context.Context, t *task) bool { return send(ctx, l.injected, t) }
		l.term.Background.Go(func() { l.replay(replays, inject) })
	}
}

// Inject waits until a worker takes a retry. After an error the caller still has the claim.
func (l *Loop) Inject(ctx context.Context, r *Retry) error {
	t := l.replayTask(r.Replay)
	t.retry = r
	injected := l.injected
	if !r.Order.Release && !l.awaitPredecessors(ctx, t.id) || l.receiving.Err() != nil { // a worker may still be free
		injected = nil
	}
	select {
	case injected <- t:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("workflow %s is busy, and has not taken the message up in time", l.Workflow.Config.ID)
	case <-l.receiving.Done():
		return fmt.Errorf("workflow %s is stopping", l.Workflow.Config.ID)
	}
}

// Offer calls Inject in the background, after the messages that were offered earlier. If the workflow stops or an operator drops the message
// before a worker takes it, Offer puts the message back on hold, releases the claim, and sends the reason on the returned channel.
func (l *Loop) Offer(r *Retry) <-chan error {
	refused, offered := make(chan error, 1), make(chan struct{})
	before := l.lastOffered.Swap(&offered)
	ctx, cancel := context.WithCancel(context.WithoutCancel(l.ctx))
	r.Claim.Carry(nil, cancel)
	go func() {
		defer close(offered)
		defer cancel()
		if before != nil {
			defer func() { <-*before }() // later offers wait for the earlier ones too
			select {
			case <-*before:
			case <-ctx.Done():
			}
		}
		err := errors.New("an operator drops it")
		if ctx.Err() == nil {
			err = l.Inject(ctx, r)
		}
		if err != nil {
			l.Workflow.Log.Info("a message that was released is on hold again", "message-id", r.Record.MessageID, "reason", err)
			l.term.Table.Put(r.Was)
			r.Claim.Release()
			refused <- err
		}
	}()
	return refused
}

// arrivalDelay is far longer than a delivery takes from its consumer to Table.Arrive.
const arrivalDelay = 100 * time.Millisecond

// AwaitSource starts another wait for the source, for messages that have become awaited since the loop began.
func (l *Loop) AwaitSource() { l.term.Background.Go(func() { l.awaitSource(l.receiving) }) }

// awaitSource replays the messages that the source does not deliver again, once it has offered all that it has.
func (l *Loop) awaitSource(ctx context.Context) {
	if l.term.Table.Count(l.Workflow.Config.ID, flow.Awaited) == 0 {
		return
	}
	delay, reason := l.term.RedeliveryWait, "the source has not delivered it again within "+l.term.RedeliveryWait.String()
	rescanned := l.Workflow.Consumer.Rescanned()
	if rescanned != nil {
		delay, reason = arrivalDelay, "the source has offered everything it has, but not this"
		select {
		case <-rescanned:
		case <-ctx.Done():
			return
		}
	}
	for rest, since := delay, time.Now(); rest > 0; rest = delay - min(time.Since(since), l.resuming.idle()) {
		if !wait.Sleep(ctx, min(rest, time.Second)) {
			return
		}
		if rescanned == nil && l.mayBeBlocked() {
			since = time.Now()
		}
	}
	l.ReplayLater(l.giveUpWaiting(reason)...)
}

// mayBeBlocked reports whether the awaited messages of an ordered window may be behind a held one. That is known only when the source has
// delivered the held message, for which it needs a connection.
func (l *Loop) mayBeBlocked() bool {
	w := l.Workflow
	return w.Config.Pool == 1 && (l.pace().ReadsAhead || w.Policy.Pace(flow.Conditions{Grouping: ports.Appends}).RunsAhead) &&
		l.term.Table.Count(w.Config.ID, flow.OnHold) > 0 && w.Consumer.Unconnected() != nil
}

// resumptions tracks the resumed messages in the window of an ordered workflow, and the held ones that block their source. While they
// wait, for a receiver or an operator, the source cannot deliver the awaited messages behind them, and a replay of those would overtake them.
type resumptions struct {
	active atomic.Int64
	ended  atomic.Pointer[time.Time]
}

// countUntil counts a parked delivery until the returned function has settled it.
func (r *resumptions) countUntil(settle inflight.Settle) inflight.Settle {
	r.active.Add(1)
	return func(ctx context.Context, failure error) error {
		defer r.end()
		return settle(ctx, failure)
	}
}

func (r *resumptions) end() {
	r.ended.Store(new(time.Now()))
	r.active.Add(-1)
}

// idle returns for how long there has been none.
func (r *resumptions) idle() time.Duration {
	if r.active.Load() > 0 {
		return 0
	}
	if ended := r.ended.Load(); ended != nil {
		return time.Since(*ended)
	}
	return math.MaxInt64
}

// giveUpWaiting claims the awaited messages that have not arrived, in their order. Should the source deliver one after all, the mirror
// knows its id.
func (l *Loop) giveUpWaiting(reason string) (missing []Replay) {
	// Two waits can end at once. If each claimed some of the messages, the later ones could be replayed first.
	l.givingUp <- struct{}{}
	defer func() { <-l.givingUp }()
	for _, id := range l.term.Table.Pending(l.Workflow.Config.ID, flow.Awaited) {
		claim := l.term.Table.Claim(l.receiving, id)
		if claim == nil {
			break
		}
		w, found := claim.Take(flow.Awaited)
		if !found { // it has come in the meantime
			claim.Release()
			continue
		}
		l.Workflow.Log.Info("a message in flight is replayed from the mirror", "message-id", id, "reason", reason)
		missing = append(missing, Replay{Claim: claim, Record: w.Record})
	}
	return missing
}

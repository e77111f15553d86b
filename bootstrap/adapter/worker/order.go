package worker

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// order keeps the messages of a loop in the order of their source, if the workflow has a pool of one. Otherwise it allows any order. Every
// rule that exists only to keep the order is a method of this type:
//
//	A message could be overtaken by                                       Prevented by
//	one that is not read ahead, while it is in the window                 awaitWindow
//	a later delivery at a stop, after no worker has taken it              deliveryLeft, mayHandOut
//	a later delivery at a stop, on the way into the mirror                trackAdmission, handedOut, deliveryLeft
//	a later message at a stop, after its worker has left it               messageLeft, isBlocked
//	the retry of a message that was queued behind it                      enqueued, takenOut, awaitPredecessors
//	the replay of an awaited message, while it blocks their source        beginResumption, parked, sourceIdle, mayBlockSource
//	the release of a held message, after it has returned to its source    returnRevoked
//	a new delivery, if it is awaited and its source no longer has it      expectMissing, replayMissingBefore
//
// Messages that operators release keep their order in any workflow; see Loop.Offer. A workflow with order-by has turns instead.
type order struct {
	loop *Loop
	// kept is set for a pool of one.
	kept bool

	// left is set when no worker has taken a delivery, because the workflow stops. lastAdmitted is task.admitted of the last delivery that
	// was handed out, or nil. rescanned is that of the consumer while awaited messages may be missing, and otherwise nil. Only the feeder
	// uses these three.
	left         bool
	lastAdmitted <-chan struct{}
	rescanned    <-chan struct{}

	// blocked is set when a worker has left a message at a stop.
	blocked atomic.Bool
	// lastQueued is the id of the latest task that was put into a queue.
	lastQueued atomic.Pointer[string]
	resuming   resumptions
	revocable  revocableDeliveries
	missing    missingReplay
}

func newOrder(l *Loop) *order {
	return &order{loop: l, kept: l.Workflow.Config.Pool == 1 && !l.Workflow.Policy.IsKeyed(), missing: missingReplay{done: make(chan struct{})}}
}

// isKept reports whether messages reach the producer in the order in which they were received.
func (o *order) isKept() bool { return o.kept }

// awaitWindow waits until a message that is not read ahead may be queued. It returns false if ctx ends first.
func (o *order) awaitWindow(ctx context.Context) bool {
	return !o.kept || o.loop.queue.awaitEmptyWindow(ctx)
}

// mayHandOut reports whether the next delivery may go to a worker.
func (o *order) mayHandOut() bool { return !o.kept || !o.left }

// isSettled reports whether a new delivery may be handed out without replayMissingBefore.
func (o *order) isSettled() bool { return o.mayHandOut() && o.rescanned == nil }

// trackAdmission is called before a delivery is handed out. It returns the channel that the task closes when the mirror has its message
// or will not get it; nil if that does not matter.
func (o *order) trackAdmission() chan struct{} {
	l := o.loop
	if o.kept && l.Workflow.Policy.Source.Transient && !l.term.Unmirrored {
		return make(chan struct{})
	}
	return nil
}

// handedOut takes the result of trackAdmission for a delivery that has been handed out.
func (o *order) handedOut(admitted <-chan struct{}) { o.lastAdmitted = admitted }

// deliveryLeft is called before a delivery is left that no worker has taken. It waits until the mirror has the earlier ones, because the
// next master resumes messages in the order of the mirror. It gives up after half the time of feeder.drain: a loss is worse than a wrong order.
func (o *order) deliveryLeft() {
	o.left = true
	if o.lastAdmitted == nil {
		return
	}
	ctx, cancel := outlasting(o.loop.ctx, o.loop.term.Grace/8)
	defer cancel()
	select {
	case <-o.lastAdmitted:
	case <-ctx.Done():
	}
	o.lastAdmitted = nil
}

// messageLeft is called when the work on a message has ended with the outcome flow.Left.
func (o *order) messageLeft() {
	if o.kept && o.loop.receiving.Err() != nil {
		o.blocked.Store(true)
	}
}

// isBlocked reports whether an earlier message was left at a stop, so that all later ones have to be left too.
func (o *order) isBlocked() bool { return o.blocked.Load() }

// enqueued is called when a message is first put into a queue. It returns the id of the message before it, or nil.
func (o *order) enqueued(id string) (predecessor *string) {
	if !o.kept {
		return nil
	}
	return o.lastQueued.Swap(&id)
}

// takenOut is called when an operator takes a message out of its queue. predecessor is the result of enqueued.
func (o *order) takenOut(id string, predecessor *string) {
	if predecessor != nil {
		o.loop.term.predecessors.set(id, *predecessor)
	}
}

// awaitPredecessors keeps a retry from overtaking the messages behind which it was queued. It returns false if ctx or receiving ends first.
func (o *order) awaitPredecessors(ctx context.Context, id string) bool {
	l := o.loop
	for _, previous := range l.term.predecessors.of(id) {
		claim, released := l.term.Table.TryClaim(previous)
		if claim != nil {
			claim.Release()
			continue
		}
		select {
		case <-released:
		case <-ctx.Done():
			return false
		case <-l.receiving.Done():
			return false
		}
	}
	return true
}

// beginResumption is called when a task is handed out. If that continues a message of an earlier master, it reports true, and the caller
// calls endResumption when the task no longer keeps the feeder or the window from later deliveries.
func (o *order) beginResumption(t *task) bool {
	if !o.kept {
		return false
	}
	resumes := t.record != nil || o.loop.term.Table.Get(t.id).Status == flow.Awaited
	if resumes {
		o.resuming.active.Add(1)
	}
	return resumes
}

func (o *order) endResumption() {
	o.resuming.ended.Store(new(time.Now()))
	o.resuming.active.Add(-1)
}

// parked counts a held delivery that blocks its source as a resumption, until the returned function has settled it. The source decides
// whether it blocks, so this applies to any pool.
func (o *order) parked(settle inflight.Settle) inflight.Settle {
	o.resuming.active.Add(1)
	return func(ctx context.Context, failure error) error {
		defer o.endResumption()
		return settle(ctx, failure)
	}
}

// returnRevoked is called after a delivery is parked or returned. It returns the parked deliveries that their source has revoked. The source
// waits for them before it delivers the earlier messages again, so those would be stalled by the hold, and overtaken at its release.
func (o *order) returnRevoked() {
	for _, id := range o.revocable.revoked() {
		if settle := o.loop.term.Table.Unpark(id); settle != nil {
			(&source{loop: o.loop, id: id, settle: settle}).giveBack(flow.Halt(ports.ErrRevoked))
		}
	}
}

// sourceIdle returns for how long no resumption has kept the source from delivering.
func (o *order) sourceIdle() time.Duration {
	if o.resuming.active.Load() > 0 {
		return 0
	}
	if ended := o.resuming.ended.Load(); ended != nil {
		return time.Since(*ended)
	}
	return math.MaxInt64
}

// mayBlockSource reports whether the awaited messages of a window may be behind a held one. That is known only when the source has
// delivered the held message, for which it needs a connection.
func (o *order) mayBlockSource() bool {
	if !o.kept {
		return false
	}
	l, w := o.loop, o.loop.Workflow
	hasWindow := l.pace().ReadsAhead || w.Policy.Pace(flow.Conditions{Grouping: ports.Appends}).RunsAhead
	return hasWindow && l.term.Table.Count(w.Config.ID, flow.OnHold) > 0 && w.Consumer.Unconnected() != nil
}

// expectMissing is called when the loop begins, with the number of messages that wait for the source.
func (o *order) expectMissing(awaited int) {
	if o.kept && awaited > 0 {
		o.rescanned = o.loop.Workflow.Consumer.Rescanned()
	}
}

// replayMissingBefore is called before a delivery is handed out. If that is new and the source has offered all that it had, the awaited
// messages that are still missing go first: the delivery may be a later version of one of them, such as a kept file that was replaced.
func (o *order) replayMissingBefore(id string, handOut func(context.Context, *task) bool) {
	select {
	case <-o.rescanned:
	default:
		return
	}
	l := o.loop
	if l.term.Table.Get(id).Status != flow.NotWaiting {
		return
	}
	o.rescanned = nil
	if done, first := o.missing.begin(); first {
		l.replay(l.giveUpWaiting(reasonNotOffered), handOut)
		done()
	}
	<-o.missing.done
	if l.receiving.Err() != nil { // some of them may be left for the next start
		o.deliveryLeft()
	}
}

// missingReplay is the loop's first replay of awaited messages. The feeder or Loop.awaitSource performs it, whichever is first.
type missingReplay struct {
	begun atomic.Bool
	// done is closed when the messages have been handed out, or receiving has ended.
	done chan struct{}
}

// begin reports whether the caller is the first. The caller calls done when it has handed out its messages.
func (r *missingReplay) begin() (done func(), first bool) {
	if r.begun.Swap(true) {
		return func() {}, false
	}
	return func() { close(r.done) }, true
}

// resumptions counts the resumed messages in the window, and the held ones that block their source. While they wait, for a receiver or an
// operator, the source cannot deliver the awaited messages behind them, and a replay of those would overtake them.
type resumptions struct {
	active atomic.Int64
	ended  atomic.Pointer[time.Time]
}

// predecessors has the id of the previous message, for each message that an operator has taken out of the queue of an ordered workflow.
// It outlasts a restart of the workflow, and is safe for concurrent use.
type predecessors struct {
	mu   sync.Mutex
	byID map[string]string
}

func (p *predecessors) set(id, previous string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byID == nil {
		p.byID = map[string]string{}
	}
	p.byID[id] = previous
}

// of returns the predecessors of a message, up to the first that has stayed in the queue.
func (p *predecessors) of(id string) (all []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for previous := p.byID[id]; previous != "" && previous != id && !slices.Contains(all, previous); previous = p.byID[previous] {
		all = append(all, previous)
	}
	return all
}

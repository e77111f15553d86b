package adapter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// workflow is one way from a consumer to a producer, as it was built.
type workflow struct {
	cfg       *WorkflowConfig
	channel   string
	node      *node
	joinpoint joinpoint
	log       *slog.Logger
	consumer  Consumer
	// awaitsSource: what is in flight at a takeover is delivered again by the source.
	awaitsSource bool
	// earlyAck: the source is acknowledged before the work, not after it. forgets: nobody but the mirror may have a message that was
	// handed over once, whatever is delivered again.
	earlyAck, sourceForgets bool
	// senderWaits: the sender of a message is told how it ends. replies: and gets its answer, or wants to know the result, so must not take the
	// silence of one that failed for it.
	senderWaits, senderWantsResult bool
	// transient: the engine alone has what the consumer has handed over.
	transient bool
	// gathers is that of the producer's Traits.
	gathers int
	// rewinds: a message may have to go back to where it was before a step, see mayRewind.
	rewinds  bool
	services []serviceStep
	// stepIndex finds a service by its id, as mirrored entries name it.
	stepIndex   map[string]int
	producer    *producerStep
	errorPolicy errorPolicy
	// counters go on through all restarts.
	counters *counters
	// ended is when the input had come to its end, and all of it was worked off, in nanoseconds since the epoch; 0: it has not.
	ended atomic.Int64
}

// loop is a workflow at work in one run. One goroutine receives, as many as the pool is large carry messages.
type loop struct {
	run      *run
	unit     *unit
	workflow *workflow
	// ctx and receiving are the run's, and end earlier if only this workflow is stopped.
	ctx           context.Context
	cancel        context.CancelCauseFunc
	receiving     context.Context
	stopReceiving context.CancelFunc
	// waiting is for messages that only wait. It ends with receiving, if others go on with them, and else with ctx.
	waiting context.Context
	// broken is why the workflow has to be restarted.
	broken atomic.Pointer[error]
	// slots is nil unless the producer gathers messages.
	slots *gatherSlots
	// leavesRest: a workflow with a pool of one has left a message to its next start or the next master. To keep the order it leaves all that come
	// after it, too.
	leavesRest atomic.Bool
	// leftDelivery: no worker has taken a delivery, because the workflow stops. It is used by the goroutine that receives.
	leftDelivery bool
	// produceFailures counts the messages in a row that the producer has not taken.
	produceFailures atomic.Int64
	// replays go on from the mirror, before any new input.
	replays []Entry
	// injected are messages that an operator has sent.
	injected chan job
	// lastReleased is closed when a worker has the message that was released last; nil if none was. Guarded by releasing.
	releasing    sync.Mutex
	lastReleased <-chan struct{}
	// fed is closed when nothing will be received any more, and all that was has been worked off. endOfInput, which
	// is set before, says whether that is the consumer's word.
	fed        chan struct{}
	endOfInput bool
	// finished is closed when no goroutine of the loop is left.
	finished chan struct{}
}

// halted returns why nothing may be done any more, as an errLeft, or nil.
func (l *loop) halted() error {
	if err := l.run.halted(); err != nil {
		return err
	}
	if l.ctx.Err() != nil {
		return left(errWorkflowStopping)
	}
	return nil
}

// stopping returns why receiving has ended, as an errLeft, for what must not wait any longer.
func (l *loop) stopping() error {
	if err := l.halted(); err != nil {
		return err
	}
	if l.run.receiving.Err() != nil {
		return left(ErrStopping)
	}
	return left(errWorkflowStopping)
}

func (l *loop) write(ctx context.Context, id, change string, op func(context.Context) error) error {
	return write(ctx, l.halted, l.workflow.log, id, change, op)
}

// writeFirstOrLast is write for the first and the last that the mirror hears of a message. Without a mirror somebody counts the messages there, and
// the gate is asked by what comes next; but what has ended must not count as done, since its source delivers it again.
func (l *loop) writeFirstOrLast(id, change string, op func(context.Context) error) error {
	if l.run.unmirrored && l.ctx.Err() == nil {
		return op(l.ctx)
	}
	return l.write(l.ctx, id, change, op)
}

// hasEnded says whether the input has come to its end, and all of it has been worked off.
func (l *loop) hasEnded() bool {
	select {
	case <-l.fed:
		return l.endOfInput
	default:
		return false
	}
}

// requestRestart ends the loop, so that its workflow is built anew.
func (l *loop) requestRestart(err error) {
	if l.broken.CompareAndSwap(nil, &err) {
		l.stopReceiving()
	}
}

// job is work for one worker: a delivery, or a mirrored entry that nobody delivers, or one that is tried again.
type job struct {
	delivery *Delivery
	entry    Entry
	retry    *retry
	// begun is the message of a delivery that the mirror was told of ahead, and whose flight has been entered; nil if not.
	begun *message
}

func (l *loop) work() {
	// Where several work, the next message lies ready: who is done with one need not wait until the next is received.
	jobs := make(chan job, min(1, l.workflow.cfg.Pool-1))
	var workers sync.WaitGroup
	for range l.workflow.cfg.Pool + l.workflow.gathers {
		workers.Go(func() {
			w := l.newWorker()
			defer w.end()
			w.jobs = jobs
			for w.acquireSlot(l.ctx, false) {
				j, more := w.take()
				if !more {
					break
				}
				l.handle(j, w)
				w.releaseSlot()
			}
		})
	}
	var watch sync.WaitGroup
	watching, unwatch := context.WithCancel(l.receiving)
	watch.Go(func() { l.awaitSource(watching) })
	watch.Go(func() { l.watchConnections(watching) })

	if l.endOfInput = l.feed(jobs); !l.endOfInput && l.workflow.transient {
		l.drainConsumer(jobs)
	}
	close(jobs)
	if l.slots != nil {
		l.slots.end(l.ctx)
	}
	workers.Wait()
	unwatch()
	watch.Wait()
	if l.endOfInput {
		l.replayNow(l.giveUpWaiting("the source came to its end without it"))
		l.workflow.ended.Store(time.Now().UnixNano())
	}
	close(l.fed)
	l.run.checkEnd()
	l.serveOperators()
	close(l.finished)
	if err := l.broken.Load(); err != nil && l.run.receiving.Err() == nil {
		l.run.background.Go(func() { l.run.adapter.restart(l.run, l.unit, l, *err) })
	}
}

// replayNow carries entries whose flights have been entered.
func (l *loop) replayNow(entries []Entry) {
	w := l.newWorker()
	defer w.end()
	for _, e := range entries {
		l.handle(job{entry: e}, w)
	}
}

// serveOperators is for what operators send when the input has ended.
func (l *loop) serveOperators() {
	w := l.newWorker()
	defer w.end()
	for {
		select {
		case j := <-l.injected:
			l.handle(j, w)
		case <-l.receiving.Done():
			return
		}
	}
}

// maxReceivePause bounds the pause after a consumer that has failed to receive. A source that is back has work that waits, so it is short.
const maxReceivePause = 5 * time.Second

// feed hands out the replays, then what the consumer gives. It returns true at the end of input. Nothing waits but the job in
// hand and the one that lies ready; each worker may hold the next one while it ends the one before, see lookAhead.
func (l *loop) feed(jobs chan<- job) (endOfInput bool) {
	for i, e := range l.replays {
		select {
		case jobs <- job{entry: e}:
		case <-l.receiving.Done():
			l.leaveReplays(l.replays[i:])
			l.replays = nil
			return false
		}
	}
	l.replays = nil
	failed := 0
	for pauses := growing(100*time.Millisecond, 2, maxReceivePause); ; {
		if err := l.halted(); err != nil {
			l.workflow.log.Info("receiving has ended", "reason", err)
			return false
		}
		if l.unit.limiter != nil && l.unit.limiter.Wait(l.receiving) != nil {
			return false
		}
		delivery, err := l.receive(l.receiving)
		switch {
		case err == nil:
			pauses.Reset()
			failed = 0
			if !l.dispatch(jobs, delivery) {
				return false
			}
		case errors.Is(err, ErrEndOfInput):
			l.workflow.log.Info("end of input")
			return true
		case l.receiving.Err() != nil:
			return false
		default:
			l.workflow.counters.failure(err)
			if failed++; l.workflow.cfg.Restart.exceeded(failed) {
				l.requestRestart(fmt.Errorf("the consumer failed %d times in a row, last with: %w", failed, err))
				return false
			}
			pause := pauses.NextBackOff()
			l.workflow.log.Warn("receiving failed, trying again", "error", err, "pause", pause)
			if !sleep(l.receiving, pause) {
				return false
			}
		}
		if l.receiving.Err() != nil {
			return false
		}
	}
}

// handOut waits for a worker that takes the job, and is false if the loop ends first, or others can go on with what only this node has.
func (l *loop) handOut(jobs chan<- job, j job) bool {
	ends := l.ctx
	if l.workflow.transient {
		ends = l.waiting
	}
	select { // as in take
	case jobs <- j:
		return true
	default:
	}
	select {
	case jobs <- j:
		return true
	case <-ends.Done():
		return false
	}
}

// leaveDelivery ends a delivery that no worker has taken.
func (l *loop) leaveDelivery(d *Delivery) {
	w := l.newWorker()
	defer w.end()
	m := w.message()
	w.deliver(m, d)
	if l.run.flights.tryEnter(m.id) != nil {
		m.noRedelivery = false // it is under way already
	} else {
		defer l.run.flights.leave(m.id)
		m.noRedelivery = m.noRedelivery && !l.leftBefore(m.id)
	}
	why := l.stopping()
	if m.noRedelivery {
		if entry, err := l.initMessage(m, d.Batch); err == nil {
			l.mirrorAtStop(m, entry)
		}
	}
	l.giveBack(m, why)
}

// mirrorAtStop has the mirror take a message that only this node has, though its workflow stops, so that somebody can go on with it.
func (l *loop) mirrorAtStop(m *message, entry Entry) {
	ctx, cancel := context.WithTimeout(l.run.ctx, l.run.options.Grace/2) // the workflow's stop waits for it
	defer cancel()
	done := false
	err := l.run.write(ctx, l.workflow.log, m.id, "received", func(ctx context.Context) (err error) {
		done, err = l.run.mirror.Receive(ctx, entry)
		return err
	})
	if err == nil && !done {
		m.become(stateReceived)
	}
}

// leaveReplays keeps what no worker has taken for the next start of the workflow.
func (l *loop) leaveReplays(entries []Entry) {
	for _, e := range entries {
		l.run.flights.leave(e.MessageID)
		l.run.leave(e)
	}
}

func (l *loop) receive(ctx context.Context) (d *Delivery, err error) {
	defer recovered("receive", &err)
	d, err = l.workflow.consumer.Receive(ctx)
	switch {
	case err == nil && d == nil:
		err = errors.New("the consumer returned no message and no error")
	case err == nil:
		d.MessageID = l.sourceID(d.MessageID)
	}
	return d, err
}

// handle brings one job to its end.
func (l *loop) handle(j job, w *worker) {
	c := l.workflow.counters
	m := j.begun
	if m == nil {
		m = w.message()
	}
	defer w.done(m) // last of all, when nobody can interrupt it any more
	if j.retry != nil {
		defer func() { j.retry.result <- m.outcome }() // when nothing of it is under way any more
	}
	c.inFlight.Add(1)
	defer c.inFlight.Add(-1)
	if l.workflow.cfg.Metrics.Slices > 0 {
		began := time.Now()
		defer func() { c.times.add(m, began) }()
	}
	m.workflowWatch.term = l.run.term
	l.workflow.joinpoint.begin(&m.workflowWatch)
	m.stepWatch = m.workflowWatch.fork()
	if j.delivery == nil {
		// The takeover has entered the flight already.
		m.id, m.noRedelivery = j.entry.MessageID, true
		m.scope.Set(m.id, "")
		defer l.run.flights.leave(m.id)
		l.run.flights.carry(m, w.cancel)
		if j.retry != nil {
			l.tryAgain(m, j)
			return
		}
		l.resume(m, j.entry)
		return
	}
	if j.begun != nil {
		l.run.flights.carry(m, w.cancel)
	} else {
		w.deliver(m, j.delivery)
		if !w.enter(m) {
			m.noRedelivery = false // another worker has the message with this id, and brings it to its end
			l.giveBack(m, l.stopping())
			return
		}
	}
	m.ctx, m.leaveCtx = w.ctx, w.leaveCtx // another one if a message was dropped meanwhile
	if m.scope != nil {
		m.scope.Set(m.id, parentOf(m.id, j.delivery.Batch))
	}
	defer l.run.flights.leave(m.id)
	if j.begun != nil {
		l.accept(m, j.delivery.Batch)
		return
	}
	entry, found := l.run.idle.claim(m.id, l.workflow.cfg.ID)
	if found != idleAwaited && found != notIdle {
		l.countAgain(j.delivery.Batch, found)
	}
	switch found {
	case idleAwaited:
		if entry.Payload == nil && l.run.unmirrored {
			m.possibleDuplicate = true // see loop.payload
			m.parts = entry.parts
			l.accept(m, j.delivery.Batch)
			return
		}
		l.resume(m, entry)
	case idleStored:
		l.workflow.log.Info("a message was delivered again that is in the failed-message store", "message-id", m.id)
		if l.workflow.senderWantsResult {
			m.senderError = errStored
		}
		l.acknowledge(m)
	case idleHeld:
		l.workflow.log.Info("a message was delivered that the mirror holds for an operator", "message-id", m.id)
		if l.acknowledgesEarly() {
			l.acknowledge(m)
			return
		}
		l.run.park(m)
	case idleElsewhere:
		l.workflow.log.Info("a message was delivered that another workflow has begun with, and is given back for it", "message-id", m.id)
		l.settleFailed(m, errOtherWorkflow)
	default:
		l.accept(m, j.delivery.Batch)
	}
}

var errOtherWorkflow = errors.New("another workflow has begun with it")

// accept takes a new message into the mirror, and carries it.
func (l *loop) accept(m *message, batch Batch) {
	done, err := l.introduceResult(m)
	if err != nil {
		entry, err := l.initMessage(m, batch)
		if err != nil {
			l.refuse(m, err)
			return
		}
		var answer error
		err = l.writeFirstOrLast(m.id, "received", func(ctx context.Context) error {
			done, answer = l.run.mirror.Receive(ctx, entry)
			return answer
		})
		switch {
		case errors.Is(answer, ErrRefused):
			l.rejectUnmirrorable(m, answer)
			return
		case err != nil:
			if m.noRedelivery {
				l.mirrorAtStop(m, entry)
			}
			l.giveBack(m, err)
			return
		}
	}
	if done {
		l.workflow.counters.duplicates.Add(1)
		l.workflow.counters.parts.leave(m, partRepeated, m.parts)
		l.workflow.log.Debug("a message was delivered again that is done", "message-id", m.id)
		l.acknowledge(m)
		return
	}
	if m.state == stateNew {
		m.become(stateReceived)
	}
	m.stepWatch.fresh = m.workflowWatch.fresh && l.run.unmirrored // no time has passed since it came in
	if l.acknowledgesEarly() {
		if !l.acknowledge(m) {
			return
		}
		m.noRedelivery = true
	}
	l.runToEnd(m)
}

// acknowledgesEarly says whether the source may forget a message that the mirror has. Unless the file says so, it may not
// while this node alone has it.
func (l *loop) acknowledgesEarly() bool {
	return l.workflow.earlyAck && (l.workflow.cfg.Acknowledge == AcknowledgeEarly || l.run.shared != nil && l.run.shared())
}

// initMessage makes the message of a delivery, and what the mirror is told of it.
func (l *loop) initMessage(m *message, batch Batch) (entry Entry, err error) {
	defer recovered("reading of the delivery", &err)
	if batch == nil {
		return Entry{}, errors.New("the delivery has no content")
	}
	batch.SetMeta(MetaMessageID, m.id)
	m.forms = l.run.understood()
	m.first[0] = batch
	m.batches, m.multipart = m.first[:], batch.Parts() > 1
	m.possibleDuplicate = m.possibleDuplicate || l.run.returned.has(m.id)
	if m.saved, err = l.takeSnapshot(m); err != nil {
		return Entry{}, fmt.Errorf("encode for the mirror: %w", err)
	}
	if m.parts == 0 { // else it was introduced before, in vain
		l.workflow.counters.parts.enter(m, batch.Parts())
	}
	m.original, m.arrived = m.saved, m.received()
	m.setArrival(m.arrived)
	return Entry{
		MessageID: m.id, Workflow: l.workflow.cfg.ID, State: cluster.EntryReceived, Payload: m.saved.encoded, Received: m.arrived,
	}, nil
}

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
	source    source
	// gathers is the trait of the producer.
	gathers int
	// rewinds says that a message may have to go back to where it was before a step, see mayRewind.
	rewinds  bool
	services []serviceStep
	// stepIndex finds a service by its id, as mirrored entries name it.
	stepIndex   map[string]int
	producer    *producerStep
	errorPolicy errorPolicy
	exposure    exposure
	// counters belong to the unit, and so survive restarts.
	counters *counters
	// ended is when the input had ended and all of its messages were finished, in Unix nanoseconds; 0 before that.
	ended atomic.Int64
}

// loop is a workflow at work in one run. One goroutine receives, and a pool of workers carries the messages.
type loop struct {
	run      *run
	unit     *unit
	workflow *workflow
	// ctx and receiving derive from those of the run. They end earlier if only this workflow is stopped.
	ctx           context.Context
	cancel        context.CancelCauseFunc
	receiving     context.Context
	stopReceiving context.CancelFunc
	// waiting is the context of messages that only wait, for a retry or a connection. It ends with receiving if such messages may be
	// left (mayLeaveWaiting), and else with ctx.
	waiting context.Context
	// broken is why the workflow has to be restarted.
	broken atomic.Pointer[error]
	// slots is nil unless the producer gathers messages into batches.
	slots *gatherSlots
	// leavesRest is set when a workflow with a pool of one has left a message to its next start or the next master. To keep the order
	// it leaves all later messages, too.
	leavesRest atomic.Bool
	// leftDelivery is set when no worker has taken a delivery, because the workflow stops. Only the receiving goroutine uses it.
	leftDelivery bool
	// produceFailures counts the messages in a row that the producer has not taken.
	produceFailures atomic.Int64
	// replays are entries of the mirror that the workers get before any new input.
	replays []Entry
	// injected has jobs that do not come from the consumer: retries and releases of operators, and late replays.
	injected chan job
	// lastReleased keeps released messages in order: it is closed when a worker has the latest one; nil if none was released. Guarded
	// by releasing.
	releasing    sync.Mutex
	lastReleased <-chan struct{}
	// fed is closed when receiving has ended and all received messages are finished. endOfInput, which is set before, says whether the
	// consumer has reported the end of its input.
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

// stopping returns why receiving has ended, as an errLeft. It is the error of a message that stops waiting.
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

// writeReceivedOrDone is write for the reception and the end of a message. Without a mirror these calls only count messages, so they skip
// the gate, which the next step asks. A cancelled loop still goes through write: its message must not count as done, since the source
// delivers it again.
func (l *loop) writeReceivedOrDone(id, change string, op func(context.Context) error) error {
	if l.run.Unmirrored && l.ctx.Err() == nil {
		return op(l.ctx)
	}
	return l.write(l.ctx, id, change, op)
}

// hasEnded reports whether the input has ended, and all of its messages are finished.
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

// job is work for one worker: a delivery, an entry of the mirror to replay, or an entry that an operator sends again.
type job struct {
	delivery *Delivery
	entry    Entry
	retry    *retry
	// begun is the delivery's message if lookAhead has introduced it to the mirror and entered its flight; else nil.
	begun *message
}

func (l *loop) work() {
	// With several workers one job is buffered, so that a worker that finishes a message need not wait for the consumer.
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

	if l.endOfInput = l.feed(jobs); !l.endOfInput && l.workflow.source.transient {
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

// replayNow carries entries of the mirror to their end. The caller has locked their ids in flights.
func (l *loop) replayNow(entries []Entry) {
	w := l.newWorker()
	defer w.end()
	for _, e := range entries {
		l.handle(job{entry: e}, w)
	}
}

// serveOperators handles the messages that operators send again after the input has ended.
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

// maxReceivePause bounds the pause after a consumer has failed to receive. It is short, because work waits at a source that is back.
const maxReceivePause = 5 * time.Second

// feed hands the replays to the workers, then the consumer's deliveries. It returns true at the end of input. At most two jobs wait
// here, one in hand and one in the buffer; besides, each worker may have taken its next job, see lookAhead.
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

// handOut waits until a worker takes the job. It returns false if the loop ends first or, with a transient consumer, as soon as waiting
// messages may be left.
func (l *loop) handOut(jobs chan<- job, j job) bool {
	ends := l.ctx
	if l.workflow.source.transient {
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

// leaveDelivery ends a delivery that no worker has taken. If its source cannot deliver it again, the mirror gets it first.
func (l *loop) leaveDelivery(d *Delivery) {
	defer d.Memory.Release()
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
	if !m.noRedelivery {
		why = notTaken(why)
	} else if entry, err := l.initMessage(m, d.Batch); err == nil {
		l.mirrorAtStop(m, entry)
	}
	l.giveBack(m, why)
}

// mirrorAtStop puts a message that only this node has into the mirror although its workflow stops, so that the next start or the next
// master can continue with it.
func (l *loop) mirrorAtStop(m *message, entry Entry) {
	ctx, cancel := context.WithTimeout(l.run.ctx, l.run.options.Grace/2) // the workflow's stop waits for it
	defer cancel()
	done := false
	err := l.run.write(ctx, l.workflow.log, m.id, "received", func(ctx context.Context) (err error) {
		done, err = l.run.Mirror.Receive(ctx, entry)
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
		l.run.backlog.addLeftover(e)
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
		l.reserve(ctx, d)
	}
	return d, err
}

// handle runs one job to its end.
func (l *loop) handle(j job, w *worker) {
	w.holdMemory(j)
	defer w.releaseMemory()
	c := l.workflow.counters
	m := j.begun
	if m == nil {
		m = w.message()
	}
	defer w.done(m) // last of all, when no drop can interrupt the message any more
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
		m.id, m.digest, m.noRedelivery = j.entry.MessageID, receipt(j.entry.Receipt).digest(), true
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
			m.noRedelivery = false // another worker has the message with this id, and finishes it
			l.giveBack(m, l.stopping())
			return
		}
	}
	m.ctx, m.leaveCtx = w.ctx, w.leaveCtx // the worker has new contexts if a message was dropped meanwhile
	if m.scope != nil {
		m.scope.Set(m.id, parentOf(m.id, j.delivery.Batch))
	}
	defer l.run.flights.leave(m.id)
	if j.begun != nil {
		l.accept(m, j.delivery.Batch)
		return
	}
	if l.rejectIfReused(m.id, m.digest, m.settle) { // the first message may have failed since dispatch has asked
		return
	}
	entry, found := l.run.idle.claim(m.id, l.workflow.cfg.ID)
	if found != idleAwaited && found != notIdle {
		l.countAgain(j.delivery.Batch, found)
	}
	switch found {
	case idleAwaited:
		if entry.Payload == nil && l.run.Unmirrored {
			m.possibleDuplicate = true // see loop.payload
			m.parts = entry.parts
			l.accept(m, j.delivery.Batch)
			return
		}
		l.resume(m, entry)
	case idleStored:
		l.workflow.log.Info("a message was delivered again that is in the failed-message store", "message-id", m.id)
		if l.workflow.source.wantsResult() {
			m.senderError = l.storedFailure(m.id)
		}
		l.acknowledge(m)
	case idleHeld:
		l.workflow.log.Info("a message was delivered that the mirror holds for an operator", "message-id", m.id)
		if l.acknowledgesEarly() {
			l.acknowledge(m)
			return
		}
		l.run.parked.add(m)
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
	if err != nil { // The ordinary case: lookAhead has not given it to the mirror, so that happens now.
		entry, err := l.initMessage(m, batch)
		if err != nil {
			l.refuse(m, err)
			return
		}
		var answer error
		offered := m.introduced != nil
		err = l.writeReceivedOrDone(m.id, "received", func(ctx context.Context) error {
			offered = true
			done, answer = l.run.Mirror.Receive(ctx, entry)
			return answer
		})
		switch {
		case errors.Is(answer, ErrRefused):
			l.rejectUnmirrorable(m, answer)
			return
		case err != nil:
			if m.noRedelivery {
				l.mirrorAtStop(m, entry)
			} else if !offered {
				err = notTaken(err)
			}
			l.giveBack(m, err)
			return
		}
	}
	if done {
		l.answerRepeat(m)
		return
	}
	if m.state == stateNew {
		m.become(stateReceived)
	}
	m.stepWatch.fresh = m.workflowWatch.fresh && l.run.Unmirrored // no time has passed since it came in
	if l.acknowledgesEarly() {
		if !l.acknowledge(m) {
			return
		}
		m.noRedelivery = true
	}
	l.runToEnd(m)
}

// acknowledgesEarly reports whether the source may be acknowledged as soon as the mirror has a message. By default that needs another
// node in sync; acknowledge: early does not.
func (l *loop) acknowledgesEarly() bool {
	return l.workflow.source.earlyAck && (l.workflow.cfg.Acknowledge == AcknowledgeEarly || l.run.hasStandby())
}

// initMessage fills m from the batch of a delivery, and returns its entry for the mirror.
func (l *loop) initMessage(m *message, batch Batch) (entry Entry, err error) {
	defer recovered("reading of the delivery", &err)
	if batch == nil {
		return Entry{}, errors.New("the delivery has no content")
	}
	batch.SetMeta(MetaMessageID, m.id)
	l.workflow.exposure.dropUnread(0, batch)
	m.receipt = receipt(m.digest)
	m.forms = l.run.understood()
	m.first[0] = batch
	m.batches, m.multipart = m.first[:], batch.Parts() > 1
	m.possibleDuplicate = m.possibleDuplicate || l.run.returned.has(m.id)
	if m.saved, err = l.takeSnapshot(m); err != nil {
		return Entry{}, fmt.Errorf("encode for the mirror: %w", err)
	}
	if m.parts == 0 { // else lookAhead has counted them, and its introduction failed
		l.workflow.counters.parts.enter(m, batch.Parts())
	}
	m.original, m.arrived = m.saved, m.received()
	m.setArrival(m.arrived)
	return Entry{Entry: cluster.Entry{
		MessageID: m.id, WorkflowID: l.workflow.cfg.ID, State: cluster.EntryReceived, Payload: m.saved.encoded, Received: m.arrived,
		Receipt: m.digest,
	}}, nil
}

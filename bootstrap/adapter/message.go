package adapter

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cenkalti/backoff/v5"

	"github.com/understudy-ha/understudy/profiler"
)

// message is one on its way through a workflow. One goroutine has it.
type message struct {
	id, workflow string
	state        state
	content
	sending
	origin
	carrying
	progress
	// parts is how many of the workflow's parts in flight are this message's. diverted are the ids of those that are with an on-error, and in the
	// mirror still.
	parts    int
	diverted []string
	// failed: it has been counted as such. suspect: it may be what ends nodes.
	failed, suspect bool
	// retry is the order of an operator to try the message again, nil without; outcome is what its giver is told.
	retry   *retry
	outcome Outcome
}

// content is what a message consists of, and what it can go back to.
type content struct {
	// batches are the message; first is room for the first one, as it usually is alone. held: a snapshot has the same ones, and only
	// the metadata of a produce is set on them, which the next one sets again.
	batches []Batch
	first   [1]Batch
	shared  bool
	// saved is the message after the last service that has finished, as the mirror has it; unsaid: the mirror has not taken that.
	saved        snapshot
	mirrorBehind bool
	// multipart: it has had more than one part. Their numbers, by which receivers know them, can be others when it begins anew.
	multipart bool
	// next is the service that comes next, attempted how many have had the message, those that failed included.
	next, attempted int
	// original is the message as it was received, none if that is not known any more.
	original snapshot
	// forms are those with which the message began. Its batches keep the ids that they have by these.
	forms Forms
}

// sending is what receivers have of a message.
type sending struct {
	// delivered is how many of the batches have been dealt with, offset how many parts they had; partly: so has a part of the next one.
	delivered, offset int
	partly            bool
	// produceTried: a producer was given the message. repeats: its receiver may have it from an earlier attempt. recognized: so may one that knows it
	// again; for an on-error it is a repeat.
	produceTried, possibleDuplicate, maybeDeduplicated bool
}

// origin is where a message has come from, and how its source hears of its end. Both settle and kept are set for a consumer that is
// transient, and for a message that an operator has released while its delivery was open.
type origin struct {
	arrived time.Time
	// settle ends the delivery; nil if there is none, or no longer.
	settle func(context.Context, error) error
	// noRedelivery: no source will deliver it again, so it must be brought to an end here. resumed: it goes on with what the mirror had.
	noRedelivery, resumed bool
	// parked: its delivery waits for an operator, longer than the worker has it.
	parked bool
	// senderError is what the sender is told in place of the answer: an on-error or the store has the message, and does not answer.
	senderError error
	// introduced waits for what the mirror says of it, if that was told of it ahead; nil if not.
	introduced func(context.Context) (done bool, err error)
}

// carrying is what a message has from its worker.
type carrying struct {
	worker *worker
	// ctx is what its steps run under: it ends with the loop's, or when an operator drops the message. leaving is the worker's.
	ctx, leaveCtx context.Context //nolint:containedctx // a message lives as long as one call
	// scope is by which log lines know the message, failures are the pauses after failed ones.
	scope         *profiler.LogScope
	pauses        *backoff.ExponentialBackOff
	workflowWatch stopwatch
	stepWatch     stopwatch
}

// Order of the step events: the workflow begins first, then the services, then the producers.
const (
	orderWorkflow     = 1
	orderFirstService = 2
)

// received is when work on the message began.
func (m *message) received() time.Time {
	if m.workflowWatch.fresh {
		return m.workflowWatch.read.Add(m.workflowWatch.last)
	}
	return time.Now()
}

// settleDelivery settles the delivery, once.
func (m *message) settleDelivery(ctx context.Context, failure error) (err error) {
	settle := m.settle
	m.settle = nil
	if settle == nil {
		return nil
	}
	defer recovered("settling", &err)
	m.stepWatch.fresh = m.stepWatch.fresh && m.noRedelivery // nobody is told then
	return settle(ctx, failure)
}

// stepError is the failure of one step.
type stepError struct {
	step string
	err  error
	// needsRewind: nobody knows what the step has made of the batches.
	needsRewind bool
	// byAgent: an agent refused it, or could not be asked; the step itself has not been tried.
	byAgent bool
}

func (e *stepError) Error() string { return e.step + ": " + e.err.Error() }
func (e *stepError) Unwrap() error { return e.err }

// runToEnd carries the message to its end: done, given to on-error, given back to its source, held, or left in
// the mirror because this node may not go on.
func (l *loop) runToEnd(m *message) {
	defer l.concludeParts(m)
	var err error
	if l.leavesRest.Load() {
		err = l.stopping()
	} else {
		err = l.attempt(m)
	}
	for tries := 1; err != nil && m.noRedelivery && m.retry == nil && !isHandled(err); tries++ {
		if tries >= attemptsBeforeStore {
			if err = l.setAside(m, err); isHandled(err) {
				break
			}
		}
		err = l.attemptAgain(m, err)
	}
	if err != nil && m.drop.Load() != nil && (errors.Is(err, errDropped) || !isHandled(err)) {
		err = l.dropCarried(m)
	}
	l.workflow.joinpoint.endWith(&m.stepWatch, &m.workflowWatch, m.id, l.workflow.cfg.ID, orderWorkflow, m.failed || err != nil)
	switch {
	case err == nil:
		m.pauses.Reset()
	case errors.Is(err, errStored):
		m.pauses.Reset()
	case errors.Is(err, errHeld):
	case errors.Is(err, errLeft):
		if l.workflow.cfg.Pool == 1 && l.receiving.Err() != nil {
			l.leavesRest.Store(true)
		}
		if m.retry != nil {
			l.returnRetry(m, err)
			return
		}
		l.giveBack(m, err)
	case m.noRedelivery: // an operator has sent it, and does not wait for another attempt
		if err := l.hold(m, err.Error()); !errors.Is(err, errHeld) {
			l.returnRetry(m, err)
		}
	default:
		m.outcome = Outcome{State: RetryReturned, Error: err.Error()}
		l.returnToSource(m, err)
	}
}

// attemptsBeforeStore is how often a message that nobody else has goes through a service that fails, before it is set aside:
// with the pauses between them that takes about a minute.
const attemptsBeforeStore = 10

// setAside puts a message that no service will ever take into the failed-message store, so that the others can go on. One
// that has got as far as the producer is right, and waits for it.
func (l *loop) setAside(m *message, failure error) error {
	var failed *stepError
	if l.run.failed == nil || !errors.As(failure, &failed) || failed.step == l.workflow.producer.id {
		return failure
	}
	if err := l.store(m, failed); isHandled(err) {
		return err
	}
	return failure
}

// isHandled says whether what an error is about has been taken care of.
func isHandled(err error) bool {
	return errors.Is(err, errLeft) || errors.Is(err, errHeld) || errors.Is(err, errStored) || errors.Is(err, errDropped)
}

// attemptAgain makes another attempt after a pause, with the message as the mirror has it.
func (l *loop) attemptAgain(m *message, failure error) error {
	pause := m.pauses.NextBackOff()
	l.workflow.log.Warn("a message failed that nobody else has, trying again",
		"message-id", m.id, "error", failure, "pause", pause)
	if !l.sleepWith(m, pause) {
		return l.interrupted(m)
	}
	if err := l.rewind(m); err != nil {
		return l.hold(m, err.Error())
	}
	if returning := partsOf(m.batches[min(m.delivered, len(m.batches)):]) - m.parts; m.partly && returning > 0 {
		l.workflow.counters.parts.enter(m, returning) // they had left, and leave again
	}
	return l.attempt(m)
}

// attempt is one way through what is left of the workflow. It returns nil when the message has come to its
// end, errHeld, errStored, an errLeft, or the failure that no on-error could take.
func (l *loop) attempt(m *message) error {
	err := l.runSteps(m)
	if failure, failed := errors.AsType[*stepError](err); failed {
		l.noteFailure(m, failure)
		err = l.divert(m, failure)
		if err != nil && !isHandled(err) && failure.step == l.workflow.producer.id && !failure.byAgent {
			l.producerFailed(err)
		}
	}
	if err != nil {
		return err
	}
	return l.finish(m)
}

// runSteps takes the message through the services that are left, and to the producer.
func (l *loop) runSteps(m *message) error {
	for m.next < len(l.workflow.services) && len(m.batches) > 0 {
		if err := l.serveWithRetries(m, &l.workflow.services[m.next]); err != nil {
			return err
		}
	}
	if len(m.batches) == 0 {
		return nil // nothing of it is left
	}
	if len(l.workflow.services) == 0 {
		if err := l.askWorkflowAgents(m); err != nil {
			return err
		}
	}
	order := orderFirstService + len(l.workflow.services)
	if err := l.produce(m, l.workflow.producer, order, nil); err != nil {
		return err
	}
	l.workflow.counters.produced.Add(1)
	l.produceFailures.Store(0)
	return nil
}

// mirrorStep tells the mirror what a service has made of the message.
func (l *loop) mirrorStep(m *message, s *serviceStep, now []byte) error {
	if !m.mirrorBehind && bytes.Equal(now, m.saved.encoded) {
		now = nil
	}
	var refused error
	err := l.write(l.ctx, m.id, "stepped", func(ctx context.Context) error {
		err := l.run.mirror.Step(ctx, m.id, s.id, now, s.checkpoint)
		if errors.Is(err, ErrRefused) {
			refused = err
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	m.mirrorBehind = refused != nil // say, it has grown too large
	if m.mirrorBehind && s.checkpoint {
		return &stepError{step: s.id, err: &ContentError{Err: fmt.Errorf("the mirror does not take what it has made: %w", refused)}, needsRewind: true}
	}
	if s.checkpoint {
		m.stepWatch.fresh = false
	}
	return nil
}

// finish says that all is done, to the mirror first.
func (l *loop) finish(m *message) error {
	m.worker.lookAhead()
	m.stepWatch.fresh = m.stepWatch.fresh && l.run.unmirrored
	l.markParents(m.id)
	err := l.writeFirstOrLast(m.id, "done", func(ctx context.Context) error { return l.run.done(ctx, m.id) })
	// If only the workflow stops, the mirror may have heard it.
	if err != nil && (l.ctx.Err() == nil || l.run.halted() != nil || l.writeDoneAgain(m.id) != nil) {
		return err
	}
	m.become(stateDone)
	l.run.splitParts.forget(m.id)
	l.removeFromStore(m)
	l.acknowledge(m)
	return nil
}

// writeDoneAgain tells the mirror once more that a message is done.
func (l *loop) writeDoneAgain(id string) error {
	ctx, cancel := context.WithTimeout(l.run.ctx, l.run.options.Grace/4)
	defer cancel()
	return l.run.write(ctx, l.workflow.log, id, "done", func(ctx context.Context) error { return l.run.done(ctx, id) })
}

func (l *loop) marshal(batches []Batch, forms Forms) (payload []byte, err error) {
	defer recovered("encoding for the mirror", &err)
	return l.run.codec.Marshal(batches, forms)
}

package adapter

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cenkalti/backoff/v5"

	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/profiler"
)

// message is a message on its way through a workflow. One goroutine owns it; others may only use its progress.
type message struct {
	id, workflow string
	state        state
	content
	sending
	origin
	borrowed
	progress
	// parts is this message's share of the workflow's parts in flight. diverted are the ids of its split-off parts that an on-error has
	// taken and that the mirror still has, see concludeParts.
	parts    int
	diverted []string
	// failed says that the message has been counted as failed. suspect says that it may be what crashes nodes, see trial.go.
	failed, suspect bool
	// retry is the operator's order to try the message again, nil without one. outcome is what that operator is told.
	retry   *retry
	outcome Outcome
}

// content is what a message consists of, and what it can go back to.
type content struct {
	// batches are the message. first is the backing array for the usual single batch. shared reports whether a snapshot still refers to
	// these batches: call unshare before changing them. Only the metadata of a produce is set without that, since each produce sets it
	// again.
	batches []Batch
	first   [1]Batch
	shared  bool
	// saved is the message after the last service that has finished. mirrorBehind says that the mirror refused that state, and has an
	// earlier one.
	saved        snapshot
	mirrorBehind bool
	// multipart says that the message has had more than one part. Receivers know parts by their numbers, which can differ when the
	// message begins anew.
	multipart bool
	// next is the index of the next service. attempted is how many services have been given the message, whether they failed or not.
	next, attempted int
	// original is the message as it was received. It is empty if that is not known any more, or would repeat a part that was split off.
	original snapshot
	// forms is the version of the formats that the cluster wrote when the message arrived. It decides the ids of its batches to the end.
	forms Forms
	// firstAttempt is set for a split-off part that a receiver may have under another key; else it is nil.
	firstAttempt *firstAttempt
}

// sending is what receivers have of a message.
type sending struct {
	// delivered is how many of the batches have been dealt with, and offset how many parts they had. partly says that single parts have
	// been dealt with, too.
	delivered, offset int
	partly            bool
	// produceTried says that a producer was given the message in this term. The two flags after it can be set without it: by a takeover.
	produceTried bool
	// These two say whether a receiver may have the message from an earlier attempt:
	//
	//	possibleDuplicate  maybeDeduplicated
	//	false              false              no receiver has it
	//	false              true               a receiver that recognizes repeats may have it: only an on-error needs the mark of a duplicate
	//	true               either             any receiver may have it, and gets the mark
	possibleDuplicate, maybeDeduplicated bool
}

// origin is where a message has come from, and how its source hears of its end. settle and noRedelivery are both set for a transient
// consumer, and for a message that an operator has released while its delivery was open.
type origin struct {
	arrived time.Time
	// settle ends the delivery; nil if there is none, or no longer.
	settle func(context.Context, error) error
	// digest is Delivery.Digest; it does not change while the message is in flights. receipt is what the mirror keeps with the id.
	digest  string
	receipt receipt
	// fault is Delivery.Fault.
	fault error
	// noRedelivery says that no source will deliver the message again, so the engine has to finish it. resumed says that it continues
	// from an entry of the mirror. They are independent: a resumed message whose source has delivered it again can be given back.
	noRedelivery, resumed bool
	// parked says that the delivery stays open until an operator decides, so the message outlives its job.
	parked bool
	// senderError is what the sender gets in place of its answer, when an on-error or the store has the message and does not answer.
	senderError error
	// introduced waits for the mirror's result if lookAhead has introduced the message; else it is nil.
	introduced func(context.Context) (done bool, err error)
}

// borrowed is what a message borrows from its worker.
type borrowed struct {
	worker *worker
	// ctx is what its steps run under: it ends with the loop's, or when an operator drops the message. For leaveCtx see worker.
	ctx, leaveCtx context.Context //nolint:containedctx // a message lives as long as one call
	// scope gives log lines the message's id. pauses are those after failed messages. The stopwatches time the whole workflow and its
	// single steps.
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
	m.stepWatch.fresh = m.stepWatch.fresh && m.noRedelivery // settling such a message takes no time
	return settle(ctx, failure)
}

// stepError is the failure of one step.
type stepError struct {
	step string
	err  error
	// needsRewind says that the step may have left the batches in any state, so they have to be restored from the snapshot.
	needsRewind bool
	// byAgent says that an agent refused the message, or could not be asked. The step itself has not run.
	byAgent bool
}

func (e *stepError) Error() string { return e.step + ": " + e.reason() }
func (e *stepError) Unwrap() error { return e.err }

// reason is the text of the failure. It is bounded, because an error can quote the whole message.
func (e *stepError) reason() string { return redact.ErrorText(e.err) }

// runToEnd carries the message to its end: done, given to an on-error, stored, given back to its source, held, or left in the mirror
// because this node may not continue.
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

// attemptsBeforeStore is how often a message without redelivery goes through a failing service before it is stored. With the pauses
// between them the attempts take about a minute.
const attemptsBeforeStore = 10

// setAside puts a message that a service keeps failing into the failed-message store, so that other messages can continue. A message
// that has reached the producer is sound, and keeps waiting for the receiver.
func (l *loop) setAside(m *message, failure error) error {
	var failed *stepError
	if l.run.options.Failed == nil || !errors.As(failure, &failed) || failed.step == l.workflow.producer.id {
		return failure
	}
	if err := l.store(m, failed); isHandled(err) {
		return err
	}
	return failure
}

// isHandled reports whether an error says that its message has been taken care of: left, held, stored or dropped.
func isHandled(err error) bool {
	return errors.Is(err, errLeft) || errors.Is(err, errHeld) || errors.Is(err, errStored) || errors.Is(err, errDropped)
}

// attemptAgain makes another attempt after a pause, from the message's snapshot.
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
		l.workflow.counters.parts.enter(m, returning) // these parts had left the account, and will leave it again
	}
	return l.attempt(m)
}

// attempt runs the remaining steps once. It returns nil when the message is finished; else errHeld, errStored, an errLeft, or the
// failure that no on-error could take.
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

// runSteps takes the message through the remaining services, and to the producer.
func (l *loop) runSteps(m *message) error {
	if m.fault != nil {
		return &stepError{step: l.workflow.cfg.Consumer.ID, err: m.fault}
	}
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

// mirrorStep records the result of a service in the mirror.
func (l *loop) mirrorStep(m *message, s *serviceStep, now []byte) error {
	if !m.mirrorBehind && bytes.Equal(now, m.saved.encoded) {
		now = nil
	}
	var refused error
	err := l.write(l.ctx, m.id, "stepped", func(ctx context.Context) error {
		err := l.run.Mirror.Step(ctx, m.id, s.id, now, s.checkpoint)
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

// finish records that the message is done: in the mirror first, then at the source.
func (l *loop) finish(m *message) error {
	if err := l.recordResult(m); err != nil {
		return err
	}
	m.worker.lookAhead()
	m.stepWatch.fresh = m.stepWatch.fresh && l.run.Unmirrored
	l.markParents(m.id)
	err := l.writeReceivedOrDone(m.id, "done", func(ctx context.Context) error { return l.run.done(ctx, m.id) })
	// If only the workflow stops, the cancelled write may have been committed, so it is repeated.
	if err != nil && (l.ctx.Err() == nil || l.run.halted() != nil || l.writeDoneAgain(m.id) != nil) {
		return err
	}
	m.become(stateDone)
	l.run.splitParts.forget(m.id)
	l.removeFromStore(m)
	l.acknowledge(m)
	return nil
}

// writeDoneAgain records once more that a message is done, after the workflow's context has ended.
func (l *loop) writeDoneAgain(id string) error {
	ctx, cancel := context.WithTimeout(l.run.ctx, l.run.options.Grace/4)
	defer cancel()
	return l.run.write(ctx, l.workflow.log, id, "done", func(ctx context.Context) error { return l.run.done(ctx, id) })
}

func (l *loop) marshal(batches []Batch, forms Forms) (payload []byte, err error) {
	defer recovered("encoding for the mirror", &err)
	return l.run.adapter.codec.Marshal(batches, forms)
}

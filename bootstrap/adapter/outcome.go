package adapter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/redact"
)

// acknowledge tells the source that the message is safe. It returns false if this node may not do so any more. If the source cannot be
// reached it delivers the message again, and the mirror knows that it is done.
func (l *loop) acknowledge(m *message) bool {
	if m.settle == nil {
		return true
	}
	// Without a mirror and without redelivery no other node will ever have the message, so the gate need not be asked.
	if !l.run.Unmirrored || !m.noRedelivery || l.ctx.Err() != nil {
		if err := l.run.halted(); err != nil {
			l.giveBack(m, err)
			return false
		}
	}
	ctx := l.ctx
	if ctx.Err() != nil { // only this workflow stops
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(l.run.ctx, l.run.options.Grace/4)
		defer cancel()
	}
	if err := m.settleDelivery(ctx, l.explain(m.senderError)); err != nil {
		l.workflow.counters.failure(err)
		l.workflow.log.Warn("the source could not be told that a message is done", "message-id", m.id, "error", err)
	}
	return true
}

// giveBack fails the delivery and leaves the mirror as it is, so that the next master continues with the message. If only this workflow
// stops, there is no next master, and the message is left for the workflow's next start.
func (l *loop) giveBack(m *message, why error) {
	if errors.Is(why, errWorkflowStopping) && l.run.halted() == nil {
		l.leaveForNextStart(m, why)
		return
	}
	l.workflow.log.Info("a message is left as it is", "message-id", m.id, "reason", why)
	if errors.Is(why, ErrRefused) || errors.Is(why, ErrFenced) {
		// This node works still, so the source may be quick to deliver it again.
		l.workflow.counters.failure(why)
		if m.noRedelivery && m.state.isMirrored() {
			l.keepForOperator(m, idleHeld, why.Error()) // else the message would wait until the next takeover
			if m.settle != nil {
				l.run.parked.add(m)
			}
			return
		}
		l.workflow.counters.parts.leave(m, partReturned, m.parts)
		l.pause(m)
	} else if m.state == stateNew && !m.noRedelivery { // only its source has it
		l.workflow.counters.parts.leave(m, partReturned, m.parts)
	}
	l.settleFailed(m, why)
}

// leaveForNextStart ends a message that is not finished when its workflow is stopped, while this node continues to lead.
func (l *loop) leaveForNextStart(m *message, why error) {
	l.workflow.log.Info("a message is given back, as its workflow stops", "message-id", m.id)
	state := cluster.EntryReceived
	if m.state == stateProducing {
		state = cluster.EntryProducing
	}
	out := l.mayBeDelivered(m) || m.state == stateProducing && m.produceTried // only the mirror remembers that
	switch {
	case !m.state.isMirrored():
		l.workflow.counters.parts.leave(m, partReturned, m.parts)
	case m.noRedelivery, out && !l.workflow.source.deliversAgain():
		l.run.backlog.addLeftover(l.entryOf(m, state))
	case out:
		l.run.idle.add(l.entryOf(m, state), idleAwaited)
	default:
		err := l.run.write(l.run.ctx, l.workflow.log, m.id, "released", func(ctx context.Context) error {
			return l.run.Mirror.Release(ctx, m.id)
		})
		if err != nil {
			l.workflow.log.Info("a message is left as it is", "message-id", m.id, "reason", err)
		}
		m.become(stateReturned)
		l.workflow.counters.parts.leave(m, partReturned, m.parts)
	}
	l.settleFailed(m, why)
}

// returnRetry lets a message wait for an operator as it did before it was tried again.
func (l *loop) returnRetry(m *message, why error) {
	m.outcome = Outcome{State: RetryLeft, Error: why.Error()}
	idle := m.retry.idle
	idle.PossibleDuplicate = idle.PossibleDuplicate || m.possibleDuplicate || m.state == stateProducing && m.produceTried
	if idle.status == idleStored {
		l.workflow.counters.parts.leave(m, partStored, m.parts) // they count again when it is tried again
	} else if m.parts > 0 {
		idle.parts = m.parts
	}
	l.run.putBack(idle)
	switch {
	case m.settle == nil:
	case l.run.halted() == nil:
		l.run.parked.add(m)
	default:
		l.settleFailed(m, why)
	}
}

// refuse gives a delivery back that the mirror does not have.
func (l *loop) refuse(m *message, failure error) {
	l.noteFailure(m, &stepError{step: l.workflow.cfg.Consumer.ID, err: failure})
	l.workflow.counters.parts.leave(m, partReturned, m.parts)
	l.pause(m)
	l.settleFailed(m, failure)
}

// rejectUnmirrorable ends a delivery that the mirror will never take, mostly because it is too large. A sender that waits is told at
// once. Any other source has lost the message, or would deliver it again for ever, so the failed-message store gets it.
func (l *loop) rejectUnmirrorable(m *message, why error) {
	failure := &stepError{step: l.workflow.cfg.Consumer.ID, err: why}
	l.noteFailure(m, failure)
	if l.workflow.source.waits() && !l.workflow.source.transient {
		l.workflow.counters.parts.leave(m, partReturned, m.parts)
		l.settleFailed(m, why)
		return
	}
	err := errors.New("there is no failed-message store")
	if l.run.options.Failed != nil {
		err = l.store(m, failure)
	}
	switch {
	case errors.Is(err, errStored):
	case errors.Is(err, errLeft):
		l.giveBack(m, err)
	default:
		l.refuse(m, fmt.Errorf("%w; and %w", why, err))
	}
}

// returnToSource gives a failed message back to its source, which still has it. If the receiver may have it, too, and the source
// delivers it again under the same id, the mirror keeps the entry, so that the next produce is marked.
func (l *loop) returnToSource(m *message, failure error) {
	l.workflow.log.Warn("a message failed and is given back to its source", "message-id", m.id, "error", failure)
	l.pause(m)
	if m.drop.Load() != nil {
		if err := l.dropCarried(m); err != nil {
			l.giveBack(m, err)
		}
		return
	}
	if l.mayBeDelivered(m) && l.workflow.source.deliversAgain() {
		if err := l.halted(); err != nil {
			l.giveBack(m, err)
			return
		}
		l.run.idle.add(l.entryOf(m, cluster.EntryProducing), idleAwaited)
		l.settleFailed(m, failure)
		return
	}
	if m.possibleDuplicate {
		l.run.returned.add(m.id)
	}
	err := l.write(l.ctx, m.id, "released", func(ctx context.Context) error {
		return l.run.Mirror.Release(ctx, m.id)
	})
	if err != nil {
		l.giveBack(m, err)
		return
	}
	m.become(stateReturned)
	l.workflow.counters.parts.leave(m, partReturned, m.parts)
	l.settleFailed(m, failure)
}

// entryOf returns the message as an entry of the mirror.
func (l *loop) entryOf(m *message, state cluster.EntryState) Entry {
	e := l.entryWithoutPayload(m, state)
	e.Payload = l.payload(m)
	e.diverted, m.diverted = m.diverted, nil // the entry's payload may still contain these parts
	return e
}

// entryWithoutPayload is entryOf without the content of the message.
func (l *loop) entryWithoutPayload(m *message, state cluster.EntryState) Entry {
	return Entry{
		Entry: cluster.Entry{
			MessageID: m.id, WorkflowID: l.workflow.cfg.ID, State: state, Step: textAt(m.lastStep.Load()), Received: m.arrived,
			PossibleDuplicate: m.possibleDuplicate || m.state == stateProducing, Receipt: string(m.receipt),
		},
		produceTried: m.produceTried, mirrorBehind: m.mirrorBehind, suspect: m.suspect, parts: m.parts,
	}
}

// pause delays the return of a failed message, since its source may deliver it again at once.
func (l *loop) pause(m *message) { l.sleepWith(m, m.pauses.NextBackOff()) }

// settleFailed fails the delivery. It has time for that even when everything has been cancelled.
func (l *loop) settleFailed(m *message, failure error) {
	if (l.workflow.source.transient || l.workflow.source.waits()) && m.state.isMirrored() && l.mayLeaveWaiting() {
		failure = fmt.Errorf("%w: %w", ErrMirrored, failure)
	}
	ctx, cancel := extended(l.run.ctx, l.run.options.Grace)
	defer cancel()
	if err := m.settleDelivery(ctx, l.explain(failure)); err != nil {
		l.workflow.counters.failure(err)
		l.workflow.log.Warn("a message could not be given back to its source", "message-id", m.id, "error", err)
	}
}

// noteFailure counts a message once, however often it fails.
func (l *loop) noteFailure(m *message, failure error) {
	l.workflow.counters.failure(failure)
	if !m.failed {
		m.failed = true
		l.workflow.counters.failed.Add(1)
	}
}

// divert gives the undelivered rest of a message to the nearest on-error, and to the next one if that fails. The failed-message store,
// if this node has one, comes last: a message must not be lost because the receiver of failed messages is down. An error that is not
// handled (isHandled) names the failures of all of them.
func (l *loop) divert(m *message, failure *stepError) error {
	handlers := l.handlers(m, failure)
	if failure.needsRewind && (len(handlers) > 0 || !m.saved.none()) {
		if err := l.rewind(m); err != nil {
			return l.hold(m, err.Error())
		}
	}
	all := error(failure)
	for _, h := range handlers {
		if m.senderError = nil; l.workflow.source.wantsResult() && !h.answers {
			m.senderError = failure
		}
		err := l.giveTo(h, m, failure)
		if err == nil {
			l.workflow.log.Warn("a message failed and is with on-error",
				"message-id", m.id, "step", failure.step, "error", failure.err, "on-error", h.path())
			m.outcome = Outcome{State: RetryOnError, Error: failure.Error()}
			l.workflow.counters.parts.leave(m, partOnError, m.parts)
			return nil
		}
		if isHandled(err) {
			return err
		}
		all = fmt.Errorf("%w; and on-error failed: %s: %w", all, h.path(), err)
		l.workflow.counters.failure(all)
		l.workflow.log.Error("an on-error has failed", "message-id", m.id, "on-error", h.path(), "error", err)
	}
	return all
}

// handlers are the on-errors that a failed message is given to, one after the other; none if its sender is told of the failure instead.
func (l *loop) handlers(m *message, failure *stepError) []*errorHandler {
	handlers := l.workflow.errorPolicy.handlers
	if l.workflow.errorPolicy.untilSuccess && l.isWaitedFor(m) && !l.workflow.cfg.Retry.Explicit && !IsContent(failure.err) {
		return nil // its sender is told, and sends it again
	}
	if l.run.options.Failed == nil {
		return slices.DeleteFunc(slices.Clone(handlers), func(h *errorHandler) bool { return h.producer == nil })
	}
	if n := len(handlers); n > 0 && handlers[n-1].producer != nil || n == 0 && m.retry != nil && m.retry.stored {
		handlers = append(slices.Clone(handlers), &errorHandler{})
	}
	return handlers
}

func (l *loop) giveTo(h *errorHandler, m *message, failure *stepError) error {
	if h.producer == nil {
		return l.store(m, failure)
	}
	return l.produce(m, h.producer, orderFirstService+len(l.workflow.services)+1, failure)
}

// errHeld marks that a message waits for an operator, and has been taken care of.
var errHeld = errors.New("held for an operator")

// hold keeps the message for an operator, in the mirror and, if there is a delivery, in the source. It returns
// errHeld, or an errLeft.
func (l *loop) hold(m *message, reason string) error {
	reason = redact.Shorten(reason, maxReason)
	l.workflow.log.Error("a message is held for an operator", "message-id", m.id, "reason", reason)
	err := l.write(l.ctx, m.id, "held", func(ctx context.Context) error {
		return l.run.Mirror.Hold(ctx, m.id, reason)
	})
	if err != nil {
		return err
	}
	status := idleHeld
	if m.retry != nil && m.retry.stored {
		status = idleStored
		l.workflow.counters.parts.leave(m, partStored, m.parts)
	}
	l.keepForOperator(m, status, reason)
	m.become(stateHeld)
	m.outcome = Outcome{State: RetryFailedAgain, Error: reason}
	if m.settle != nil {
		l.run.parked.add(m)
	}
	return errHeld
}

// keepForOperator makes a mirrored message idle until an operator decides about it.
func (l *loop) keepForOperator(m *message, status idleStatus, reason string) {
	entry := l.entryOf(m, cluster.EntryHeld)
	entry.Reason = reason
	l.run.putBack(idleMessage{Entry: entry, status: status})
}

// gauge returns the workflow's count of held or of stored messages, whichever this message is in.
func (r *run) gauge(idle idleMessage) *atomic.Int64 {
	u := r.adapter.unit(idle.WorkflowID)
	switch {
	case u == nil:
		return new(atomic.Int64) // its workflow is gone; strays are counted once
	case idle.status == idleStored:
		return &u.counters.stored
	}
	return &u.counters.held
}

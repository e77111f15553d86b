package adapter

import (
	"context"
	"errors"
	"fmt"

	"github.com/cenkalti/backoff/v5"
)

// produce gives the batches to a producer. cause is the failure that sends the message to an on-error, and nil for the workflow's own
// producer.
func (l *loop) produce(m *message, p *producerStep, order int, cause *stepError) error {
	if err := l.mayGoOn(m); err != nil {
		return err
	}
	// gateChecked says that nothing that takes time has happened since the gate was asked.
	gateChecked := true
	if p.messageHook != nil && cause == nil { // agents cannot refuse a message to an on-error
		if err := l.askAgents(m, &p.joinpoint); err != nil {
			return err
		}
	}
	// A produce to an on-error is always recorded. The next master may find the failed step mended, and send the message to the
	// workflow's own receiver as well.
	if (!m.isDeduplicatedBy(p) || cause != nil) && m.state == stateReceived {
		if !l.run.Unmirrored {
			err := l.write(l.ctx, m.id, "producing", func(ctx context.Context) error {
				return l.run.Mirror.Producing(ctx, m.id)
			})
			if err != nil {
				return err
			}
			gateChecked, m.stepWatch.fresh = false, false
		}
		m.become(stateProducing)
	}
	m.setCurrentStep(&p.id)
	defer m.setCurrentStep(nil)
	p.begin(&m.stepWatch)
	var err error
	for err == nil && m.delivered < len(m.batches) {
		parts := m.batches[m.delivered].Parts()
		if err = l.deliver(m, p, cause, gateChecked); err == nil {
			m.delivered++
			m.offset += parts
		}
		gateChecked = false
	}
	if err != nil && !m.isWhole() && !m.isDeduplicatedBy(p) {
		m.possibleDuplicate = true // the receiver has some of it, and the next attempt may begin anew
	}
	p.end(&m.stepWatch, m.id, l.workflow.cfg.ID, order, err != nil)
	return err
}

// producerFailed counts a failure of the producer that no on-error has taken, and restarts the workflow after too many in a row.
func (l *loop) producerFailed(err error) {
	if n := int(l.produceFailures.Add(1)); l.workflow.cfg.Restart.exceeded(n) {
		l.requestRestart(fmt.Errorf("the producer failed %d times in a row, last with: %w", n, err))
	}
}

// deliver produces the next batch, and repeats the parts that the receiver has not got as long as that may help. For cause and
// gateChecked see produce.
func (l *loop) deliver(m *message, p *producerStep, cause *stepError, gateChecked bool) error {
	var wait *backoff.ExponentialBackOff
	numbers := m.numbers(m.delivered, m.offset)
	next := m.offset + len(numbers) // taken now, because numbers shrinks as parts are dealt with
	if known := l.run.splitParts.among(m.id, len(l.workflow.services)+1, numbers); known != nil && cause == nil {
		if numbers = l.leaveOutOfBatch(m, numbers, known); len(numbers) == 0 {
			return nil
		}
	}
	for try := 0; ; try++ {
		if !m.worker.acquireSlot(m.ctx, true) {
			return l.interrupted(m)
		}
		if !gateChecked || try > 0 {
			if err := l.mayGoOn(m); err != nil {
				return err
			}
		}
		var err error
		if m.suspect {
			err = l.produceOnTrial(m, p, cause)
		} else {
			err = l.produceOnce(m, p, cause)
		}
		if err == nil {
			if cause == nil {
				l.workflow.counters.parts.leave(m, partProduced, len(numbers))
			}
			return nil
		}
		if err = l.classifyProduceError(m, p, err); err == nil || !isStepError(err) {
			return err
		}
		failure := err.(*stepError) //nolint:errorlint // classifyProduceError returns it unwrapped
		if cause == nil && l.splits() {
			if failure, err = l.splitRefused(m, &numbers, failure); failure == nil || err != nil {
				return err
			}
		}
		if !refusesAll(failure.err, m.batches[m.delivered].Parts()) {
			m.possibleDuplicate, m.maybeDeduplicated = m.possibleDuplicate || cause != nil || !m.isDeduplicatedBy(p), true
		}
		if cause == nil && !l.shouldRetry(m, failure, try) {
			return l.giveUp(m, numbers, next, failure)
		}
		if cause != nil && try >= l.workflow.cfg.Retry.Max {
			return failure
		}
		if try >= l.workflow.cfg.Retry.Max {
			l.noteFailure(m, failure)
			l.producerFailed(failure)
		}
		if err := l.pauseAfter(m, failure, cause, &wait); err != nil {
			return err
		}
	}
}

// classifyProduceError says what the error of a produce means. It returns a stepError if the receiver has not taken the batch, nil if
// the batch is not needed any more, and else why the message goes no further on this node.
func (l *loop) classifyProduceError(m *message, p *producerStep, err error) error {
	if halted := l.mayGoOn(m); halted != nil {
		return halted
	}
	switch {
	case errors.Is(err, ErrNotSent):
		return l.stopping()
	case m.noRedelivery && errors.Is(err, ErrNobodyWaits):
		l.workflow.log.Warn("a request was replayed, and its answer has nobody to go to", "message-id", m.id, "step", p.id)
		l.workflow.counters.parts.leave(m, partProduced, m.batches[m.delivered].Parts())
		return nil
	case errors.Is(err, ErrFenced):
		l.workflow.log.Error("another node leads, as the receiver knows", "message-id", m.id, "step", p.id, "error", err)
		return left(err)
	}
	return &stepError{step: p.id, err: err}
}

// refusesAll reports whether a receiver certainly has none of a batch's parts, because it refused the content of each. After any other
// error it may have some.
func refusesAll(err error, parts int) bool {
	refused, named := errors.AsType[*PartErrors](err)
	if !named {
		return IsContent(err)
	}
	for i := range parts {
		if !IsContent(refused.Failed[i]) {
			return false
		}
	}
	return true
}

func isStepError(err error) bool {
	_, is := errors.AsType[*stepError](err)
	return is
}

// numbers returns the numbers, from 1, that the parts of a batch have in the message. before is how many parts precede the batch.
func (m *message) numbers(batch, before int) []int {
	numbers := make([]int, m.batches[batch].Parts())
	for i := range numbers {
		numbers[i] = before + i + 1
	}
	return numbers
}

// isDeduplicatedBy reports whether the receiver of a producer recognizes a repeat of the message, even if that has begun anew.
func (m *message) isDeduplicatedBy(p *producerStep) bool { return p.Idempotent() && !m.multipart }

// mayBeDelivered reports whether a receiver, an on-error or the store may have the message or a part of it, so that it is a repeat if
// it begins anew.
func (l *loop) mayBeDelivered(m *message) bool {
	return m.possibleDuplicate || m.maybeDeduplicated || l.run.splitParts.has(m.id)
}

// isWhole reports whether no batch or part of the message has been dealt with yet.
func (m *message) isWhole() bool { return m.delivered == 0 && !m.partly }

// splitRefused sorts the parts of a batch that the receiver has partly refused. Delivered parts are done, parts whose content is at
// fault become messages of their own, and parts that a retry can help stay in the batch. It returns the failure of those that stay, or
// nil.
func (l *loop) splitRefused(m *message, numbers *[]int, failure *stepError) (*stepError, error) {
	parts, named := errors.AsType[*PartErrors](failure.err)
	if !named && (!IsContent(failure.err) || m.isWhole() && len(m.batches) == 1) {
		return failure, nil
	}
	reasons := make([]error, len(*numbers)) // nil: the receiver has it
	var all []failedPart
	for i := range reasons {
		if reasons[i] = failure.err; named {
			reasons[i] = parts.Failed[i]
		}
		if reasons[i] != nil {
			all = append(all, failedPart{PartFailure: PartFailure{Part: i, Err: reasons[i]}})
		}
	}
	if len(all) == 0 { // the error names no part of this batch
		return failure, nil
	}
	if len(all) == len(reasons) && oneKind(all) && m.isWhole() && len(m.batches) == 1 {
		return failure, nil
	}
	m.partly = true
	m.unshare()
	batch := m.batches[m.delivered]
	stays := &PartErrors{Failed: map[int]error{}}
	var rest []int
	removed := map[int][]Batch{}
	for i, reason := range reasons {
		switch {
		case reason == nil:
			l.workflow.counters.parts.leave(m, partProduced, 1)
		case IsContent(reason):
			if err := l.splitOff(m, m.producedPart(i, failure.step), (*numbers)[i], &stepError{step: failure.step, err: reason}); err != nil {
				return nil, err
			}
		default:
			stays.Failed[len(rest)] = reason
			rest = append(rest, (*numbers)[i])
			continue
		}
		removed[i] = nil
	}
	batch.Replace(removed)
	if *numbers = rest; len(rest) == 0 {
		return nil, nil
	}
	return &stepError{step: failure.step, err: stays}, nil
}

// giveUp ends a batch that is not tried again. If nothing of the message has been delivered, the whole message has failed. Else each
// remaining part becomes a message of its own. numbers are the numbers of the batch's parts, and next is how many parts precede the
// next batch.
func (l *loop) giveUp(m *message, numbers []int, next int, failure *stepError) error {
	if !l.splits() || m.isWhole() {
		return failure
	}
	m.unshare()
	parts, named := errors.AsType[*PartErrors](failure.err)
	for {
		for i, number := range numbers {
			own := failure
			if named && parts.Failed[i] != nil {
				own = &stepError{step: failure.step, err: parts.Failed[i]}
			}
			if err := l.splitOff(m, m.producedPart(i, failure.step), number, own); err != nil {
				return err
			}
		}
		if m.delivered+1 == len(m.batches) {
			return nil
		}
		m.delivered++
		m.offset = next
		numbers, named = m.numbers(m.delivered, next), false
		next += len(numbers)
	}
}

func (l *loop) produceOnce(m *message, p *producerStep, cause *stepError) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panicked: %v", r)
		}
	}()
	if cause != nil {
		m.unshare() // the metadata for the on-error must not get into the snapshot
	}
	b := m.batches[m.delivered]
	m.identify(b, p.id, cause != nil)
	b.SetMeta(MetaTerm, l.run.term)
	if m.possibleDuplicate = m.possibleDuplicate || m.producedElsewhere.Load(); m.possibleDuplicate || cause != nil && l.mayBeDelivered(m) {
		b.SetMeta(MetaPossibleDuplicate, "true")
	}
	if cause != nil {
		b.ClearErr()
		dropCredentials(b, l.workflow.exposure.readOnError)
		b.SetMeta(MetaError, cause.reason())
		b.SetMeta(MetaErrorStep, cause.step)
	}
	m.produceTried = true
	m.produces.Store(true)
	ctx := m.ctx
	if l.mayLeave(m, cause) {
		ctx = m.leaveCtx
	}
	if cause != nil {
		ctx = withoutGathering(ctx)
	} else if l.slots != nil {
		ctx = l.withGathering(ctx, m)
	}
	if m.forms < NewestForms {
		ctx = WithForms(ctx, func() Forms { return m.forms })
	}
	limit := l.workflow.cfg.Retry.Timeout
	if limit == 0 {
		return p.Produce(ctx, b)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err = p.Produce(ctx, b); err == nil || ctx.Err() == nil || m.ctx.Err() != nil {
		return err
	}
	late := outOfTime(p.Producer, limit)
	parts, named := errors.AsType[*PartErrors](err)
	if !named || len(parts.Failed) >= b.Parts() {
		return late
	}
	for i, reason := range parts.Failed { // the receiver has the others
		if !IsContent(reason) {
			parts.Failed[i] = late
		}
	}
	return err
}

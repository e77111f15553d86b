package adapter

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cenkalti/backoff/v5"
)

// serveWithRetries runs one service, and repeats it as long as that may help.
func (l *loop) serveWithRetries(m *message, s *serviceStep) error {
	var wait *backoff.ExponentialBackOff
	for try := 0; ; try++ {
		err := l.serve(m, s)
		failure, failed := errors.AsType[*stepError](err)
		if !failed || !l.shouldRetry(m, failure, try) {
			return err
		}
		if err := l.pauseAfter(m, failure, nil, &wait); err != nil {
			return err
		}
		if err := l.rewind(m); err != nil {
			return l.hold(m, err.Error())
		}
	}
}

// serve runs one service, and mirrors its result.
func (l *loop) serve(m *message, s *serviceStep) error {
	if m.suspect {
		defer l.beginTrial(m, s.id)()
	}
	if err := l.mayServe(m, s); err != nil {
		return err
	}
	if err := l.askWorkflowAgents(m); err != nil {
		return err
	}
	if s.messageHook != nil {
		if err := l.askAgents(m, &s.joinpoint); err != nil {
			return err
		}
	}
	m.setCurrentStep(&s.id)
	s.begin(&m.stepWatch)
	made := process(l.workflow.serviceContext(m.attemptContext(s)), s, m.batches, m.shared)
	if l.workflow.errorPolicy.pass {
		made.failed = nil // failed parts continue with their errors on them
	}
	m.setCurrentStep(nil)
	s.end(&m.stepWatch, m.id, l.workflow.cfg.ID, orderFirstService+m.next, made.err != nil || len(made.failed) > 0)
	if made.err != nil || len(made.failed) > 0 {
		// Whatever is cancelled when the gate shuts looks like a failure.
		if halted := l.mayGoOn(m); halted != nil {
			return halted
		}
	}
	if made.err != nil {
		return &stepError{step: s.id, err: made.err, needsRewind: true}
	}
	m.multipart = m.multipart || partsOf(made.batches) > 1
	if known := l.run.splitParts.of(m.id, m.next+1); known != nil {
		l.workflow.counters.parts.change(m, partsOf(made.batches), s.merges)
		l.leaveOut(m, &made, known)
	}
	if made.allFailed() || len(made.failed) > 0 && !l.splits() {
		m.batches, m.shared = made.batches, false
		return &stepError{step: s.id, err: made.reason()}
	}
	l.workflow.counters.parts.change(m, partsOf(made.batches), s.merges)
	if len(made.failed) > 0 {
		if err := l.separateFailed(m, s, &made); err != nil {
			return err
		}
		l.workflow.counters.parts.change(m, partsOf(made.batches), s.merges)
	}
	m.batches, m.shared = made.batches, false
	if len(made.batches) == 0 {
		if len(made.failed) == 0 {
			l.workflow.counters.filtered.Add(1)
		}
		return nil // done is all that the mirror needs to know
	}
	now, err := l.stepSnapshot(m)
	if err != nil {
		return &stepError{step: s.id, err: err, needsRewind: true}
	}
	if !l.run.Unmirrored {
		if err := l.mirrorSnapshot(m, s, now); err != nil {
			return err
		}
		if len(m.diverted) > 0 && !m.mirrorBehind {
			l.concludeParts(m)
		}
	}
	m.saved = now
	m.next++
	m.lastStep.Store(&s.id)
	return nil
}

// mayServe is mayGoOn before a service. It skips the gate, which has to read the clock, for a pure service: that does no harm on a node
// that has just lost its role, and the next step asks.
func (l *loop) mayServe(m *message, s *serviceStep) error {
	agents := s.messageHook != nil || m.next == 0 && l.workflow.joinpoint.messageHook != nil // they run first, and may have any effect
	if s.pure && !agents && l.ctx.Err() == nil && m.drop.Load() == nil {
		return nil
	}
	return l.mayGoOn(m)
}

// result is what a service has made of a message.
type result struct {
	batches []Batch
	// failed are the parts that the service has failed, in their order.
	failed []failedPart
	// err is a failure of the service as a whole. The state of the batches is unknown then.
	err error
}

// failedPart is a part that a service has failed.
type failedPart struct {
	PartFailure
	// batch is the index of the result batch that has the part, given the index of the input batch that it came from. number counts the
	// parts through all result batches, from 1.
	batch, given, number int
}

func (r *result) allFailed() bool {
	return len(r.failed) > 0 && len(r.failed) == partsOf(r.batches) && oneKind(r.failed)
}

// oneKind reports whether a repeat can help either all failed parts or none.
func oneKind(failed []failedPart) bool {
	return !slices.ContainsFunc(failed, func(f failedPart) bool { return IsContent(f.Err) != IsContent(failed[0].Err) })
}

// reason joins the failures.
func (r *result) reason() error {
	if len(r.failed) == 1 {
		return r.failed[0].Err
	}
	all := make([]error, len(r.failed))
	for i, f := range r.failed {
		all[i] = f.Err
	}
	return errors.Join(all...)
}

func partsOf(batches []Batch) (n int) {
	for _, b := range batches {
		n += b.Parts()
	}
	return n
}

// offsets returns how many parts precede each batch, and then the number of all parts.
func offsets(batches []Batch) []int {
	before := make([]int, len(batches)+1)
	for i, b := range batches {
		before[i+1] = before[i] + b.Parts()
	}
	return before
}

// process runs a service over every batch, or over copies if a snapshot shares the batches.
func process(ctx context.Context, s *serviceStep, batches []Batch, shared bool) (r result) {
	defer func() {
		if fault := recover(); fault != nil {
			r = result{err: &ContentError{Err: fmt.Errorf("panicked: %v", fault)}}
		}
	}()
	before, after := 0, 0 // how many parts precede, among those given and those made
	for given, b := range batches {
		if shared {
			b = b.Copy()
		}
		parts := b.Parts() // the service takes the batch over
		made, err := s.Process(withPartsBefore(ctx, before), b)
		before += parts
		if err != nil {
			return result{err: err}
		}
		for i, b := range made {
			for _, f := range b.Failures() {
				r.failed = append(r.failed, failedPart{PartFailure: f, batch: len(r.batches) + i, given: given, number: after + f.Part + 1})
			}
			after += b.Parts()
		}
		if given == 0 {
			r.batches = made
		} else {
			r.batches = append(r.batches, made...)
		}
	}
	return r
}

// replacements collects the arguments of Batch.Replace, by the index of the batch.
type replacements map[int]map[int][]Batch

func (r replacements) add(batch, part int, with []Batch) {
	if r[batch] == nil {
		r[batch] = map[int][]Batch{}
	}
	r[batch][part] = with
}

func (r replacements) apply(batches []Batch) {
	for i, with := range r {
		batches[i].Replace(with)
	}
}

// separateFailed takes the failed parts out of a service's result. A part for which a retry succeeds returns to its place. The others
// become messages of their own.
func (l *loop) separateFailed(m *message, s *serviceStep, made *result) error {
	given := l.savedBatches(m)
	givenBefore, madeBefore := offsets(given), offsets(made.batches)
	changes := replacements{}
	for _, f := range made.failed {
		part := made.batches[f.batch].Part(f.Part)
		before := givenBefore[len(given)] + madeBefore[f.batch] + f.Part // a position that no input part has
		if part.ClearErr(); f.From >= 0 && f.given < len(given) && f.From < given[f.given].Parts() {
			part = given[f.given].Part(f.From) // a step may have changed it before it failed
			before = givenBefore[f.given] + f.From
		}
		again, failure, err := l.retryPart(m, s, part, before, f.Err)
		if err != nil {
			return err
		}
		if failure != nil {
			if !s.pure {
				part.SetMeta(metaFirstAttempt, firstAttempt{step: s.id, messageID: m.id, index: before}.String())
			}
			if err := l.splitOff(m, part, f.number, failure); err != nil {
				return err
			}
			m.original = snapshot{} // the part is in there, too, and would come twice if an operator tried both again
		}
		changes.add(f.batch, f.Part, again)
	}
	changes.apply(made.batches)
	made.batches = slices.DeleteFunc(made.batches, func(b Batch) bool { return b.Parts() == 0 })
	return nil
}

// retryPart repeats a service for one failed part, as long as that may help. before is how many parts the service was given before this
// one.
func (l *loop) retryPart(m *message, s *serviceStep, part Batch, before int, reason error) (made []Batch, failure *stepError, err error) {
	var wait *backoff.ExponentialBackOff
	for try := 0; ; try++ {
		failure = &stepError{step: s.id, err: reason}
		if !l.shouldRetry(m, failure, try) {
			return nil, failure, nil
		}
		if err := l.pauseAfter(m, failure, nil, &wait); err != nil {
			return nil, nil, err
		}
		if err := l.mayGoOn(m); err != nil {
			return nil, nil, err
		}
		r := process(withPartsBefore(l.workflow.serviceContext(m.attemptContext(s)), before), s, []Batch{part}, true)
		switch {
		case r.err == nil && len(r.failed) == 0:
			return r.batches, nil, nil
		case r.err == nil:
			reason = r.reason()
		default:
			if halted := l.mayGoOn(m); halted != nil {
				return nil, nil, halted
			}
			reason = r.err
		}
	}
}

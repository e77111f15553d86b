package adapter

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// errStored marks that a message is in the failed-message store, and has been taken care of.
var errStored = errors.New("in the failed-message store")

// store puts a failed message into the failed-message store: on this node's disk first, then into the mirror, so that it is not lost
// with the node, and only then is its source acknowledged. Any other error than errStored or an errLeft says that it could not be
// stored; nothing has changed then.
func (l *loop) store(m *message, failure *stepError) error {
	if err := l.halted(); err != nil {
		return err
	}
	failed, err := l.failedRecord(m, failure)
	if err != nil {
		return fmt.Errorf("the failed-message store cannot have it: %w", err)
	}
	l.run.storeScan.noteStored(m.id)
	if err := l.run.options.Failed.Put(l.ctx, failed); err != nil {
		if halted := l.halted(); halted != nil {
			return halted
		}
		if m.retry == nil || !m.retry.stored {
			return fmt.Errorf("the failed-message store could not take it: %w", err)
		}
		l.workflow.log.Error("the new failure of a stored message could not be noted", "message-id", m.id, "error", err)
	}
	entry := l.entryWithoutPayload(m, cluster.EntryHeld)
	entry.Reason, entry.Changed = failedReason(failure.step, failure.err.Error(), failed.Attempts), failed.Failed
	mirrored, err := l.mirrorFailed(m.id, entry.Reason)
	if err != nil {
		return err
	}
	l.workflow.log.Warn("a message failed and is in the failed-message store", "message-id", m.id, "step", failure.step,
		"error", failure.err, "attempts", failed.Attempts)
	l.run.idle.put(idleMessage{Entry: entry, status: idleStored, storeOnly: !mirrored})
	l.workflow.counters.stored.Add(1)
	l.workflow.counters.parts.leave(m, partStored, m.parts)
	m.outcome = Outcome{State: RetryFailedAgain, Error: failure.Error()}
	m.become(stateStored)
	l.acknowledge(m)
	return errStored
}

// failedRecord returns the message as the store keeps it: as it was received, if that is known.
func (l *loop) failedRecord(m *message, failure *stepError) (f Failed, err error) {
	f = Failed{
		MessageID: m.id, Channel: l.workflow.channel, Workflow: l.workflow.cfg.ID, ErrorStep: failure.step,
		Error: failure.err.Error(), Received: m.arrived, Failed: time.Now(), Attempts: 1, Term: l.run.Gate.Term(),
		PossibleDuplicate: m.possibleDuplicate || m.state == stateProducing || m.delivered > 0 || l.run.splitParts.has(m.id),
	}
	if m.retry != nil {
		f.Attempts = m.retry.attempts + 1
	}
	from := m.original
	if from.none() {
		from, f.Step = m.saved, textAt(m.lastStep.Load())
	}
	if f.Payload, err = l.encoded(from, m.forms); err == nil && f.Payload == nil {
		err = errors.New("it is not known any more what it was")
	}
	return f, err
}

// mirrorFailed holds a stored message in the mirror, so that no master replays it. It returns false if the mirror refuses, or there is
// none: the entry is then released, and only the store has the message.
func (l *loop) mirrorFailed(id, reason string) (mirrored bool, err error) {
	err = l.write(l.ctx, id, "failed", func(ctx context.Context) error {
		err := l.run.Mirror.Hold(ctx, id, reason)
		if mirrored = err == nil; !errors.Is(err, ErrRefused) {
			return err
		}
		return l.run.release(ctx, id)
	})
	return mirrored, err
}

// failedPrefix begins the reason of a mirrored entry that is a failed message.
const failedPrefix = "failed: "

// maxReason is how long a reason may become; the mirror has a limit of its own, which is higher.
const maxReason = 4096

// attemptsLine begins the last line of such a reason if the message has failed more than once. Older nodes show it as a part of the error.
const attemptsLine = "\nattempt "

func failedReason(step, text string, attempts int) string {
	reason := failedPrefix + step + ": " + text
	if len(reason) > maxReason {
		reason = reason[:maxReason]
	}
	if attempts > 1 {
		reason += attemptsLine + strconv.Itoa(attempts)
	}
	return strings.ToValidUTF8(reason, "?")
}

// mirroredFailure is what the reason of a mirrored entry says about a failed message.
type mirroredFailure struct {
	step, text string
	attempts   int
}

// parseReason is the opposite of failedReason; ok is false for an entry that is held for another reason.
func parseReason(reason string) (f mirroredFailure, ok bool) {
	rest, failed := strings.CutPrefix(reason, failedPrefix)
	f.step, f.text, ok = strings.Cut(rest, ": ")
	f.attempts = 1
	if i := strings.LastIndex(f.text, attemptsLine); i >= 0 {
		if n, err := strconv.Atoi(f.text[i+len(attemptsLine):]); err == nil && n > 1 {
			f.text, f.attempts = f.text[:i], n
		}
	}
	return f, ok && failed
}

// adopt takes over a failed message that only the mirror has: it failed on another node.
func (r *run) adopt(u *unit, e Entry) {
	r.idle.add(e, idleStored)
	u.counters.stored.Add(1)
	channel := u.channel.id
	r.afterStart(func() { r.withStored(e.MessageID, func(ctx context.Context) { r.storeAdopted(ctx, channel, e) }) })
}

// storeAdopted copies a failed message from the mirror into this node's store, or updates its last failure there. The mirror keeps a
// message that the store cannot take.
func (r *run) storeAdopted(ctx context.Context, channel string, e Entry) {
	if r.options.Failed == nil {
		return
	}
	adopted := idleMessage{Entry: e, status: idleStored}.failedMessage().Failed
	if known, err := r.options.Failed.Get(ctx, e.MessageID); err == nil && known.Attempts >= adopted.Attempts {
		r.idle.dropPayload(e.MessageID)
		return
	}
	adopted.Channel = channel
	err := r.options.Failed.Put(ctx, adopted)
	if err != nil {
		r.adapter.log.Error("a failed message of another node could not be stored here, the mirror alone has it",
			"workflow", e.Workflow, "message-id", e.MessageID, "error", err)
		return
	}
	r.idle.dropPayload(e.MessageID)
}

// withStored runs do with the flight of a message entered, if the message is still stored.
func (r *run) withStored(id string, do func(context.Context)) {
	// The takeover may still have the flight for a moment, and so may a retry of an operator.
	if !r.flights.enter(r.receiving, id) {
		return
	}
	defer r.flights.leave(id)
	if r.idle.statusOf(id) == idleStored {
		do(r.receiving)
	}
}

// takeOverStored compares this node's store with entries, the mirror's content at the takeover. The function that it returns removes
// messages that another node has dealt with meanwhile, and gives the mirror those that it has lost. With a mirror this runs after the
// workflows have started, because a disk takes longer to read thousands of messages than a takeover may take.
func (a *Adapter) takeOverStored(r *run, entries map[string]Entry) (settle func()) {
	succeeds := r.Succeeds
	if !r.Unmirrored && a.options.RemoveFinished != nil {
		succeeds = a.options.RemoveFinished(r.receiving) || succeeds
	}
	list, err := r.options.Failed.List(r.receiving)
	if r.receiving.Err() != nil {
		return func() {}
	}
	if err != nil {
		a.log.Error("some messages of the failed-message store cannot be read", "error", err)
	}
	var rest []func()
	for _, f := range list {
		if r.storeScan.hasStored(f.MessageID) {
			continue // it failed just now, and is known
		}
		l := r.loops.get(f.Workflow)
		e, mirrored := entries[f.MessageID]
		if !mirrored && succeeds {
			f.PossibleDuplicate = true
			r.storeScan.noteUnproven(f.MessageID)
		}
		// It was tried again on another node, or its source has delivered it again before this node knew it.
		if mirrored && e.State != cluster.EntryHeld || r.flights.tryEnter(f.MessageID) != nil {
			rest = append(rest, func() { r.background.Go(func() { a.forgetUnlessStored(r, f.MessageID) }) })
			continue
		}
		switch {
		case l == nil && !mirrored && a.unit(f.Workflow) != nil: // it is stopped, and its messages wait
		case l == nil && !mirrored:
			a.strays.Add(1)
		case !mirrored:
			rest = append(rest, func() { r.withStored(f.MessageID, func(context.Context) { a.remirror(l, f) }) })
		}
		r.putStored(idleMessage{Entry: f.entry(), status: idleStored, storeOnly: !mirrored})
		r.flights.leave(f.MessageID)
	}
	close(r.storeScan.listed)
	return func() {
		for _, do := range rest {
			if r.receiving.Err() != nil {
				return
			}
			do()
		}
	}
}

// forgetUnlessStored waits for the end of a message that is under way, and then removes it from the store, unless it has failed again.
func (a *Adapter) forgetUnlessStored(r *run, id string) {
	if !r.flights.enter(r.receiving, id) {
		return
	}
	defer r.flights.leave(id)
	if r.idle.statusOf(id) != idleStored {
		a.forgetStored(r.ctx, r, id)
	}
}

// putStored makes a message idle as a stored one, whatever its status was before.
func (r *run) putStored(idle idleMessage) {
	before, was := r.idle.takeWaiting(idle.MessageID)
	r.idle.put(idle)
	if was {
		r.gauge(before).Add(-1)
		r.partsLeft(before, partStored)
	}
	r.gauge(idle).Add(1)
}

func (a *Adapter) forgetStored(ctx context.Context, r *run, id string) {
	if err := r.options.Failed.Remove(ctx, id); err != nil {
		a.log.Error("a message could not be removed from the failed-message store", "message-id", id, "error", err)
	}
}

// entry is the message as a mirror would hold it, without payload.
func (f *Failed) entry() Entry {
	return Entry{
		MessageID: f.MessageID, Workflow: f.Workflow, State: cluster.EntryHeld, Step: f.Step, Received: f.Received,
		Changed: f.Failed, PossibleDuplicate: f.PossibleDuplicate, Reason: failedReason(f.ErrorStep, f.Error, f.Attempts),
	}
}

// remirror gives the mirror a message that only the store has, unless the mirror knows that it is done.
func (a *Adapter) remirror(l *loop, f Failed) {
	r := l.run
	whole, err := r.options.Failed.Get(r.ctx, f.MessageID)
	if err != nil {
		l.workflow.log.Error("a message of the failed-message store cannot be read", "message-id", f.MessageID, "error", err)
		return
	}
	whole.PossibleDuplicate = f.PossibleDuplicate
	entry := whole.entry()
	entry.Payload = whole.Payload
	done, err := l.intoMirror(r.ctx, entry)
	switch {
	case err != nil:
		return // this node stops leading, and tries again in its next term
	case done:
		a.log.Info("a failed message was finished by another node", "message-id", f.MessageID)
		if idle, found := r.idle.takeWaiting(f.MessageID); found {
			r.gauge(idle).Add(-1)
		}
		a.forgetStored(r.ctx, r, f.MessageID)
		return
	}
	if mirrored, err := l.mirrorFailed(f.MessageID, entry.Reason); err == nil && mirrored {
		r.idle.put(idleMessage{Entry: f.entry(), status: idleStored})
	}
}

// intoMirror puts an entry into the mirror with its step and its marks. The changes travel together: a takeover in between must not
// find half of the entry, which would go through services again, or lack the mark of a duplicate.
func (l *loop) intoMirror(ctx context.Context, e Entry) (done bool, err error) {
	mirror := l.run.Mirror
	introducer, able := mirror.(Introducer)
	first := e
	first.State, first.Step = cluster.EntryReceived, ""
	if e.PossibleDuplicate && e.Step != "" {
		first.State = cluster.EntryProducing
	}
	progress := func(ctx context.Context) error {
		switch {
		case e.Step != "":
			return mirror.Step(ctx, e.MessageID, e.Step, nil, true)
		case e.PossibleDuplicate:
			return mirror.Producing(ctx, e.MessageID)
		}
		return nil
	}
	err = l.run.write(ctx, l.workflow.log, e.MessageID, "received", func(ctx context.Context) error {
		var err, changed error
		if able && (e.Step != "" || e.PossibleDuplicate) {
			answer := introducer.Introduce(ctx, first)
			changed = progress(ctx)
			done, err = answer(ctx)
		} else if done, err = mirror.Receive(ctx, first); err == nil && !done {
			changed = progress(ctx)
		}
		if err != nil || done {
			return err
		}
		if changed == nil && e.Released {
			if changed = l.run.resume(ctx, e.MessageID); errors.Is(changed, ErrRefused) {
				return nil
			}
		}
		return changed
	})
	return done, err
}

// storeScan is the state of the first reading of the failed-message store in a run, which goes on beside the workflows. It is safe for
// concurrent use.
type storeScan struct {
	// listed is closed when all messages of the store are idle messages of the run.
	listed chan struct{}

	mu sync.Mutex
	// storedSince are the messages that this run has stored during the reading. Guarded by mu.
	storedSince map[string]bool
	// unproven are the messages that only this node's store had when the run began, although another node has led since they failed.
	// That node may have finished them. Guarded by mu.
	unproven map[string]bool
}

func (s *storeScan) noteUnproven(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unproven[id] = true
}

// unprovenWarning warns of waiting messages that another node may have finished; nil if there are none.
func (s *storeScan) unprovenWarning(waiting map[string]idleMessage) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	count, first := 0, ""
	for id := range s.unproven {
		if _, waits := waiting[id]; waits {
			if count++; first == "" || id < first {
				first = id
			}
		}
	}
	if count == 0 {
		return nil
	}
	return fmt.Errorf("%d of them, %s for one, were on this node's disk only when it began to lead, and another node has led since they failed: that may "+
		"have finished them, so ask their receivers before you retry them", count, first)
}

// noteStored is called before this run puts a message into the store, which may be read at the same time.
func (s *storeScan) noteStored(id string) {
	select {
	case <-s.listed:
	default:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.storedSince[id] = true
	}
}

func (s *storeScan) hasStored(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.storedSince[id]
}

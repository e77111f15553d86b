package adapter

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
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
	if err := l.run.storeFailed(l.ctx, failed); err != nil {
		if halted := l.halted(); halted != nil {
			return halted
		}
		if m.retry == nil || !m.retry.stored {
			return fmt.Errorf("the failed-message store could not take it: %w", err)
		}
		l.workflow.log.Error("the new failure of a stored message could not be noted", "message-id", m.id, "error", err)
	}
	if err := l.recordResult(m); err != nil {
		return err
	}
	entry := l.entryWithoutPayload(m, cluster.EntryHeld)
	entry.Reason, entry.Changed = failedReason(failure.step, failure.reason(), failed.Attempts), failed.Failed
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
		Error: failure.reason(), Received: m.arrived, Failed: time.Now(), Attempts: 1, Term: l.run.Gate.Term(), Receipt: string(l.result(m)),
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

func (a *Adapter) forgetStored(ctx context.Context, r *run, id string) {
	if err := r.options.Failed.Remove(ctx, id); err != nil {
		a.log.Error("a message could not be removed from the failed-message store", "message-id", id, "error", err)
	}
}

// entry is the message as a mirror would hold it, without payload.
func (f *Failed) entry() Entry {
	return Entry{Entry: cluster.Entry{
		MessageID: f.MessageID, WorkflowID: f.Workflow, State: cluster.EntryHeld, Step: f.Step, Received: f.Received,
		Changed: f.Failed, PossibleDuplicate: f.PossibleDuplicate, Reason: failedReason(f.ErrorStep, f.Error, f.Attempts), Receipt: f.Receipt,
	}}
}

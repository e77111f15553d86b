package adapter

import (
	"context"
	"errors"
	"strings"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// The mirror keeps a receipt with the id of each message that has a Delivery.Digest. By it the engine distinguishes a repeat from another
// message with the same id, and gives a repeat the result of the first delivery. A message without a receipt, such as one that version
// 0.2.0 has finished, matches any digest.

// ErrIDReused is the failure of a delivery whose id belongs to a message with another digest. Nothing was done with the delivery.
var ErrIDReused = errors.New("the id belongs to a message with different content")

// AnyContent is the Delivery.Digest of a message that is identified by its id alone, and whose repeats get the result of the first
// delivery.
const AnyContent = "*"

// receipt is the digest of a message. If its sender was given a failure, a line break and one of the results below follow.
type receipt string

const (
	// resultRefused is followed by the ReasonForSender.
	resultRefused = "refused:"
	resultFailed  = "failed"
)

var errFailedBefore = errors.New("the message is a repeat of one that has failed")

func newReceipt(digest string, failure error) receipt {
	switch {
	case digest == "" || failure == nil:
		return receipt(digest)
	case IsContent(failure):
		return receipt(digest + "\n" + resultRefused + ReasonForSender(failure))
	}
	return receipt(digest + "\n" + resultFailed)
}

func (r receipt) digest() string {
	digest, _, _ := strings.Cut(string(r), "\n")
	return digest
}

// failure returns what the sender of the first delivery was given; nil for success.
func (r receipt) failure() error {
	_, result, failed := strings.Cut(string(r), "\n")
	if reason, refused := strings.CutPrefix(result, resultRefused); refused {
		return &explainedError{reason: reason, err: &ContentError{Err: errFailedBefore}}
	}
	if failed {
		return errFailedBefore
	}
	return nil
}

// differ reports whether two digests are known to be of different content.
func differ(a, b string) bool {
	return a != b && a != "" && b != "" && a != AnyContent && b != AnyContent
}

// rejectIfReused settles a delivery, and returns true, if a message with the same id and another digest is under way or idle.
func (l *loop) rejectIfReused(id, digest string, settle func(context.Context, error) error) bool {
	if digest == "" || !differ(digest, l.run.flights.digestOf(id)) && !differ(digest, l.run.idle.receiptOf(id).digest()) {
		return false
	}
	l.logReused(id)
	l.settleFailed(&message{id: id, origin: origin{settle: settle}}, ErrIDReused)
	return true
}

func (l *loop) logReused(id string) {
	l.workflow.log.Warn("a message is refused because its id belongs to a message with different content", "message-id", id)
}

// answerRepeat settles a delivery whose id the mirror remembers as done.
func (l *loop) answerRepeat(m *message) {
	var first string
	var err error
	if m.digest != "" && l.run.Receipt != nil {
		first, err = l.run.Receipt(l.ctx, m.id)
	}
	switch {
	case err != nil:
		m.senderError = notTaken(err)
		l.workflow.counters.parts.leave(m, partReturned, m.parts)
	case differ(m.digest, receipt(first).digest()):
		m.senderError = ErrIDReused
		l.workflow.counters.parts.leave(m, partReturned, m.parts)
		l.logReused(m.id)
	default:
		m.senderError = receipt(first).failure()
		l.workflow.counters.duplicates.Add(1)
		l.workflow.counters.parts.leave(m, partRepeated, m.parts)
		l.workflow.log.Debug("a message was delivered again that is done", "message-id", m.id)
	}
	l.acknowledge(m)
}

// storedFailure returns the failure for the repeat of a message that is in the failed-message store.
func (l *loop) storedFailure(id string) error {
	if failure := l.run.idle.receiptOf(id).failure(); failure != nil {
		return failure
	}
	if l.workflow.errorPolicy.untilSuccess && !l.workflow.cfg.Retry.Explicit { // it stores refused content only
		return &ContentError{Err: errStored}
	}
	return errStored
}

// result returns the receipt of a message that is about to be stored or finished.
func (l *loop) result(m *message) receipt {
	return newReceipt(m.receipt.digest(), l.explain(m.senderError))
}

// recordResult updates the receipt in the mirror. It writes nothing for a message that succeeds at its first attempt.
func (l *loop) recordResult(m *message) error {
	result := l.result(m)
	if result == m.receipt {
		return nil
	}
	entry := Entry{Entry: cluster.Entry{MessageID: m.id, WorkflowID: l.workflow.cfg.ID, Receipt: string(result)}}
	if m.state.isMirrored() {
		err := l.write(l.ctx, m.id, "receipt", func(ctx context.Context) error {
			_, err := l.run.Mirror.Receive(ctx, entry)
			return err
		})
		if err != nil {
			return err
		}
	}
	m.receipt = result
	return nil
}

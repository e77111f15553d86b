package flow

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Receipt is what the mirror keeps with the id of a message that has a Delivery.Digest. By it the engine distinguishes a repeat from other
// content under the same id, and gives a repeat the result of the first delivery. It is the digest; if the sender got a failure, a line
// break and one of the results below follow. A message without a receipt, such as one that version 0.2.0 has finished, matches any digest.
type Receipt string

const (
	// resultRefused is followed by the ReasonForSender.
	resultRefused = "refused:"
	resultFailed  = "failed"
)

var errFailedBefore = errors.New("the message is a repeat of one that has failed")

func newReceipt(digest string, failure error) Receipt {
	switch {
	case digest == "" || failure == nil:
		return Receipt(digest)
	case component.IsContent(failure):
		return Receipt(digest + "\n" + resultRefused + ports.ReasonForSender(failure))
	}
	return Receipt(digest + "\n" + resultFailed)
}

// Digest returns the Delivery.Digest of the message.
func (r Receipt) Digest() string {
	digest, _, _ := strings.Cut(string(r), "\n")
	return digest
}

// failure returns what the sender of the first delivery was given; nil for success.
func (r Receipt) failure() error {
	_, result, failed := strings.Cut(string(r), "\n")
	if reason, refused := strings.CutPrefix(result, resultRefused); refused {
		return &component.ExplainedError{Err: &component.ContentError{Err: errFailedBefore}, Reason: reason}
	}
	if failed {
		return errFailedBefore
	}
	return nil
}

// Differ reports whether two digests are known to be of different content.
func Differ(a, b string) bool {
	return a != b && a != "" && b != "" && a != ports.AnyContent && b != ports.AnyContent
}

// result returns the receipt of a message that is about to be stored or finished.
func (m *Message) result() Receipt {
	return newReceipt(m.entry.receipt.Digest(), m.policy.explain(m.origin.senderError))
}

// recordResult updates the receipt in the mirror. It writes nothing for a message that succeeds at its first attempt.
func (m *Message) recordResult(then func()) {
	result := m.result()
	if result == m.entry.receipt || !m.entry.stage.isMirrored() {
		m.entry.receipt = result
		then()
		return
	}
	m.await(WriteReceipt{Receipt: result}, func(Event) {
		m.entry.receipt = result
		then()
	})
}

// partError is the failure of a message of which one part has failed. number counts from 1.
type partError struct {
	number int
	err    error
}

func (e *partError) Error() string {
	return fmt.Sprintf("part %d has failed, though the others may have come to their end: %v", e.number, e.err)
}
func (e *partError) Unwrap() error { return e.err }

// maxSenderReason bounds a ReasonForSender, in characters: the mirror keeps it with the id.
const maxSenderReason = 300

// mappingPlace matches the words by which a mapping locates an error in the adapter file.
var mappingPlace = regexp.MustCompile(`failed assignment \(line \d+\): `)

// explain adds the ReasonForSender to a content fault.
func (p *Policy) explain(failure error) error {
	if failure == nil || p.Public == nil || !component.IsContent(failure) {
		return failure
	}
	var reasons []string
	if part, is := errors.AsType[*partError](failure); is {
		reasons = append(reasons, fmt.Sprintf("part %d has failed, and the other parts may have been delivered", part.number))
	}
	if step, is := errors.AsType[*Failure](failure); is && p.Public[step.Step] && !step.Rewind && !step.ByAgent {
		reasons = append(reasons, fmt.Sprintf("%.*s", maxSenderReason, mappingPlace.ReplaceAllString(step.Err.Error(), "")))
	}
	if reasons == nil {
		return failure
	}
	return &component.ExplainedError{Err: failure, Reason: strings.ToValidUTF8(strings.Join(reasons, ": "), "?")}
}

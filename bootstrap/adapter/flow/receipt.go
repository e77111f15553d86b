package flow

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Receipt is what the mirror keeps with the id of a message that has a Delivery.Digest. By it the engine distinguishes a repeat from other
// content under the same id, and gives a repeat the result of the first delivery. It is the digest; after a failure or a reply, a line
// break and one of the results below follow. A message without a receipt, such as one that version 0.2.0 has finished, matches any digest.
//
// The receipt of a request also has its SenderTag: inside a reply, and otherwise in a last line.
type Receipt string

const (
	// resultRefused is followed by the ReasonForSender.
	resultRefused = "refused:"
	resultFailed  = "failed"
	// resultReply is followed by a reply as JSON. Nodes before component.FormatReplies take it for a failure.
	resultReply = "reply:"
	// replyDetail precedes the whole of a reply above maxShortReply bytes, after its short form. It is ledger.ReceiptDetail.
	replyDetail   = "\ndetail:"
	maxShortReply = 200
	// senderLine precedes a SenderTag. Without a result it follows an empty resultReply, which version 0.5.0 takes for a plain success.
	senderLine = "\nsender:"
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

// WithSender adds a tag, which may be empty, to a receipt without a reply.
func (r Receipt) WithSender(sender SenderTag) Receipt {
	if sender == "" || r == "" {
		return r
	}
	if string(r) == r.Digest() {
		r += "\n" + resultReply
	}
	return r + senderLine + Receipt(sender)
}

// cutSender is the inverse of WithSender, except that an empty resultReply stays.
func (r Receipt) cutSender() (Receipt, SenderTag) {
	i := strings.LastIndex(string(r), senderLine)
	if i < 0 {
		return r, ""
	}
	return r[:i], SenderTag(r[i+len(senderLine):])
}

// Sender returns the tag of the first delivery.
func (r Receipt) Sender() SenderTag {
	if made := r.reply(); made != nil {
		return made.Sender
	}
	_, sender := r.cutSender()
	return sender
}

// Digest returns the Delivery.Digest of the message.
func (r Receipt) Digest() string {
	digest, _, _ := strings.Cut(string(r), "\n")
	return digest
}

// failure returns what the sender of the first delivery was given; nil for success.
func (r Receipt) failure() error {
	bare, _ := r.cutSender()
	_, result, failed := strings.Cut(string(bare), "\n")
	if reason, refused := strings.CutPrefix(result, resultRefused); refused {
		return &component.ExplainedError{Err: &component.ContentError{Err: errFailedBefore}, Reason: reason}
	}
	if failed && !strings.HasPrefix(result, resultReply) {
		return errFailedBefore
	}
	return nil
}

// Differ reports whether two digests are known to be of different content.
func Differ(a, b string) bool {
	return a != b && a != "" && b != "" && a != ports.AnyContent && b != ports.AnyContent
}

// reply returns the reply that the sender of the first delivery was given, or nil.
func (r Receipt) reply() (made *reply) {
	_, result, _ := strings.Cut(string(r), "\n")
	text, is := strings.CutPrefix(result, resultReply)
	if short, whole, _ := strings.Cut(text, replyDetail); !is || json.Unmarshal([]byte(cmp.Or(whole, short)), &made) != nil {
		return nil
	}
	return made
}

// KeepsContent reports whether the receipt has the content of a reply.
func (r Receipt) KeepsContent() bool {
	made := r.reply()
	return made != nil && len(made.Content) > 0
}

// result returns the receipt of the message with a reply, which may be nil.
func (m *Message) result(made *reply) Receipt {
	if made == nil || m.facts.Format < component.FormatReplies {
		return newReceipt(m.entry.receipt.Digest(), m.policy.explain(m.origin.senderError)).WithSender(m.entry.receipt.Sender())
	}
	return m.entry.receipt.withReply(*made)
}

func (r Receipt) withReply(made reply) Receipt {
	made.Sender = r.Sender()
	text, _ := json.Marshal(made) // it has only strings and numbers
	detail := ""
	if len(text) > maxShortReply+len(made.Sender) {
		detail = replyDetail + string(text)
		made.omit()
		text, _ = json.Marshal(made)
	}
	return Receipt(r.Digest() + "\n" + resultReply + string(text) + detail)
}

// recordResult updates the receipt in the mirror. A message that succeeds at its first attempt waits for no commit here.
func (m *Message) recordResult(result Receipt, then func()) {
	if result == m.entry.receipt || !m.entry.stage.isMirrored() {
		m.entry.receipt = result
		then()
		return
	}
	m.await(WriteReceipt{Receipt: result, Wait: result.failure() != nil || m.entry.receipt.failure() != nil}, func(Event) {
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

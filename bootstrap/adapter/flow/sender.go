package flow

import (
	"errors"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file decides whether a repeat comes from the sender of the first delivery.

// SenderTag is a ports.Sender as a Receipt has it: its rule, its account and its login, separated by dots. It is empty if the sender is
// unknown, as in the receipts of versions up to 0.5.0.
type SenderTag string

// NewSenderTag returns the tag for the sender of one message. The identity of the cluster and the id salt the digests.
func NewSenderTag(sender ports.Sender, cluster, id string) SenderTag {
	salted := func(d ports.Digest) string { return ports.DigestOf("sender", cluster, id, d.String()).String() }
	const short = 8 // a collision only turns a refusal into an acknowledgement without the reply, or the reverse
	return SenderTag(salted(sender.Rule)[:short] + "." + salted(sender.Account)[:short] + "." + salted(sender.Login))
}

func (t SenderTag) fields() (rule, account, login string) {
	rule, rest, _ := strings.Cut(string(t), ".")
	account, login, _ = strings.Cut(rest, ".")
	return rule, account, login
}

// senderMatch is how the sender of a repeat relates to that of the first delivery.
type senderMatch int

const (
	// senderSame gets the first result.
	senderSame senderMatch = iota
	// senderUnknown and senderUncertain get the status of the first result without its content. For the former no sender is recorded.
	// The latter has another login, but may be the first sender with a new token or signature.
	senderUnknown
	senderUncertain
	// senderOther is refused.
	senderOther
)

func (a admission) matchSender(first Receipt) senderMatch {
	recorded, own := first.Sender(), a.entry.receipt.Sender()
	if recorded == "" && a.origin.anonymous {
		return senderSame
	}
	if recorded == "" || own == "" {
		return senderUnknown
	}
	rule, account, login := own.fields()
	firstRule, firstAccount, firstLogin := recorded.fields()
	switch {
	case login == firstLogin:
		return senderSame
	case rule == firstRule && account != firstAccount:
		return senderOther
	}
	return senderUncertain
}

// rejectOtherSender settles a delivery whose id belongs to the message of another sender.
func (a admission) rejectOtherSender() {
	a.origin.senderError = &component.ExplainedError{Err: component.Content(ports.ErrOtherSender), Reason: ports.ErrOtherSender.Error()}
	a.note(NoteOtherSender, nil)
	a.count(PartReturned, a.parts)
	a.acknowledge(Outcome{Kind: Repeated})
}

// noteSender reports a repeat that is skipped although it may be the message of another sender.
func (a admission) noteSender(first Receipt) {
	if a.matchSender(first) == senderUncertain {
		a.note(NoteOtherLogin, nil)
	}
}

// repeatResult gives the sender of a repeat the result of the first delivery, as far as it may see that.
func (a admission) repeatResult(first Receipt) {
	entitled := a.matchSender(first) == senderSame
	a.origin.senderError = first.failure()
	if explained, is := errors.AsType[*component.ExplainedError](a.origin.senderError); is && !entitled {
		a.origin.senderError = explained.Err // the reason may quote the first request
	}
	r := first.reply()
	if r == nil {
		return
	}
	otherContent := r.Only != "" && r.Only != a.keys.scope.Occurrence
	if otherContent || !entitled {
		r.omit()
	}
	a.origin.reply = r
}

package control

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/audit"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// The commands of the audit trail that act on messages. A retry may have options after its command.
const (
	commandRetry        = "failed retry"
	commandEdit         = "failed edit"
	commandDropFailed   = "failed drop"
	commandRelease      = "inflight release"
	commandFail         = "inflight fail"
	commandDropInflight = "inflight drop"
	commandResend       = "history resend"
)

// waitedForOperator is the evidence of a drop whose message could not have ended in any other way.
const waitedForOperator = "waited for an operator"

// movedReason begins the error of a message that inflight fail has moved.
const movedReason = "moved to the store by an operator"

// messageState is what a master finds of a message after the result of an action was lost. For a resend that message is the copy.
type messageState struct {
	// isInFlight is set if the message continues without an operator, and waiting if it does not. Otherwise the engine lacks it.
	isInFlight bool
	waiting    *adapter.FailedMessage
	// isFinished is set if the mirror has its end. recorded is its outcome in the history.
	isFinished bool
	recorded   ports.Outcome

	// These show which absences are evidence. isOnSameNode is set if this node has the store of the one that has crashed.
	hasMirror, isOnSameNode bool
	// isUnreadable is set if the store cannot read the message. No other field is evidence then.
	isUnreadable bool

	// payload is set for an edit, hasMovedParts for inflight fail, and successor for a member that has become a message.
	payload       []byte
	hasMovedParts bool
	successor     string
}

// lostAction describes an action whose result the next master can find.
type lostAction struct {
	// verdict returns audit.UnderWay if the result is still to come, and audit.Unknown if nothing shows it.
	verdict func(audit.Unresolved, messageState) (outcome, detail string)
	// event is added to the history of the message if the action is done. The history of a retry shows that anyway.
	event string
}

// result is verdict, which it does not call without evidence.
func (a lostAction) result(u audit.Unresolved, m messageState) (outcome, detail string) {
	if m.isUnreadable {
		return audit.Unknown, "the failed-message store cannot read it"
	}
	return a.verdict(u, m)
}

// lostActionOf returns the zero value for any other command.
func lostActionOf(command string) lostAction {
	switch {
	case strings.HasPrefix(command, commandRetry), command == commandRelease:
		return lostAction{verdict: retryVerdict}
	case command == commandDropFailed, command == commandDropInflight:
		return lostAction{dropVerdict, timeline.ActionDrop}
	case command == commandFail:
		return lostAction{failVerdict, timeline.ActionFail}
	case command == commandEdit:
		return lostAction{editVerdict, timeline.ActionEdit}
	case command == commandResend:
		return lostAction{copyVerdict, timeline.ActionResend}
	}
	return lostAction{}
}

const noEvidence = "neither a mirror nor the history shows what has happened to it"

func recordedAs(outcome ports.Outcome) string { return "the history has it as " + string(outcome) }

// hasPassed reports whether a message with this outcome has come to the end of its workflow.
func hasPassed(outcome ports.Outcome) bool {
	return slices.Contains([]ports.Outcome{ports.OutcomeDelivered, ports.OutcomePartial, ports.OutcomeFiltered}, outcome)
}

func retryVerdict(u audit.Unresolved, m messageState) (outcome, detail string) {
	switch {
	case m.isInFlight:
		return audit.UnderWay, ""
	case m.waiting != nil:
		return waitsAs(*m.waiting, u.Began)
	case hasPassed(m.recorded):
		return audit.Done, recordedAs(m.recorded)
	case m.recorded == ports.OutcomeOnError:
		return string(adapter.RetryOnError), recordedAs(m.recorded)
	case m.recorded == ports.OutcomeDropped:
		return string(adapter.RetryDropped), recordedAs(m.recorded)
	case m.isFinished && !cluster.IsMember(u.MessageId):
		return audit.Done, "it has finished, and was probably delivered; the record of its outcome was lost"
	}
	return audit.Unknown, noEvidence
}

// waitsAs returns the result for a message that waits for an operator after a retry that began at a time.
func waitsAs(m adapter.FailedMessage, began time.Time) (outcome, detail string) {
	switch {
	case m.Failed.Failed.After(began) && !m.Held:
		return string(adapter.RetryFailedAgain), m.Cause()
	case m.MayHaveArrived():
		return audit.StillWaiting, "it was interrupted or not started, and a receiver may have it"
	}
	return audit.StillWaiting, "it was interrupted or not started"
}

func dropVerdict(u audit.Unresolved, m messageState) (outcome, detail string) {
	const notDropped = "it was not dropped; "
	isGone := m.isFinished || m.isOnSameNode
	switch {
	case m.isInFlight:
		return audit.Failed, notDropped + "it is still in flight"
	case m.waiting != nil:
		return audit.Failed, notDropped + "it still waits for an operator"
	case m.successor != "":
		return audit.Failed, notDropped + "its queue has passed it on"
	case hasPassed(m.recorded), m.recorded == ports.OutcomeOnError:
		return audit.Failed, notDropped + recordedAs(m.recorded)
	case m.recorded == ports.OutcomeDropped, u.Evidence == waitedForOperator && isGone:
		return audit.Done, "it was dropped"
	case m.isFinished:
		return audit.Unknown, "it has ended, but no record shows whether it was dropped or delivered"
	case m.recorded == ports.OutcomeReturned:
		return audit.Failed, notDropped + recordedAs(m.recorded)
	}
	return audit.Unknown, noEvidence
}

func isMoved(m adapter.FailedMessage) bool { return !m.Held && strings.Contains(m.Error, movedReason) }

func failVerdict(_ audit.Unresolved, m messageState) (outcome, detail string) {
	const notMoved = "it was not moved; "
	switch {
	case m.waiting != nil && isMoved(*m.waiting):
		return audit.Done, "it is among the failed messages"
	case m.hasMovedParts:
		return audit.Done, "its undelivered parts are among the failed messages"
	case m.waiting != nil:
		return audit.Failed, notMoved + "it waits for an operator for another reason"
	case m.isInFlight:
		return audit.Failed, notMoved + "it is still in flight"
	case m.isFinished:
		return audit.Failed, notMoved + "it has ended"
	case m.hasMirror || m.isOnSameNode:
		return audit.Failed, notMoved + "the failed messages lack it"
	}
	return audit.Unknown, noEvidence
}

// editEvidence identifies the content of a part.
func editEvidence(part int, content []byte) string { return fmt.Sprint(part, ":", revision(content)) }

func editVerdict(u audit.Unresolved, m messageState) (outcome, detail string) {
	if m.isInFlight {
		return audit.UnderWay, ""
	}
	parts, err := failedstore.Parts(m.payload)
	if m.payload == nil || err != nil {
		return audit.Unknown, "it is no longer among the failed messages, so its content cannot be compared"
	}
	for i, part := range parts {
		if editEvidence(i, part.Content) == u.Evidence {
			return audit.Done, "the message has the new content"
		}
	}
	return audit.NotSaved, "the message lacks the new content"
}

func copyVerdict(u audit.Unresolved, m messageState) (outcome, detail string) {
	switch {
	case m.isInFlight, m.waiting != nil, m.isFinished, m.recorded != "":
		return audit.Done, sentAsCopy + u.Evidence
	case m.hasMirror:
		return audit.Failed, "no copy was sent"
	}
	return audit.Unknown, "without a mirror, nothing shows whether the copy " + u.Evidence + " was sent"
}

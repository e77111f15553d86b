package control

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/audit"
	auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"
)

func TestVerdictsNeedEvidence(t *testing.T) {
	failedWith := func(text string) *adapter.FailedMessage {
		return &adapter.FailedMessage{Failed: &ports.Failed{Error: text}}
	}
	for name, test := range map[string]struct {
		command, evidence string
		state             messageState
		want              string
	}{
		"the next master has delivered it":      {commandDropInflight, "", messageState{isFinished: true, recorded: ports.OutcomeDelivered}, audit.Failed},
		"the record of its end was lost":        {commandDropInflight, "", messageState{isFinished: true}, audit.Unknown},
		"the store cannot read it":              {commandDropFailed, waitedForOperator, messageState{isOnSameNode: true, isUnreadable: true}, audit.Unknown},
		"it went back to its source":            {commandDropInflight, "", messageState{recorded: ports.OutcomeReturned}, audit.Failed},
		"a member was delivered in a group":     {commandDropInflight, "writer", messageState{isFinished: true, successor: "group"}, audit.Failed},
		"only a drop could end it":              {commandDropFailed, waitedForOperator, messageState{isFinished: true}, audit.Done},
		"the store of a single node lacks it":   {commandDropFailed, waitedForOperator, messageState{isOnSameNode: true}, audit.Done},
		"only the crashed node had it":          {commandDropFailed, waitedForOperator, messageState{}, audit.Unknown},
		"it has failed for another reason":      {commandFail, "", messageState{waiting: failedWith("422")}, audit.Failed},
		"its parts were moved":                  {commandFail, "", messageState{isFinished: true, hasMovedParts: true}, audit.Done},
		"only the crashed node may have it":     {commandFail, "", messageState{}, audit.Unknown},
		"an edited message is being retried":    {commandEdit, "0:digest", messageState{isInFlight: true}, audit.UnderWay},
		"an edited message has ended":           {commandEdit, "0:digest", messageState{isFinished: true}, audit.Unknown},
		"the copy has failed":                   {commandResend, "copy", messageState{waiting: failedWith("422")}, audit.Done},
		"without a mirror, a copy may be lost":  {commandResend, "copy", messageState{}, audit.Unknown},
		"a retry with options is still running": {commandRetry + " --all", "", messageState{isInFlight: true}, audit.UnderWay},
	} {
		u := audit.Unresolved{Command: test.command, Subject: &auditv1.Subject{MessageId: "m", Evidence: test.evidence}}
		if got, detail := lostActionOf(test.command).result(u, test.state); got != test.want {
			t.Errorf("%s: got %s (%s), want %s", name, got, detail, test.want)
		}
	}
}

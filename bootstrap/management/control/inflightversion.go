package control

import (
	"context"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/internal/cluster"
)

const errFlightChanged changedError = "nothing was done: since it was shown, the message has passed a service, has failed or was retried, " +
	"or has another master; look at it again"

// flightVersion returns the version of a message in flight or of a member. Further attempts at its step do not change that. It is empty for
// a message that waits for an operator, which has the version of its plan.
func flightVersion(term cluster.Term, f adapter.Flight) string {
	if f.WaitsForOperator() {
		return ""
	}
	return revision(fmt.Appendf(nil, "%s %q %q %d", term, f.MessageID, f.Step, f.Failures))[:versionDigits]
}

// flightCheck returns the adapter.Supervision.Check for the version of a message that is to be moved or dropped.
func (s *inflightHandler) flightCheck(ctx context.Context, a *adapter.Adapter, shown string) func(string) error {
	if shown == "" {
		return nil
	}
	return func(id string) error {
		f, known := a.Flight(id)
		switch {
		case cluster.IsMember(id):
			f = adapter.Flight{MessageID: id}
		case !known:
			return fmt.Errorf("%w: %q", adapter.ErrNoSuchInFlight, id)
		case f.WaitsForOperator():
			return dropCheck(ctx, a, shown)(id)
		}
		if flightVersion(s.term(), f) != shown {
			return errFlightChanged
		}
		return nil
	}
}

// waitingVersion returns the version of a message that waits for an operator, as failed show has it. It is empty for any other message.
func (s *inflightHandler) waitingVersion(ctx context.Context, id string) string {
	a, err := s.workingAdapter()
	if err != nil {
		return ""
	}
	m, err := a.FailedMessage(ctx, id)
	if err != nil {
		return ""
	}
	return versionedPlan(ctx, a, id, m.Payload, nil, s.records.overtaken(ctx, id)[id]).Version
}

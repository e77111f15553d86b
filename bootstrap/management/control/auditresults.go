package control

import (
	"context"
	"errors"

	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/audit"
	"github.com/understudy-ha/understudy/internal/cluster"
	auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"
)

// messageAudit records what an action does to its messages, including the ends of those that continue after the action has returned.
type messageAudit struct {
	trail *audit.Trail
	entry *auditv1.Entry
	// change is nil until the entry is in the trail.
	change *audit.Change
	// underWay waits for the end of each message that is still under way, by its id.
	underWay map[string]func(context.Context) (adapter.Outcome, error)
}

// auditMessages records an action that is about to be made.
func (s *router) auditMessages(ctx context.Context, entry *auditv1.Entry) *messageAudit {
	return &messageAudit{trail: s.trail, entry: entry, change: s.trail.Open(ctx, entry)}
}

// auditMessage is auditMessages for one message. An id that turns out to name no message gets no entry, because the commands try an
// argument as an id before they resolve it as a prefix or a file name.
func (s *router) auditMessage(ctx context.Context, a *adapter.Adapter, id string, entry *auditv1.Entry) *messageAudit {
	if _, inFlight := a.Flight(id); !inFlight && !cluster.IsMember(id) {
		if _, err := a.FailedMessage(ctx, id); errors.Is(err, ports.ErrNoSuchFailed) {
			return &messageAudit{trail: s.trail, entry: entry}
		}
	}
	return s.auditMessages(ctx, entry)
}

// supervision returns what the adapter needs to apply a check, and to report late ends.
func (m *messageAudit) supervision(check func(id string) error) adapter.Supervision {
	m.underWay = map[string]func(context.Context) (adapter.Outcome, error){}
	return adapter.Supervision{Check: check, UnderWay: func(id string, await func(context.Context) (adapter.Outcome, error)) { m.underWay[id] = await }}
}

// end records the result of an action on one message. refused is the error of the adapter.
func (m *messageAudit) end(ctx context.Context, id string, outcome adapter.Outcome, refused error) {
	if m.change == nil {
		if errors.Is(refused, ports.ErrNoSuchFailed) || errors.Is(refused, adapter.ErrNoSuchInFlight) {
			return
		}
		m.change = m.trail.Open(ctx, m.entry)
	}
	if m.underWay[id] != nil { // an error says only that the action has not ended in time
		outcome.State, refused = adapter.RetryUnderWay, nil
	}
	m.endAll(ctx, []string{id}, []audit.Result{resultOf(0, outcome, refused)})
}

// endAll records the results of the messages with these ids.
func (m *messageAudit) endAll(ctx context.Context, ids []string, results []audit.Result) {
	for i, id := range ids {
		if m.underWay[id] == nil && results[i].Outcome == audit.UnderWay { // it waits in its line, and no later result would replace this one
			results[i].Outcome = audit.Released
		}
	}
	m.change.Report(ctx, results...)
	for i, id := range ids {
		if await := m.underWay[id]; await != nil && results[i].Outcome == audit.UnderWay {
			m.change.Follow(ctx, func(ctx context.Context) audit.Result {
				outcome, refused := await(ctx)
				return resultOf(i, outcome, refused)
			})
		}
	}
}

// doneWith is the outcome of an action that has no other way to succeed.
func doneWith(detail string) adapter.Outcome {
	return adapter.Outcome{State: adapter.RetryDone, Error: detail}
}

func resultOf(index int, outcome adapter.Outcome, refused error) audit.Result {
	if errors.Is(refused, adapter.ErrInDoubt) {
		return audit.Result{Index: index, Outcome: string(adapter.RetryLeft), Detail: reasonOf(refused)}
	}
	if refused != nil {
		return audit.Result{Index: index, Outcome: audit.Refused, Detail: reasonOf(refused)}
	}
	return audit.Result{Index: index, Outcome: string(outcome.State), Detail: auditText(outcome.Error)}
}

// reasonOf returns an error, which may be nil, as the audit trail has it.
func reasonOf(err error) string { return auditText(status.Convert(err).Message()) }

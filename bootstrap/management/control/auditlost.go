package control

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/audit"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/contract"
	auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"
)

// A master that crashes during an action on messages records no results. The next master records them, from the state of each message.
// This file finds that state, and auditverdict.go derives the result.

// completeInterval is how often a master looks at the messages whose results it has yet to record.
const completeInterval = time.Second

// completeAudit records the lost results in each term of this node, until ctx ends.
func (s *historyHandler) completeAudit(ctx context.Context) {
	var open []audit.Unresolved
	hasRead := map[string]bool{}
	for wait.Sleep(ctx, completeInterval) {
		term, leads := s.Leads()
		if !leads {
			continue
		}
		if hasAdopted := s.hasAdopted.Swap(false); hasAdopted || !hasRead[term] {
			var err error
			open, err = s.trail.Unresolved(ctx) // the trail reports a store that fails
			open = slices.DeleteFunc(open, func(u audit.Unresolved) bool { return lostActionOf(u.Command).verdict == nil })
			hasRead = map[string]bool{term: err == nil}
		}
		if a, err := s.workingAdapter(); err == nil && len(open) > 0 {
			open = s.resolve(ctx, a, term, open)
		}
	}
}

// resolve records the results that can be found, and returns the messages whose results are still to come.
func (s *historyHandler) resolve(ctx context.Context, a *adapter.Adapter, term string, open []audit.Unresolved) (pending []audit.Unresolved) {
	states, err := s.statesOf(ctx, a, open)
	if err != nil {
		return open
	}
	if now, leads := s.Leads(); !leads || now != term { // an engine that has stopped lacks every message
		return open
	}
	var results []audit.Result
	for i, u := range open {
		action := lostActionOf(u.Command)
		outcome, detail := action.result(u, states[i])
		if outcome == audit.UnderWay {
			pending = append(pending, u)
			continue
		}
		if outcome == u.Outcome { // an earlier master has found the same
			continue
		}
		results = append(results, audit.Result{Index: i, Outcome: outcome, Detail: auditText("found by " + s.nodeID + " after a takeover or restart: " + detail)})
		switch {
		case outcome != audit.Done || action.event == "":
		case action.event == timeline.ActionResend:
			s.recordCopy(u.Began, u.Who, u.MessageId, u.Evidence)
		default:
			s.recordAction(u.Began, u.Who, action.event, u.MessageId)
		}
	}
	s.trail.Resolve(ctx, open, results)
	return pending
}

// statesOf returns the state of the message that shows the result of each action. It reads the engine, then the mirror, and then the
// history: a message that ends meanwhile is in each of them before it leaves the one before.
func (s *historyHandler) statesOf(ctx context.Context, a *adapter.Adapter, open []audit.Unresolved) ([]messageState, error) {
	states, ids := make([]messageState, len(open)), make([]string, len(open))
	for i, u := range open {
		ids[i] = u.MessageId
		if u.Command == commandResend {
			ids[i] = u.Evidence
		}
		var err error
		if states[i], err = s.engineState(ctx, a, u, ids[i]); err != nil {
			return nil, err
		}
	}
	asking, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	finished, _, err := s.node.Host().Mirror().Finished(asking, ids, contract.HeldMessages{})
	hasMirror := !errors.Is(err, host.ErrNoMirror)
	if err != nil && hasMirror {
		return nil, err
	}
	isFinished, summaries := setOf(finished), s.history.Summaries(ctx, ids)
	for i, id := range ids {
		m := &states[i]
		m.hasMirror, m.isFinished, m.recorded = hasMirror, isFinished[id], ports.Outcome(summaries[id].GetOutcome())
		m.isOnSameNode = open[i].Node == s.nodeID
		if m.isFinished {
			m.waiting, m.isUnreadable = nil, false // the store has yet to remove it
		}
	}
	return states, nil
}

// engineState returns what the engine has of a message.
func (s *historyHandler) engineState(ctx context.Context, a *adapter.Adapter, u audit.Unresolved, id string) (m messageState, err error) {
	if cluster.IsMember(id) {
		return s.memberState(ctx, a, id, u.Evidence)
	}
	if f, known := a.Flight(id); known && !f.WaitsForOperator() {
		return messageState{isInFlight: true}, nil
	}
	waiting, err := a.FailedMessage(ctx, id)
	switch {
	case errors.Is(err, ports.ErrNoSuchFailed):
		return messageState{hasMovedParts: u.Command == commandFail && hasMovedParts(ctx, a, id)}, nil
	case err != nil:
		return messageState{isUnreadable: true}, ctx.Err()
	}
	if m.waiting = &waiting; u.Command == commandEdit && !waiting.Held {
		m.payload, err = a.EditedPayload(ctx, id)
		m.isInFlight = err != nil && !errors.Is(err, ports.ErrNoSuchFailed) // another action has it at the moment
	}
	return m, nil
}

// memberState is engineState for the member of a queue. writer is the message that has written it.
func (s *historyHandler) memberState(ctx context.Context, a *adapter.Adapter, id, writer string) (m messageState, err error) {
	selected := queues.Select([]string{id})
	if !a.EachMember(func(member *queues.Whereabouts) { m.isInFlight = m.isInFlight || selected.Has(member) }) {
		return m, errQueuesNotLoaded
	}
	if !m.isInFlight && s.history != nil {
		m.successor, err = s.history.Successor(ctx, writer, id)
	}
	return m, err
}

// hasMovedParts reports whether an operator has moved the undelivered parts of a message to the failed messages.
func hasMovedParts(ctx context.Context, a *adapter.Adapter, id string) bool {
	failed, _ := a.FailedMessages(ctx) // the error is about messages that are not in the list
	return slices.ContainsFunc(failed, func(m adapter.FailedMessage) bool {
		part, isPart := record.ParsePartID(m.MessageID)
		return isPart && part.Parent == id && isMoved(m)
	})
}

// withDropEvidence adds what dropVerdict needs to the entry for the drop of a message.
func withDropEvidence(ctx context.Context, a *adapter.Adapter, id string, entry *auditv1.Entry) *auditv1.Entry {
	subject := entry.Messages[0]
	if _, writer := a.Member(id); writer != "" {
		subject.Evidence, subject.Hashes = auditID(writer), append(subject.Hashes, ports.ErasureHash(auditID(writer)))
	} else if m, err := a.FailedMessage(ctx, id); err == nil && !m.Held { // a held message can end without an operator, or be lost with the mirror
		if _, isRetriedLater := record.CutPostponed(m.Error); !isRetriedLater {
			subject.Evidence = waitedForOperator
		}
	}
	return entry
}

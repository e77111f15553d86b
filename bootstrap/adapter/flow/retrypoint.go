package flow

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// This file decides where an operator's retry of a failed message begins. The earlier that is, the more a deployment can correct.

// RetryPoint is the version of a failed message that the store gets.
type RetryPoint struct {
	// Step is the last service that Payload has passed; "" if the retry begins at the start.
	Step    string
	Payload []byte
	// Entry replaces the payload in the mirror, so that a retry on another master begins there too. If it is empty, such a retry continues
	// after the last service that was mirrored.
	Entry payload.Snapshot
}

// RetryPoint completes the current request, which is r. splits are all parts that were split off the message, in any attempt.
func (m *Message) RetryPoint(r *Store, splits Splits) (RetryPoint, error) {
	m.payload.Envelope.SentNumbering = m.sentNumbering()
	envelope := m.payload.Envelope.WithoutUncaught()
	version := m.earliestVersion(r)
	if version.IsEmpty() {
		// Mappings of single parts can be repeated without moving the other parts.
		var route string
		version, route = m.payload.Originals.BeforeMappings(splits.Keys())
		if !version.IsEmpty() {
			envelope = m.rewound(envelope, route, version.Step)
		}
	}
	if version.IsEmpty() {
		version = m.payload.Saved()
	}

	encoded, err := m.payload.ForStore(version, &envelope, m.id)
	if err != nil {
		return RetryPoint{}, err
	}
	point := RetryPoint{Step: version.Step, Payload: encoded}
	if m.sharesRetryPoint(point.Step) {
		point.Entry = m.payload.ForHeldEntry(encoded, point.Step)
	}
	return point, nil
}

// earliestVersion returns the first of these versions that applies. It is empty if the retry may repeat only the last mappings.
func (m *Message) earliestVersion(r *Store) payload.Snapshot {
	originals := &m.payload.Originals
	switch {
	case m.mustKeepParts():
		return payload.Snapshot{}
	case !originals.Received().IsEmpty():
		// That is forgotten when a part is split off at a service, a reply is sent, or a credential is dropped. After a takeover it is known
		// only if the mirror had it; see sharesOriginal.
		return originals.Received()
	case m.origin.isFromStore():
		return originals.Resumed()
	case len(m.payload.Envelope.Uncaught) > 0:
		// A producer that takes parts with errors may have failed for another reason. The services that failed them are then not repeated.
		failedBeforeProducer := m.policy.RetriesOriginals && r.Failed.ErrorStep != m.policy.Producer
		if failedBeforeProducer || originals.IsUncaught(r.Reason) {
			return originals.BeforeUncaught()
		}
		return payload.Snapshot{}
	}
	return originals.PartBeforeMappings()
}

// mustKeepParts reports whether a retry has to keep the parts as the services have made them.
func (m *Message) mustKeepParts() bool {
	if len(m.children.known) > 0 { // an earlier version contains the parts that were split off
		return true
	}
	// A receiver identifies parts by their numbers, and a service with an effect may make or fail other parts next time.
	receiverMayHaveParts := m.multipart && m.writes.Whole == ports.MaybeSent && m.at.next == len(m.policy.Services)
	mayRenumber := slices.ContainsFunc(m.policy.Services, func(s Service) bool { return !s.Pure })
	return (receiverMayHaveParts && mayRenumber || m.mayHaveSentNumbered()) && !m.policy.AllNodes
}

// sharesRetryPoint reports whether the mirror gets a retry point after this step.
func (m *Message) sharesRetryPoint(step string) bool {
	if m.facts.Unmirrored || step == m.payload.Saved().Step {
		return false
	}
	startsOverWithoutEffect := step == "" && m.entry.isResumable() && !slices.ContainsFunc(m.policy.Services[:m.at.next], Service.changesServer)
	return m.policy.RetriesOriginals || startsOverWithoutEffect || len(m.payload.Envelope.Uncaught) > 0
}

// sharesOriginal reports whether the mirror gets the message as it was received together with the result of the last of these services,
// in case the message fails on another master.
func (m *Message) sharesOriginal(passed []Service, answersSender bool) bool {
	return m.policy.RetriesOriginals && !answersSender && !slices.ContainsFunc(passed, Service.changesServer)
}

// rewound returns the envelope for the remaining parts of the message, as they were after an earlier step of a recorded route. If parts
// were split off since, the others have moved up, so the following steps get new numbers.
func (m *Message) rewound(e record.Envelope, route, step string) record.Envelope {
	r, _ := record.ParseRoute(route) // the message has passed this step of this route
	next, _ := r.After(step)
	e.Route, e.Lacks = route, slices.Clone(e.Lacks)
	for _, s := range m.at.route.Stations[:m.at.next] {
		kept := slices.ContainsFunc(r.Stations[:next], func(before record.Station) bool { return before.Number == s.Number })
		if len(m.children.known[s.Number].numbers) > 0 && !kept {
			e.Route = r.Renumber(next, m.unusedNumber(route)).String()
			e.Lacks = append(e.Lacks, s.Number)
		}
	}
	return e
}

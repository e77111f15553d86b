package flow

import (
	"bytes"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/plugins/component"
)

// A run is a sequence of new messages, its records, that pass the workflow together and without a Message each. That is possible because
// the requests of a message are known in advance as long as it has one part and all of them succeed:
//
//	Load, Receive, Serve and Save for each service, Consult if Policy.Agents is set, RecordProducing unless the producer is idempotent,
//	Produce, Finish, Acknowledge
//
// A record that has any other result gets its Message after all, which is then given the results so far.

// allowsRuns reports whether a successful message makes only the requests above, and no sender waits for it.
func (p *Policy) allowsRuns() bool {
	isImpure := func(s Service) bool { return !s.Pure }
	hasPlainSource := p.Source.deliversAgain() && !p.Source.Waits() && !p.AllNodes
	return hasPlainSource && p.mayServeEarly() && !slices.ContainsFunc(p.Services, isImpure) && !p.Errors.PassesAny() && p.NotedSends == ""
}

// RunPlan has the requests that are the same for all records of a run. It does not change, and is safe for concurrent use.
type RunPlan struct {
	// Serves has the request for each service.
	Serves []Serve

	basis   Basis
	cluster string
	facts   runFacts
	// received is basis.Envelope as it is recorded, and served that of a result.
	received, served envelopeText
}

// envelopeText is an encoded envelope with the place of its Occurrence.
type envelopeText struct {
	text         []byte
	occurrenceAt int
}

func newEnvelopeText(e record.Envelope) envelopeText {
	text := e.Encode()
	return envelopeText{text, bytes.LastIndex(text, []byte(e.Occurrence))}
}

// RecordEnvelope is what distinguishes the envelopes of records. Served is set for that of a result.
type RecordEnvelope struct {
	Occurrence string
	Trace      component.TraceContext
	Tracked    []uint64
	Served     bool
}

// runFacts are the Facts that a RunPlan depends on.
type runFacts struct {
	format     ports.FormatVersion
	idempotent bool
}

// PlanRun returns the plan for messages whose ids come from their source. It is nil if the format of the cluster has no ports.KeyScope.
func (p *Policy) PlanRun(cluster string, format ports.FormatVersion, idempotent bool) *RunPlan {
	if record.IsPositional(format) {
		return nil
	}
	reception := Reception{Cluster: cluster, Content: func() ports.Digest { return 0 }}
	plan := &RunPlan{basis: p.Identify(&reception, Facts{Format: format, Idempotent: idempotent}), cluster: cluster, facts: runFacts{format, idempotent}}
	served := plan.basis.Envelope
	served.HasOriginal = true
	plan.received, plan.served = newEnvelopeText(plan.basis.Envelope), newEnvelopeText(served)
	k := newKeys("any", &plan.basis.Envelope, format, false)
	for i := range p.Services {
		plan.Serves = append(plan.Serves, Serve{Service: i, Naming: k.naming(p.Route, p.Services[:i+1]), Pieces: p.pieces(i)})
	}
	return plan
}

// IsFor reports whether PlanRun would return the same plan. p may be nil.
func (p *RunPlan) IsFor(cluster string, format ports.FormatVersion, idempotent bool) bool {
	return p != nil && p.cluster == cluster && p.facts == runFacts{format, idempotent}
}

// Format returns the format version of the records.
func (p *RunPlan) Format() ports.FormatVersion { return p.basis.Format }

// Occurrence returns the record.Envelope.Occurrence of a record with this content.
func (p *RunPlan) Occurrence(content ports.Digest) string {
	return occurrenceOfContent(p.cluster, content)
}

// Basis returns what Identify would for a record.
func (p *RunPlan) Basis(occurrence string) Basis {
	b := p.basis
	b.Envelope.Occurrence = occurrence
	return b
}

// AppendEnvelope appends the envelope of a record as it is recorded.
func (p *RunPlan) AppendEnvelope(to []byte, own RecordEnvelope) []byte {
	if own.Tracked != nil || own.Trace != (component.TraceContext{}) {
		e := p.Basis(own.Occurrence).Envelope
		e.Trace, e.Tracked, e.HasOriginal = own.Trace, own.Tracked, own.Served
		return append(to, e.Encode()...)
	}
	common, start := p.received, len(to)
	if own.Served {
		common = p.served
	}
	to = append(to, common.text...)
	copy(to[start+common.occurrenceAt:], own.Occurrence) // all have the same length
	return to
}

// Scope returns the Identity.Scope of the produce of a record.
func (*RunPlan) Scope(id, occurrence string) ports.KeyScope {
	return ports.KeyScope{MessageID: id, Occurrence: occurrence}
}

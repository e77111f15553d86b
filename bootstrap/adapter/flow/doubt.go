package flow

import "github.com/understudy-ha/understudy/bootstrap/adapter/ports"

// A produce to a receiver that removes duplicates is not recorded, and a prompt repeat needs no mark. But an edit changes the key, and
// receivers keep keys only for a limited time. So the doubt is reported to the operator, whose retry or release gets the mark.

// resumeDoubt decides whether an earlier attempt may have made an unrecorded produce. Only a failure says how that attempt ended. The repeat
// can be late if it waited for an operator, or if the producer has not reached its receiver yet, and so does not know its capabilities.
func (m *Message) resumeDoubt(r *Record, e *Envelope) {
	wasIdempotent := m.facts.Idempotent || e.Layout != ""
	m.failures.inDoubt = m.failures.inDoubt || ports.IsInDoubt(r.Reason) || wasIdempotent && !r.HasFailed()
	if m.failures.inDoubt && (m.isResumedByOperator(r) || !m.facts.Idempotent) {
		m.expose(Expirable)
	}
}

// beforeRetry records the doubt ahead of a retry, which may be interrupted at any time. If it fails again, the new reason replaces that
// record. A retry that begins after a service records its produce instead. next gets the record as the mirror should hold it.
func (m *Message) beforeRetry(r Record, next func(held Record)) {
	if !m.facts.Idempotent || m.origin.order.From != InStore || r.Step != "" || r.Exposure() > NotSent {
		next(r)
		return
	}
	r.Expose(Expirable)
	m.await(RecordDoubt{}, func(Event) { next(r) })
}

package flow

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/redact"
)

// A produce to a receiver that removes duplicates is not recorded, and a prompt repeat needs no mark. But an edit changes the key, and
// receivers keep keys only for a limited time. So the doubt is reported to the operator, whose retry or release gets the mark.

// withNotice returns an error text that ends with ports.InDoubtNotice.
func withNotice(text string) string {
	if ports.IsInDoubt(text) {
		return text
	}
	return redact.Shorten(text+ports.InDoubtNotice, redact.MaxError)
}

// Doubt adds to the reason of a failed message that a receiver may have it.
func (r *Record) Doubt() {
	if f, failed := ParseReason(r.Reason); failed {
		f.Text = withNotice(f.Text)
		r.Reason = f.String()
	}
}

// InheritDoubt takes over the doubt of another record of the same failed message.
func (r *Record) InheritDoubt(other *Record) {
	if ports.IsInDoubt(other.Reason) {
		r.Doubt()
	}
}

// MayHaveArrived reports whether an operator has to expect that a receiver has the message.
func (r *Record) MayHaveArrived() bool { return MayBeSent(&r.Entry.Entry) || ports.IsInDoubt(r.Reason) }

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
	if !m.facts.Idempotent || m.origin.order.From != InStore || r.Step != "" || r.MayHaveArrived() {
		next(r)
		return
	}
	r.Doubt()
	m.await(RecordDoubt{}, func(Event) { next(r) })
}

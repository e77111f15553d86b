package flow

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/redact"
)

// A produce to a receiver that removes duplicates is not recorded, and its repeat needs no mark. But an edit changes the key, so the
// operator of a failed message has to know that it may have arrived. The doubt is only reported, and changes no delivery.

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

// beginsInDoubt reports whether an earlier attempt may have made an unrecorded produce. Only a failure says how that attempt ended.
func beginsInDoubt(r *Record, idempotent bool) bool {
	return ports.IsInDoubt(r.Reason) || idempotent && !r.HasFailed()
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

package flow

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/redact"
)

// Exposure answers the question whether a receiver may have a message already. It only rises, and it alone decides the mark
// possible-duplicate. A split-off part has an Exposure of its own.
type Exposure uint8

// The exposures, in rising order. A Return stores their values.
const (
	// NotSent: no receiver has the message.
	NotSent Exposure = iota
	// Deduplicated: only where a repeat is recognised may it have arrived. That is a receiver which removes duplicates, or the engine itself,
	// which leaves out parts that were split off. An on-error has another receiver, and gets the mark.
	Deduplicated
	// Expirable: as Deduplicated, but the receiver may have forgotten the key by now, so it gets the mark. Nothing is recorded for that.
	Expirable
	// MaybeSent: any receiver may have the message, and gets the mark.
	MaybeSent
)

func (m *Message) expose(e Exposure) { m.exposure = max(m.exposure, e) }

// marks reports whether a batch gets the mark possible-duplicate.
func (e Exposure) marks(toOnError bool) bool { return e >= Expirable || e == Deduplicated && toOnError }

// reach is the exposure after a produce that may have arrived. A receiver identifies parts by their numbers, which can differ when a
// message starts over, so it only recognises the repeat of a message with one part.
func (m *Message) reach(toOnError bool) Exposure {
	if m.facts.Idempotent && !m.payload.multipart && !m.keys.otherProducer && !toOnError {
		return Deduplicated
	}
	return MaybeSent
}

// ExposureOf decodes the exposure of an entry. Expirable is a notice in its reason, which operators read and older versions pass on.
func ExposureOf(e *cluster.Entry) Exposure {
	switch {
	case e.PossibleDuplicate, e.State == cluster.EntryProducing:
		return MaybeSent
	case ports.IsInDoubt(e.Reason):
		return Expirable
	}
	return NotSent
}

// Exposure is ExposureOf the entry.
func (r *Record) Exposure() Exposure { return ExposureOf(&r.Entry.Entry) }

// Expose raises the exposure of a record to at least e. The result survives a change of its state.
func (r *Record) Expose(e Exposure) {
	switch f, failed := ParseReason(r.Reason); {
	case e == NotSent:
	case e == MaybeSent, r.Reason == "":
		r.PossibleDuplicate = true
	case failed:
		f.Text = withNotice(f.Text)
		r.Reason = f.String()
	default:
		r.Reason = withNotice(r.Reason)
	}
}

// Merge adds to a record what another record of the same message knows about its receivers.
func (r *Record) Merge(other *Record) { r.Expose(other.Exposure()) }

// withNotice returns an error text that ends with ports.InDoubtNotice.
func withNotice(text string) string {
	if ports.IsInDoubt(text) {
		return text
	}
	return redact.Shorten(text+ports.InDoubtNotice, redact.MaxError)
}

// keptAsSent reports whether a message that is kept for an operator is recorded as MaybeSent. That includes one whose content a producer
// has refused: the producer may have several receivers, and the mirror cannot take its record of the produce back.
func (m *Message) keptAsSent() bool {
	return m.exposure == MaybeSent || m.entry.stage == stageProducing && m.cursor.sentHere
}

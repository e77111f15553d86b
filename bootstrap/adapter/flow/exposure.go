package flow

import "github.com/understudy-ha/understudy/internal/cluster"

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

// exposureOf returns the exposure of a message that continues from an entry. The mirror does not record a produce to a receiver that
// removes duplicates, so with such a producer every entry may have been sent.
func exposureOf(e *cluster.Entry, idempotent bool) Exposure {
	switch {
	case MayBeSent(e):
		return MaybeSent
	case idempotent:
		return Deduplicated
	}
	return NotSent
}

// MayBeSent reports whether the message of an entry has the exposure MaybeSent.
func MayBeSent(e *cluster.Entry) bool {
	return e.PossibleDuplicate || e.State == cluster.EntryProducing
}

// keptAsSent reports whether a message that is kept for an operator is recorded as MaybeSent. That includes one whose content a producer
// has refused: the producer may have several receivers, and the mirror cannot take its record of the produce back.
func (m *Message) keptAsSent() bool {
	return m.exposure == MaybeSent || m.entry.stage == stageProducing && m.cursor.sentHere
}

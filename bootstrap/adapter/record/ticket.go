package record

import (
	"bytes"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// Ticket is the place of a message in a workflow with order-by. It is committed with the reception, and never changes. The parts that are
// split off a message have its ticket. The zero value belongs to a message that was received without order-by.
type Ticket struct {
	// By is the digest of the expression, and Value that of its result. Value is 0 if the message has none. The result itself is not
	// stored, because it may be personal data that a service removes from the content.
	By    ports.Digest `json:"by"`
	Value ports.Digest `json:"value,omitempty"`
	// Number rises in the order of the source.
	Number uint64 `json:"number"`
	// Redelivered is set if the source has reported that a receiver may have the message. The source is acknowledged before any write is
	// recorded, so it will not report that again.
	Redelivered bool `json:"redelivered,omitempty"`
}

// IsZero reports whether the message has no ticket.
func (t Ticket) IsZero() bool { return t.Number == 0 }

// TicketOf returns the ticket in an encoded message. A damaged envelope is reported when the message is loaded.
func TicketOf(codec ports.Codec, payload []byte) Ticket {
	encoded := codec.Envelope(payload)
	if !bytes.Contains(encoded, []byte(`"ticket"`)) { // a takeover asks for every entry
		return Ticket{}
	}
	e, _ := ParseEnvelope(encoded)
	return e.Ticket
}

// Package flow makes every decision about a message: which step comes next, what a failure means, when the source is acknowledged,
// and whether a receiver may have the message already.
//
// It is a pure state machine without I/O, clock, randomness or goroutines, and it never sees a payload. [Message.Step] takes the result
// of the last request and returns effects and the next request. Package worker carries them out.
//
// A Message has the state that lasts. Each phase of the work is a type with the state that ends with it: admission, serving, sending,
// diversion, separation and departure.
package flow

import "fmt"

// Message is the state of one message in one workflow. It is made by [Delivered], [Untaken], [Replayed] or [Retried], and is not safe
// for concurrent use.
type Message struct {
	id       string
	policy   *Policy
	stage    stage
	exposure Exposure
	// parts is this message's share of the parts in flight, see Fate.
	parts int
	keys  keys
	origin
	position
	cursor
	failures
	machine
}

// origin is where a message comes from, and who waits for its end.
type origin struct {
	source *Source
	// open says that a delivery has not been settled yet.
	open bool
	// owned says that no source will deliver the message again, so the engine has to finish it.
	owned bool
	// receipt is what the mirror keeps with the id.
	receipt Receipt
	// senderError is what the sender gets in place of its answer when an on-error or the store has the message.
	senderError error
	// responded says that a service which has finished has made the response that waits to be sent.
	responded bool
	// order is set if an operator has sent the message, separation while it is being split off another message.
	order      *Order
	separation *separation
}

// isWaitedFor reports whether a sender waits for the result of the message, and will send it again if it fails.
func (o *origin) isWaitedFor() bool {
	return o.open && o.source.Waits() && !o.source.Transient
}

// isPatient reports whether neither a sender nor an operator waits for the result of the message.
func (o *origin) isPatient() bool { return o.order == nil && !o.isWaitedFor() }

func (o *origin) isFromStore() bool { return o.order != nil && o.order.Stored }

// ID returns the id of the message.
func (m *Message) ID() string { return m.id }

// Step continues with the result of the last request; the first call gets the result OK. The caller performs the effects in order, and
// then the request. The last request is an [End]. The effects are valid until the next call.
//
// A result that the request does not allow is a bug of the caller. It is reported as [NoteIllegal], and the message is left as it is.
func (m *Message) Step(e Event) ([]Effect, Request) {
	m.effects, m.facts = m.effects[:0], e.Facts
	if !m.request.allows(e.Result) {
		illegal := fmt.Errorf("the request %T has the result %d", m.request, e.Result)
		m.note(NoteIllegal, illegal)
		m.end(Outcome{Kind: Left, Err: illegal})
		return m.effects, m.request
	}
	if e.Facts.SentElsewhere {
		m.expose(MaybeSent)
	}
	if m.interruptible && e.interrupted() {
		m.interrupt(e)
	} else {
		m.then(e)
	}
	return m.effects, m.request
}

// startWith sets what the first Step does.
func (m *Message) startWith(first func()) *Message {
	m.awaitAny(start{}, func(Event) { first() })
	return m
}

// stage is what the mirror has recorded of a message.
type stage uint8

const (
	// stageNew: only its source and its worker have it.
	stageNew stage = iota
	// stageReceived: the mirror has it.
	stageReceived
	// stageProducing: the mirror has recorded that a receiver may get it.
	stageProducing
	// stageEnded: it is done, dropped, stored, held or released. A retry makes a new Message.
	stageEnded
)

// isMirrored reports whether the next master would continue with a message at this stage.
func (s stage) isMirrored() bool { return s == stageReceived || s == stageProducing }

// become moves to a later stage. Any other move is a bug of this package.
func (m *Message) become(next stage) {
	if next <= m.stage {
		m.note(NoteIllegal, fmt.Errorf("stage %d follows stage %d", next, m.stage))
	}
	m.stage = next
}

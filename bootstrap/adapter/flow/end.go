package flow

import (
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// This file has the ways in which the work on a message ends.

// HaltError is why a message is left unfinished.
type HaltError struct {
	Cause error
	// fenced says that a produce had the result Fenced.
	fenced bool
}

// Halt returns the Err of the result Halted.
func Halt(cause error) error { return &HaltError{Cause: cause} }

// Error names the cause.
func (e *HaltError) Error() string { return "not finished here: " + e.Cause.Error() }

// Unwrap returns the cause.
func (e *HaltError) Unwrap() error { return e.Cause }

// finish records that the message is done: in the mirror first, then at the source.
func (m *Message) finish(o Outcome) {
	m.recordResult(func() {
		m.await(Finish{}, func(Event) { m.finished(o) })
	})
}

func (m *Message) finished(o Outcome) {
	m.become(stageEnded)
	if len(m.splitOff) > 0 {
		m.emit(ForgetSplits{})
	}
	if m.isFromStore() {
		m.emit(RemoveStored{})
	}
	m.acknowledge(o)
}

// acknowledge settles the delivery of a message that is safe, and ends it. If the source cannot be reached, it delivers the message
// again, and the mirror recognises the id.
func (m *Message) acknowledge(o Outcome) {
	if !m.open {
		m.conclude(o)
		return
	}
	m.awaitAny(m.acknowledgement(o), func(e Event) {
		if e.Result == Halted {
			m.note(NoteLeft, e.Err)
			m.settleFailed(e.Err)
		}
		m.open = false
		m.conclude(o)
	})
}

// interrupt ends the work after the result Halted or DropOrdered.
func (m *Message) interrupt(e Event) {
	if e.Result == DropOrdered {
		m.conclude(Outcome{Kind: Dropped})
		return
	}
	m.conclude(Outcome{Kind: Left, Err: e.Err})
}

// conclude closes what is open, and does what remains to be done for an outcome.
func (m *Message) conclude(o Outcome) {
	m.close(Close{Span: SpanTrial})
	m.closeProduce()
	switch {
	case m.separation != nil:
		m.concludePart(o)
		return
	case m.stage != stageEnded && (o.Kind == Dropped || o.Kind == Returned && m.facts.Dropping):
		m.drop()
		return
	}
	m.close(Close{Span: SpanWork, Failed: m.failed || o.Kind != Done && o.Kind != Dropped, Left: o.Kind == Left})
	switch {
	case o.Kind == Left && m.order != nil:
		m.putBack(o)
	case o.Kind == Left:
		m.leave(o.Err)
	case o.Kind == Returned && m.owned: // an operator has sent it, and does not wait for another attempt
		m.hold(o.Err.Error())
	case o.Kind == Returned:
		m.returnToSource(o)
	default:
		m.end(o)
	}
}

func (m *Message) end(o Outcome) {
	m.finishParts(o.Kind != Done && o.Kind != OnError && o.Kind != Dropped)
	m.awaitAny(End{Outcome: o}, nil)
}

// drop ends the message as an operator has ordered.
func (m *Message) drop() {
	m.await(Drop{}, func(Event) {
		m.count(PartDropped, m.parts)
		m.emit(ReportDrop{SentHere: m.sentHere, MaybeSent: m.sentHere || m.exposure == MaybeSent})
		m.finished(Outcome{Kind: Dropped})
	})
}

// returnToSource gives a failed message back to its source. If a receiver may have it and the source delivers it again under the same id,
// the mirror keeps the entry, so that the next produce is marked.
func (m *Message) returnToSource(o Outcome) {
	m.note(NoteReturned, o.Err)
	m.awaitAny(Pause{Kind: BeforeReturn}, func(e Event) {
		switch {
		case m.facts.Dropping:
			m.drop()
		case e.Result == Halted:
			m.leave(e.Err)
		case m.exposure > NotSent && m.policy.Source.deliversAgain():
			m.rest(Awaited, "")
			m.giveBack(o.Err, o)
		default:
			if m.exposure == MaybeSent {
				m.emit(RememberReturned{})
			}
			m.awaitAny(Release{}, func(e Event) {
				if e.Result == Halted {
					m.leave(e.Err)
					return
				}
				m.released(o.Err, o)
			})
		}
	})
}

func (m *Message) released(why error, o Outcome) {
	m.become(stageEnded)
	m.count(PartReturned, m.parts)
	m.giveBack(why, o)
}

// leave fails the delivery and changes nothing in the mirror, so that the next master continues with the message.
func (m *Message) leave(why error) {
	o := Outcome{Kind: Left, Err: why}
	halt, isHalt := errors.AsType[*HaltError](why)
	stopsAlone, refused := errors.Is(why, ports.ErrWorkflowStopping), errors.Is(why, ports.ErrRefused) || isHalt && halt.fenced
	if m.owned && (m.stage == stageNew || m.facts.Unmirrored && !stopsAlone && !refused) {
		m.note(NoteLost, why)
	}
	if stopsAlone {
		m.leaveForNextStart(o)
		return
	}
	m.note(NoteLeft, why)
	if !refused {
		if m.stage == stageNew && !m.owned { // only its source has it
			m.count(PartReturned, m.parts)
		}
		if m.exposure == MaybeSent { // a stopping adapter still takes what its senders have sent, and that may be this message again
			m.emit(RememberReturned{})
		}
		m.giveBack(why, o)
		return
	}
	// This node still works, so no takeover may come.
	m.note(NoteError, why)
	if m.owned && m.stage.isMirrored() {
		m.rest(OnHold, why.Error())
		m.park()
		m.end(o)
		return
	}
	m.count(PartReturned, m.parts)
	m.awaitAny(Pause{Kind: BeforeReturn}, func(Event) { m.giveBack(why, o) })
}

// leaveForNextStart ends an unfinished message whose workflow stops while this node continues to lead. The mirror keeps it if no source
// has it, or if a receiver may have it.
func (m *Message) leaveForNextStart(o Outcome) {
	m.note(NoteStopped, nil)
	switch exposed := m.exposure > NotSent && !m.policy.Source.Shared; {
	case !m.stage.isMirrored():
		m.count(PartReturned, m.parts)
	case m.owned, exposed && !m.policy.Source.deliversAgain():
		m.rest(Leftover, "")
	case exposed:
		m.rest(Awaited, "")
	default:
		m.awaitAny(Release{AtStop: true}, func(e Event) {
			if e.Result == Halted {
				m.note(NoteLeft, e.Err)
			}
			m.released(o.Err, o)
		})
		return
	}
	m.giveBack(o.Err, o)
}

// putBack lets a message wait for an operator as it did before it was sent.
func (m *Message) putBack(o Outcome) {
	if m.order.From == InStore {
		m.count(PartStored, m.parts) // they count again at the next retry
	}
	m.emit(PutBack{Duplicate: m.keptAsSent(), Parts: m.parts})
	if errors.Is(o.Err, ports.ErrGateShut) || errors.Is(o.Err, ports.ErrStopping) || errors.Is(o.Err, ports.ErrNotLeading) {
		m.settleFailed(o.Err)
	}
	m.park()
	m.end(o)
}

// park keeps an open delivery until an operator decides.
func (m *Message) park() {
	if m.open {
		m.open = false
		m.emit(Park{})
	}
}

// giveBack fails the delivery and ends the message.
func (m *Message) giveBack(why error, o Outcome) {
	m.settleFailed(why)
	m.end(o)
}

func (m *Message) settleFailed(why error) {
	if !m.open {
		return
	}
	if source := m.policy.Source; (source.Transient || source.Waits()) && m.stage.isMirrored() && m.facts.Continues {
		why = fmt.Errorf("%w: %w", ports.ErrMirrored, why)
	}
	m.open = false
	m.emit(GiveBack{Err: m.policy.explain(why)})
}

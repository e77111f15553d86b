package flow

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// A part that fails while others do not is split off: it becomes a separate message, with an id that is made of its parent's id and its
// place. The mirror still has the parent as it was before the failed step. If the parent starts over, the part may pass that step, and
// would be delivered twice. So the parent leaves it out there.

// separation is the state of a part while its parent waits for it.
type separation struct {
	// patient says that the parent waits until an on-error takes the part. To fail the parent would send its delivered parts again.
	patient bool
	// recorded says that the part has been recorded as split off; withdrawn, that it has returned into its parent since.
	recorded, withdrawn bool
}

// split makes a failed part a message of its own, and offers that to the on-errors. gone is called if the part is not the parent's any
// more, untaken if the parent has failed because it still contains the part.
func (m *Message) split(r SplitOff, f *Failure, gone func(), untaken func(*Failure)) {
	place := PartID{Parent: m.id, Step: m.next + 1, Number: r.Part.Number}
	r.Child = m.newPart(place.String(), f)
	m.await(r, func(e Event) {
		if e.Result == Failed { // its payload cannot be encoded
			untaken(failureOf(f.Step, e.Err))
			return
		}
		o := Outcome{Kind: Repeated}
		if e.Result == OK {
			o = m.takeNoteOf(r.Child, place, f.Step)
		}
		switch o.Kind {
		case Repeated:
			m.count(PartRepeated, 1)
			gone()
		case Left, Dropped:
			m.conclude(o)
		case Returned:
			untaken(&Failure{Step: f.Step, Err: o.Err, Rewind: true})
		default:
			gone()
		}
	})
}

// takeNoteOf updates a parent after the End of its part, and returns the part's outcome.
func (m *Message) takeNoteOf(part *Message, place PartID, step string) Outcome {
	end, _ := part.request.(End)
	if !part.separation.recorded {
		return end.Outcome
	}
	if m.splitOff.AddFailed(place, FailedStep{ID: step}) {
		m.expose(MaybeSent)
	}
	if part.senderError != nil && m.senderError == nil {
		m.senderError = &partError{number: place.Number, err: part.senderError}
	}
	if part.separation.withdrawn {
		m.splitOff.Remove(place)
		m.expose(part.exposure) // an on-error may have it
		return end.Outcome
	}
	m.parts--
	m.expose(Deduplicated)
	if end.Outcome.Kind == OnError && part.stage.isMirrored() {
		m.diverted = append(m.diverted, part.id)
	}
	return end.Outcome
}

// newPart returns the message that a failed part becomes. The mirror gets it first, so that it is not lost with this node.
func (m *Message) newPart(id string, f *Failure) *Message {
	part := newMessage(m.policy, id, nil)
	part.owned, part.parts, part.sizes = true, 1, []int{1}
	part.step, part.next, part.forms = m.step, m.next, m.forms
	part.separation = &separation{patient: m.isPatient()}
	if m.exposure == MaybeSent || ports.IsPartlyDelivered(f.Err) {
		part.expose(MaybeSent)
	}
	return part.startWith(func() {
		r := part.record(cluster.EntryReceived, "")
		r.Released = m.policy.Source.deliversAgain() && !m.policy.HoldOnTakeover && !m.policy.DropOnTakeover // no source knows its id
		part.awaitAny(Insert{Record: r}, func(e Event) { part.inserted(e, f) })
	})
}

func (m *Message) inserted(e Event, f *Failure) {
	switch e.Result {
	case OK:
		m.become(stageReceived)
	case Refused: // for example, it is too large; then the store alone has it
	case Repeat:
		m.end(Outcome{Kind: Repeated})
		return
	default:
		m.end(Outcome{Kind: Left, Err: e.Err})
		return
	}
	m.separation.recorded = true
	m.emit(RecordSplit{Step: f.Step})
	m.noteFailure(f)
	// A part that an on-error takes is not finished here: see finishParts.
	if m.separation.patient {
		m.offerUntilTaken(f, m.end, 0)
		return
	}
	m.divert(f, m.end, func(err error) { m.conclude(Outcome{Kind: Returned, Err: err}) })
}

// concludePart ends a part. One that nothing keeps returns into its parent, and so does one whose parent is dropped.
func (m *Message) concludePart(o Outcome) {
	switch {
	case o.Kind == Stored, o.Kind == Held:
		m.end(o)
		return
	case o.Kind == Left && m.stage.isMirrored() && !m.facts.Dropping:
		m.leave(o.Err)
		return
	}
	m.awaitAny(Withdraw{}, func(e Event) {
		m.separation.withdrawn = true
		m.emit(RecordSplit{Undo: true})
		switch {
		case e.Result == Halted:
			o = Outcome{Kind: Left, Err: e.Err}
		case m.facts.Dropping:
			if o = (Outcome{Kind: Dropped}); m.policy.Errors.HasStore {
				m.emit(RemoveStored{}) // the store may just have taken it
			}
		}
		m.end(o)
	})
}

// finishParts records the parts that an on-error has taken as done. Until the mirror has their parent without them, their entries are how
// the next master knows to leave them out.
func (m *Message) finishParts(contained bool) {
	if len(m.diverted) > 0 {
		m.emit(FinishParts{IDs: m.diverted, Contained: contained})
		m.diverted = nil
	}
}

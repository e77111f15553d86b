package flow

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// A part that fails while others do not is split off: it becomes a separate message, with an id that is made of its parent's id and its
// place. The mirror still has the parent as it was before the failed step. If the parent starts over, the part may pass that step, and
// would be delivered twice. So the parent leaves it out there.

// separation is a failed part on its way to the on-errors, while its parent waits for it.
type separation struct {
	*Message
	place   record.PartID
	failure *Failure
	// patient says that the parent waits until an on-error takes the part. To fail the parent would send its delivered parts again.
	patient bool
	// recorded says that the part has been recorded as split off; withdrawn, that it has returned into its parent since.
	recorded, withdrawn bool
}

// Child is a part that is about to be split off.
type Child struct{ message *Message }

// ID returns the id of the part as a message.
func (c Child) ID() string { return c.message.id }

// With returns the state machine of the part, which has this payload.
func (c Child) With(content *payload.Payload) *Message {
	c.message.payload = content
	return c.message
}

// split makes a failed part a message of its own, and offers that to the on-errors. gone is called if the part is not the parent's any
// more, untaken if the parent has failed because it still contains the part.
func (m *Message) split(r SplitOff, f *Failure, gone func(), untaken func(*Failure)) {
	if m.keepsPartsForRepeat() && !component.IsContent(f.Err) {
		untaken(&Failure{Step: f.Step, Err: f.Err, Rewind: true})
		return
	}
	part := newSeparation(m, r.Part.Number, f)
	r.Child, r.Key = Child{part.Message}, m.at.route.KeyAt(m.at.next)
	m.await(r, func(e Event) {
		if e.Result == Failed { // its payload cannot be encoded
			untaken(failureOf(f.Step, e.Err))
			return
		}
		o := Outcome{Kind: Repeated}
		if e.Result == OK {
			o = part.reportTo(m)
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

// newSeparation makes a message of a failed part. The mirror gets it first, so that it is not lost with this node.
func newSeparation(parent *Message, number int, f *Failure) *separation {
	place, p := record.PartID{Parent: parent.id, Step: parent.at.number(), Number: number}, parent.policy
	s := &separation{Message: newMessage(p, place.String(), nil, nil), place: place, failure: f, patient: parent.origin.waitsForOnError()}
	s.origin.separation, s.origin.owned, s.parts = s, true, 1
	s.at, s.keys, s.writes.Services = parent.at, parent.keys, parent.writes.Services
	if parent.writes.Whole == ports.MaybeSent || ports.IsInconclusive(f.Err) {
		s.expose(ports.MaybeSent)
	}
	s.startWith(func() {
		r := s.record(cluster.EntryReceived, "")
		r.Released = p.Source.deliversAgain() && !p.HoldOnTakeover && !p.DropOnTakeover // no source knows its id
		s.awaitAny(Insert{Record: r}, s.inserted)
	})
	return s
}

func (s *separation) inserted(e Event) {
	switch e.Result {
	case OK:
		s.become(stageReceived)
	case Refused: // for example, it is too large; then the store alone has it
	case Repeat:
		s.end(Outcome{Kind: Repeated})
		return
	default:
		s.end(Outcome{Kind: Left, Err: e.Err})
		return
	}
	s.recorded = true
	s.emit(RecordSplit{Step: s.failure.Step})
	s.noteFailure(s.failure)
	// A part that an on-error takes is not finished here: see finishParts.
	d := diversion{Message: s.Message, failure: s.failure, taken: s.end, untaken: func(err error) { s.conclude(Outcome{Kind: Returned, Err: err}) }}
	if s.patient {
		d.untilTaken(0)
		return
	}
	d.once()
}

// settle ends a part. One that nothing keeps returns into its parent, and so does one whose parent is dropped.
func (s *separation) settle(o Outcome) {
	switch {
	case o.Kind == Stored, o.Kind == Held:
		s.end(o)
		return
	case o.Kind == Left && s.entry.stage.isMirrored() && !s.facts.Dropping:
		s.leave(o.Err)
		return
	}
	s.awaitAny(Withdraw{MaybeSent: s.writes.Whole == ports.MaybeSent}, func(e Event) {
		s.withdrawn = true
		s.emit(RecordSplit{Undo: true})
		switch {
		case e.Result == Halted:
			o = Outcome{Kind: Left, Err: e.Err}
		case s.facts.Dropping:
			if o = (Outcome{Kind: Dropped}); s.policy.Errors.HasStore {
				s.emit(RemoveStored{}) // the store may just have taken it
			}
		}
		s.end(o)
	})
}

// reportTo updates the parent after the End of the part, and returns the part's outcome.
func (s *separation) reportTo(parent *Message) Outcome {
	end, _ := s.request.(End)
	if !s.recorded {
		return end.Outcome
	}
	parent.children.known.Add(s.place, record.FailedStep{ID: s.failure.Step})
	if s.origin.senderError != nil && parent.origin.senderError == nil {
		parent.origin.senderError = &partError{number: s.place.Number, err: s.origin.senderError}
	}
	if s.withdrawn {
		parent.children.known.Remove(s.place)
		parent.expose(s.writes.Whole) // an on-error may have it
		return end.Outcome
	}
	parent.parts--
	parent.children.undelivered = append(parent.children.undelivered, s.place)
	parent.expose(ports.InDoubt)
	if end.Outcome.Kind == OnError && s.entry.stage.isMirrored() {
		parent.children.diverted = append(parent.children.diverted, s.id)
		parent.finishParts(true) // a memo replaces its entry, so that no master gives it to the on-error again
	}
	return end.Outcome
}

// isInterruptedPart reports whether the message is a part that continues after a stop. Its parent continues too, and may have gone to an
// on-error as it was before the split.
func (m *Message) isInterruptedPart() bool {
	return m.at.resumed && record.IsPart(m.id) && !m.origin.isFromStore()
}

// finishParts records the parts that an on-error has taken as done. Until the mirror has their parent without them, the next master
// needs their memos or their entries to leave them out.
func (m *Message) finishParts(contained bool) {
	if len(m.children.diverted) > 0 {
		m.emit(FinishParts{IDs: m.children.diverted, Contained: contained})
		m.children.diverted = nil
	}
}

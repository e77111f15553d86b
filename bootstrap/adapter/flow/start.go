package flow

import (
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// This file has the ways in which the work on a message begins.

// Known is what the table of messages in flight has under the id of a message.
type Known struct {
	// Status is what the message waited for, and Record its record then.
	Status Status
	Record Record
	// Elsewhere says that the record belongs to another workflow, which shares the source.
	Elsewhere bool
	// Returned says that the message went back to its sender although a receiver may have it.
	Returned bool
	Splits   Splits
}

// Arrival describes a delivery.
type Arrival struct {
	ID, Digest string
	Parts      int
	// Fault is Delivery.Fault.
	Fault error
	// Open says that the delivery has to be settled.
	Open bool
	// Redelivered is Delivery.Redelivered.
	Redelivered bool
}

// Order is the order of an operator to continue with a message.
type Order struct {
	// From is the status that the message had. Stored says that the store has it, and Attempts how often it has failed.
	From     Status
	Stored   bool
	Attempts int
	// Release says that the order ends a hold.
	Release bool
}

var (
	errOtherWorkflow = errors.New("another workflow has begun with it")
	errStored        = errors.New("in the failed-message store")
)

const reasonNoSource = "the message is a streamed file, and that file is gone or has changed; " +
	"the message continues if the file returns unchanged, otherwise drop it"

// Continues reports whether a delivery of the message ends its wait.
func (k *Known) Continues() bool {
	return !k.Elsewhere && (k.Status == Awaited || k.Status == OnHold && k.Record.Reason == reasonNoSource)
}

// NotTaken is the failure of a delivery that the mirror has never been offered, so that its sender can safely send it again.
func NotTaken(why error) error { return fmt.Errorf("%w (%w)", ports.ErrNotTaken, why) }

func newMessage(p *Policy, id string, splits Splits) *Message {
	m := &Message{id: id, policy: p}
	m.effects = make([]Effect, 0, 4)
	m.inheritSplits(splits)
	return m
}

func arrived(p *Policy, a Arrival, splits Splits) *Message {
	m := newMessage(p, a.ID, splits)
	m.open, m.owned, m.receipt, m.fault = a.Open, p.Source.Transient, Receipt(a.Digest), a.Fault
	return m
}

// Delivered begins with a delivery.
func Delivered(p *Policy, a Arrival, known *Known) *Message {
	m := arrived(p, a, known.Splits)
	if known.Returned || a.Redelivered {
		m.expose(MaybeSent)
	}
	if known.Status == NotWaiting {
		return m.startWith(m.accept)
	}
	return m.startWith(func() { m.recognize(a.Parts, known) })
}

// recognize continues with a delivery whose id waits in the table.
func (m *Message) recognize(parts int, known *Known) {
	if known.Continues() {
		if known.Status == OnHold {
			m.await(Resume{Step: known.Record.Step}, func(Event) { m.resume(&known.Record) })
			return
		}
		if known.Record.Payload == nil { // it could not be encoded
			m.expose(MaybeSent)
			m.parts, m.mirrored = known.Record.Parts, payloadUnknown
			m.accept()
			return
		}
		m.resume(&known.Record)
		return
	}
	m.count(PartReceived, parts)
	if !known.Status.ForOperator() {
		m.count(PartReturned, parts)
		m.note(NoteOtherWorkflow, nil)
		m.giveBack(errOtherWorkflow, Outcome{Kind: Returned, Err: errOtherWorkflow})
		return
	}
	m.count(PartRepeated, parts)
	if known.Status == InStore && !known.Elsewhere {
		m.note(NoteAlreadyStored, nil)
		if m.policy.Source.Sender == SenderWantsResult {
			m.senderError = m.storedFailure(Receipt(known.Record.Receipt))
		}
		m.acknowledge(Outcome{Kind: Repeated})
		return
	}
	m.note(NoteAlreadyHeld, nil)
	if !m.acknowledgesEarly() {
		m.park()
	}
	m.acknowledge(Outcome{Kind: Repeated})
}

// storedFailure returns the failure for the repeat of a message that is in the store.
func (m *Message) storedFailure(first Receipt) error {
	if failure := first.failure(); failure != nil {
		return failure
	}
	if m.policy.Endless() { // such a workflow stores only refused content
		return &ports.ContentError{Err: errStored}
	}
	return errStored
}

func (m *Message) acknowledgesEarly() bool {
	return m.policy.Source.EarlyAck && (m.policy.Source.AlwaysEarly || m.facts.Standby)
}

// accept commits a new message to the mirror.
func (m *Message) accept() {
	m.await(Load{}, func(e Event) {
		if e.Result == Failed {
			m.refuse(e.Err)
			return
		}
		m.loaded(e.Content)
		p := m.policy
		ahead := p.Windowed || len(p.Services) == 0 && !p.Agents
		m.awaitAny(Receive{Producing: ahead && !m.facts.Idempotent}, m.received)
	})
}

// loaded counts the parts of the payload that are not in the account yet.
func (m *Message) loaded(c Content) {
	m.sizes, m.forms, m.byReference = c.Sizes, c.Forms, c.ByReference
	m.multipart = m.multipart || sum(c.Sizes) > 1
	m.count(PartReceived, max(0, sum(c.Sizes)-m.parts))
}

func (m *Message) received(e Event) {
	switch {
	case e.Result == Repeat:
		m.answerRepeat()
	case e.Result == Refused:
		m.rejectUnmirrorable(e.Err)
	case e.Result == OK && e.Producing:
		m.become(stageProducing)
		m.acknowledgeEarly()
	case e.Result == OK:
		m.become(stageReceived)
		m.acknowledgeEarly()
	case m.owned:
		m.receiveAtStop(e.Err)
	case e.Attempted:
		m.leave(e.Err)
	default:
		m.leave(NotTaken(e.Err))
	}
}

// acknowledgeEarly begins the work, and acknowledges the source before that if the policy says so.
func (m *Message) acknowledgeEarly() {
	if !m.acknowledgesEarly() {
		m.work()
		return
	}
	m.await(Acknowledge{}, func(Event) {
		m.open, m.owned = false, true
		m.work()
	})
}

// receiveAtStop commits a message that only this node has although its workflow stops, and leaves it.
func (m *Message) receiveAtStop(why error) {
	m.awaitAny(ReceiveAtStop{}, func(e Event) {
		switch e.Result {
		case OK:
			m.become(stageReceived)
		case Repeat:
			m.owned = false
		}
		m.leave(why)
	})
}

// Untaken begins with a delivery that no worker takes, because the workflow stops. With keep, the source cannot deliver it again, and the
// mirror gets it.
func Untaken(p *Policy, a Arrival, why error, keep bool) *Message {
	m := arrived(p, a, nil)
	m.owned = keep
	return m.startWith(func() {
		if !keep {
			m.leave(why)
			return
		}
		m.await(Load{}, func(e Event) {
			if e.Result == Failed {
				m.leave(why)
				return
			}
			m.loaded(e.Content)
			m.receiveAtStop(why)
		})
	})
}

// answerRepeat settles a delivery whose id the mirror remembers as done.
func (m *Message) answerRepeat() {
	answer := func(e Event) {
		fate := PartReturned
		switch {
		case e.Result == Failed:
			m.senderError = NotTaken(e.Err)
		case Differ(m.receipt.Digest(), e.Receipt.Digest()):
			m.senderError = ports.ErrIDReused
			m.note(NoteReused, nil)
		default:
			m.senderError, fate = e.Receipt.failure(), PartRepeated
			m.note(NoteRepeat, nil)
		}
		m.count(fate, m.parts)
		m.acknowledge(Outcome{Kind: Repeated})
	}
	if m.receipt == "" {
		answer(Event{})
		return
	}
	m.await(ReadReceipt{}, answer)
}

// refuse returns to its source a delivery that the mirror does not have.
func (m *Message) refuse(why error) {
	m.noteFailure(&Failure{Step: m.policy.Consumer, Err: why})
	m.count(PartReturned, m.parts)
	m.awaitAny(Pause{Kind: BeforeReturn}, func(Event) { m.giveBack(why, Outcome{Kind: Returned, Err: why}) })
}

// rejectUnmirrorable ends a delivery that the mirror will never take, mostly because it is too large. A sender that waits gets the
// failure. Any other source has lost the message or would deliver it for ever, so the store gets it.
func (m *Message) rejectUnmirrorable(why error) {
	f := &Failure{Step: m.policy.Consumer, Err: why}
	m.noteFailure(f)
	notStored := func(err error) { m.refuse(fmt.Errorf("%w; and %w", why, err)) }
	switch {
	case m.policy.Source.Waits() && !m.policy.Source.Transient:
		m.count(PartReturned, m.parts)
		m.giveBack(why, Outcome{Kind: Returned, Err: why})
	case m.policy.Errors.HasStore:
		m.store(f, notStored)
	default:
		notStored(errors.New("there is no failed-message store"))
	}
}

// Replayed begins with a record whose source will not deliver the message again.
func Replayed(p *Policy, r *Record, splits Splits) *Message {
	m := newMessage(p, r.MessageID, splits)
	m.owned = true
	return m.startWith(func() { m.resume(r) })
}

// Retried begins with a record that an operator has sent. open says that a delivery of the message is parked.
func Retried(p *Policy, r *Record, splits Splits, order Order, open bool) *Message {
	m := newMessage(p, r.MessageID, splits)
	m.order, m.open, m.parts = &order, open, r.Parts
	m.owned = !open || p.Source.forgets() // a sender that repeated a held message may be gone by now
	return m.startWith(func() {
		if order.Release {
			m.emit(Note{Kind: NoteReleased, Step: r.Step, Text: r.Reason})
			m.await(Resume{Step: r.Step}, func(Event) { m.resume(r) })
			return
		}
		m.emit(Note{Kind: NoteRetried, Step: r.Step})
		if order.Stored {
			m.await(Insert{Record: *r}, func(e Event) { m.reinserted(e, r) }) // the mirror may have lost it
			return
		}
		m.resume(r)
	})
}

// reinserted continues with a message from the store.
func (m *Message) reinserted(e Event, r *Record) {
	switch e.Result {
	case OK:
		m.resume(r)
		m.mirrored = payloadUnknown // the store has an earlier state than the mirror, or a correction
	case Repeat:
		m.emit(RemoveStored{})
		m.acknowledge(Outcome{Kind: Repeated})
	default:
		m.putBack(Outcome{Kind: Stored, Err: e.Err})
	}
}

// resume continues after the last service of a record.
func (m *Message) resume(r *Record) {
	m.note(NoteResumed, nil)
	if r.State == cluster.EntryProducing {
		m.become(stageProducing)
	} else {
		m.become(stageReceived)
	}
	m.expose(exposureOf(&r.Entry.Entry, m.facts.Idempotent))
	if m.policy.AllNodes { // another node may have delivered it, whatever the mirror has recorded
		m.expose(MaybeSent)
	}
	m.receipt, m.parts, m.sentHere = Receipt(r.Receipt), r.Parts, r.SentHere
	m.step, m.mirrored, m.diverted = r.Step, r.mirrored, r.diverted
	if m.correction = r.Correction; m.correction != 0 {
		m.mirrored = payloadUnknown
	}
	m.replayed, m.multipart = true, r.Step != ""
	m.await(Load{FromRecord: true}, func(e Event) {
		m.loaded(e.Content)
		var known bool
		switch m.next, known = m.policy.After(r.Step); {
		case !known:
			m.hold(noSuchStep(r.Step))
			return
		case e.Result == Failed:
			m.hold(e.Err.Error())
			return
		case e.Content.ByReference && !m.open:
			m.hold(reasonNoSource)
			return
		}
		if m.fault == nil {
			m.fault = e.Content.Unreadable
		}
		m.first, m.originalLost = parseFirstAttempt(m.id, e.Content.FirstAttempt), e.Content.OriginalLost
		if m.suspect = m.policy.IsSuspect(r); m.suspect {
			m.emit(AwaitStandby{})
		}
		m.emit(Note{Kind: NoteTakenUp, Step: r.Step, Duplicate: m.exposure == MaybeSent})
		m.work()
	})
}

func sum(sizes []int) (n int) {
	for _, size := range sizes {
		n += size
	}
	return n
}

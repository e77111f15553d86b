package flow

import (
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// sending is what a producer has got of a message.
type sending struct {
	// batch is the index of the batch that is produced next. numbers are those of its parts that are still to be sent; nil before its turn.
	// offset is the number of parts in the batches before it.
	batch, offset int
	numbers       []int
	// partly says that single parts have been dealt with.
	partly bool
	// sentHere says that a producer was given the message in this term.
	sentHere bool
	// first is set for a split-off part that a receiver may have under the key of its first attempt.
	first *FirstAttempt
}

// isWhole reports whether no batch or part of the message has been dealt with.
func (m *Message) isWhole() bool { return m.batch == 0 && !m.partly }

// target is a producer that gets the remaining batches of a message.
type target struct {
	step string
	// onError is zero for the workflow's producer. handler is that of Begin, cause that of Produce.
	onError Handler
	handler int
	cause   *Failure
	// givenUp is set when the retries are used up after some parts were delivered. The remaining parts are split off with this failure.
	givenUp *Failure
	taken   func()
	refused func(*Failure)
}

func (t *target) isOnError() bool { return t.cause != nil }

// deliver gives the message to the workflow's producer.
func (m *Message) deliver() {
	m.produce(&target{step: m.policy.Producer, refused: m.fail, taken: func() {
		m.note(NoteProduced, nil)
		m.finish(Outcome{Kind: Done})
	}})
}

// produce commits that a receiver may get the message, unless that receiver recognises a repeat, and then sends the batches. A produce to
// an on-error is always recorded: the failed step may work for the next master, which would then send the message to a second receiver.
func (m *Message) produce(t *target) {
	send := func(Event) {
		m.begin(Begin{Span: SpanProduce, OnError: t.isOnError(), Handler: t.handler})
		if t.onError.Original {
			m.send(t, 0)
			return
		}
		m.nextBatch(t)
	}
	// The commit also covers the results of the services. They decide the numbers of the parts, so a window does not spare it then.
	needed := m.stage == stageReceived && m.reach(t.isOnError()) == MaybeSent ||
		m.stage == stageProducing && m.multipart && m.uncommitted
	if !needed {
		send(Event{})
		return
	}
	m.await(RecordProducing{}, func(e Event) {
		if m.uncommitted = false; m.stage != stageProducing {
			m.become(stageProducing)
		}
		send(e)
	})
}

// closeProduce ends a produce that has not delivered everything.
func (m *Message) closeProduce() {
	if m.spans&SpanProduce != 0 && !m.isWhole() {
		m.expose(MaybeSent) // the receiver has some of it, and the next attempt may begin anew
	}
	m.close(Close{Span: SpanProduce, Failed: true})
}

// nextBatch begins the next batch, without the parts that an earlier attempt has split off.
func (m *Message) nextBatch(t *target) {
	for ; m.batch < len(m.sizes); m.passBatch() {
		if m.numbers == nil {
			m.numberBatch()
		}
		if !t.isOnError() && m.leaveOut() && len(m.numbers) == 0 {
			continue
		}
		if t.givenUp != nil {
			m.splitRest(t, t.givenUp, nil)
		} else {
			m.send(t, 0)
		}
		return
	}
	m.produced(t)
}

// produced ends a produce that has delivered everything.
func (m *Message) produced(t *target) {
	m.expose(m.reach(t.isOnError()))
	m.close(Close{Span: SpanProduce})
	t.taken()
}

func (m *Message) numberBatch() {
	m.numbers = make([]int, m.sizes[m.batch])
	for i := range m.numbers {
		m.numbers[i] = m.offset + i + 1
	}
}

// leaveOut removes the parts from the batch that were split off at the producer before, and reports whether there were any.
func (m *Message) leaveOut() bool {
	var known []int
	for i, number := range m.numbers {
		if m.splitOff.has(len(m.policy.Services)+1, number) {
			known = append(known, i)
		}
	}
	m.count(PartRepeated, len(known))
	m.removeFromBatch(known)
	return len(known) > 0
}

// removeFromBatch takes the parts with these indexes, which ascend, out of the batch.
func (m *Message) removeFromBatch(indexes []int) {
	if len(indexes) == 0 {
		return
	}
	m.partly = true
	m.emit(Remove{Batch: m.batch, Parts: indexes})
	rest := make([]int, 0, len(m.numbers)-len(indexes))
	for i, number := range m.numbers {
		if _, removed := slices.BinarySearch(indexes, i); !removed {
			rest = append(rest, number)
		}
	}
	m.numbers = rest
}

func (m *Message) passBatch() {
	m.batch, m.offset, m.numbers = m.batch+1, m.offset+m.sizes[m.batch], nil
}

func (m *Message) batchDone(t *target) {
	m.passBatch()
	m.nextBatch(t)
}

// send produces the batch. try is the number of retries so far.
func (m *Message) send(t *target, try int) {
	r := Produce{
		Cause: t.cause, Batch: m.batch, ID: batchID(m.id, m.batch+1, m.forms), Forms: m.forms,
		Duplicate: m.exposure.marks(t.isOnError()), MayLeave: !t.isOnError() && m.mayLeave(), Persistent: m.isPersistent(),
	}
	switch {
	case t.onError.Original:
		r.Original, r.Batch, r.ID = true, 0, m.id
	case !t.isOnError() && m.repeatsAt(t.step):
		r.ID, r.Place = m.first.MessageID, &m.first.Place
	case t.isOnError() && m.first != nil && len(m.numbers) == 1: // an on-error gets a split-off part under the part's own id
		r.Place = &Place{Index: 0, Total: 1}
	}
	m.beginTrial(t.step)
	m.awaitAny(r, func(e Event) { m.sent(t, e, try) })
}

func (m *Message) sent(t *target, e Event, try int) {
	m.close(Close{Span: SpanTrial})
	m.sentHere = m.sentHere || e.Attempted
	switch {
	case e.interrupted():
		if e.Attempted {
			m.expose(m.reach(t.isOnError()))
		}
		m.interrupt(e)
	case e.Result == OK && t.onError.OnlyResponds && !m.hasResponse():
		if t.onError.HasServices {
			m.expose(MaybeSent)
		}
		m.closeProduce()
		t.refused(&Failure{Step: t.step, Err: errNobodyToAnswer})
	case e.Result == OK && t.onError.Original:
		m.produced(t)
	case e.Result == OK, !t.onError.Original && m.owned && e.Result == NobodyWaits:
		if e.Result != OK {
			m.emit(Note{Kind: NoteNobodyWaits, Step: t.step})
		}
		if t.isOnError() {
			m.count(PartOnError, min(len(m.numbers), m.parts)) // parts that a failed service has added were never counted
		} else {
			m.count(PartProduced, len(m.numbers))
		}
		m.batchDone(t)
	case e.Result == Fenced:
		m.emit(Note{Kind: NoteFenced, Step: t.step, Err: e.Err})
		m.conclude(Outcome{Kind: Left, Err: &HaltError{Cause: e.Err, fenced: true}})
	case !t.isOnError() && m.tracksParts():
		m.sortParts(t, &Failure{Step: t.step, Err: e.Err}, try)
	default:
		m.sendFailed(t, &Failure{Step: t.step, Err: e.Err}, try)
	}
}

// reasons returns the failure of each part of the batch; nil for a part that the receiver has.
func (m *Message) reasons(err error) []error {
	named, some := errors.AsType[*ports.PartErrors](err)
	reasons := make([]error, len(m.numbers))
	for i := range reasons {
		if reasons[i] = err; some {
			reasons[i] = named.Failed[i]
		}
	}
	return reasons
}

// sortParts handles a batch that the receiver has refused in part. Delivered parts are done, parts whose content is at fault are split
// off if the policy allows it, and the others stay in the batch.
func (m *Message) sortParts(t *target, f *Failure, try int) {
	var refused []FailedPart
	var leaving []int
	stay := &ports.PartErrors{Failed: map[int]error{}}
	for i, reason := range m.reasons(f.Err) {
		switch {
		case reason == nil:
			leaving = append(leaving, i)
		case ports.IsContent(reason) && m.splits():
			leaving, refused = append(leaving, i), append(refused, FailedPart{Number: m.numbers[i], Index: i, Err: reason})
		default:
			stay.Failed[len(stay.Failed)] = reason
		}
	}
	allRefused := len(refused) == len(m.numbers) && m.isWhole() && len(m.sizes) == 1
	noneNamed := len(refused) == 0 && len(stay.Failed) == 0
	if len(leaving) == 0 || allRefused || noneNamed {
		m.sendFailed(t, f, try)
		return
	}
	m.partly = true
	m.count(PartProduced, len(leaving)-len(refused))
	m.splitFromBatch(t, refused, func() {
		if m.removeFromBatch(leaving); len(m.numbers) == 0 {
			m.batchDone(t)
			return
		}
		m.sendFailed(t, &Failure{Step: t.step, Err: stay}, try)
	})
}

// sendFailed repeats the batch as long as that may help.
func (m *Message) sendFailed(t *target, f *Failure, try int) {
	// A receiver certainly has nothing only if it has refused the content of every part. An on-error may have got other parts than these.
	reasons := m.reasons(f.Err)
	if t.onError.Original || t.onError.HasServices ||
		slices.ContainsFunc(reasons, func(reason error) bool { return !ports.IsContent(reason) || ports.IsPartlyDelivered(reason) }) {
		m.expose(m.reach(t.isOnError()))
	}
	usedUp := try >= m.policy.Retry.Max
	switch {
	case t.isOnError() && !usedUp, !t.isOnError() && m.policy.ShouldRetry(f, try, m.isPersistent()):
		if usedUp {
			m.noteFailure(f)
			m.note(NoteProducerFailed, f)
		}
		m.pauseBeforeRetry(f, try, !t.isOnError() && m.mayLeave(), func() { m.send(t, try+1) })
	case t.isOnError(), !m.splits(), m.isWhole():
		m.closeProduce()
		t.refused(f)
	default:
		t.givenUp = f
		m.splitRest(t, f, reasons)
	}
}

// splitRest splits off every part of the batch, with its own reason or else that of f.
func (m *Message) splitRest(t *target, f *Failure, reasons []error) {
	rest := make([]FailedPart, len(m.numbers))
	for i, number := range m.numbers {
		if rest[i] = (FailedPart{Number: number, Index: i, Err: f.Err}); reasons != nil && reasons[i] != nil {
			rest[i].Err = reasons[i]
		}
	}
	m.splitFromBatch(t, rest, func() { m.batchDone(t) })
}

// splitFromBatch splits off parts of the batch, one after the other.
func (m *Message) splitFromBatch(t *target, parts []FailedPart, then func()) {
	if len(parts) == 0 {
		then()
		return
	}
	r := SplitOff{Part: parts[0], Batch: m.batch, First: &FirstAttempt{Step: t.step, MessageID: batchID(m.id, m.batch+1, m.forms)}}
	m.split(r, &Failure{Step: t.step, Err: parts[0].Err}, func() { m.splitFromBatch(t, parts[1:], then) }, func(f *Failure) {
		m.closeProduce()
		t.refused(f)
	})
}

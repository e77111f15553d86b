package adapter

import "github.com/understudy-ha/understudy/internal/cluster"

// Account follows each part of a workflow's messages through one term. What has come in has left in one of these ways, or is in flight:
//
//	Received + Added = Produced + Filtered + Merged + Repeated + OnError + Stored + Dropped + Returned + InFlight
type Account struct {
	// Received parts came from the source, were taken over from the previous master, or were sent again from the store by an operator.
	Received uint64 `json:"received"`
	// Added parts were made by services, say of a file with many lines. Merged parts were put into other parts by services.
	Added  uint64 `json:"added"`
	Merged uint64 `json:"merged"`
	// Produced are with the receiver, Filtered were ended by a service.
	Produced uint64 `json:"produced"`
	Filtered uint64 `json:"filtered"`
	// Repeated parts were dropped because they were finished before, or are under way already.
	Repeated uint64 `json:"repeated"`
	// OnError and Stored have failed, and are with an on-error or in the failed-message store.
	OnError uint64 `json:"onError"`
	Stored  uint64 `json:"stored"`
	// Dropped by an operator, or as on-takeover says. Returned went back to their source.
	Dropped  uint64 `json:"dropped"`
	Returned uint64 `json:"returned"`
	// InFlight is the rest: under way, waiting, or held for an operator.
	InFlight uint64 `json:"inFlight"`
}

// fate is a way in which parts leave a workflow.
type fate uint8

const (
	partProduced fate = iota
	partFiltered
	partMerged
	partRepeated
	partOnError
	partStored
	partDropped
	partReturned
	fates
)

// parts has the counters of an Account.
type parts struct {
	received, added counter
	left            [fates]counter
}

// enter notes parts that have come in with a message.
func (p *parts) enter(m *message, n int) {
	p.received.Add(uint64(n))
	m.parts += n
}

// leave notes that some of a message's parts have left.
func (p *parts) leave(m *message, how fate, n int) {
	p.left[how].Add(uint64(n))
	m.parts -= n
}

// change notes how many parts a message has after a service.
func (p *parts) change(m *message, n int, merges bool) {
	switch {
	case n > m.parts:
		p.added.Add(uint64(n - m.parts))
		m.parts = n
	case merges && n > 0:
		p.leave(m, partMerged, m.parts-n)
	default:
		p.leave(m, partFiltered, m.parts-n)
	}
}

// account may be called at any time. It reads the leaving parts first, so that no part seems to leave before it has come.
func (p *parts) account() Account {
	var left [fates]uint64
	var leftTotal uint64
	for i := range left {
		left[i] = p.left[i].Load()
		leftTotal += left[i]
	}
	a := Account{
		Produced: left[partProduced], Filtered: left[partFiltered], Merged: left[partMerged], Repeated: left[partRepeated],
		OnError: left[partOnError], Stored: left[partStored], Dropped: left[partDropped], Returned: left[partReturned],
		Added: p.added.Load(), Received: p.received.Load(),
	}
	a.InFlight = a.Received + a.Added - leftTotal
	return a
}

// countParts counts the parts of a message that the previous master has left, unless they are counted already. The parts of a failed
// message count when it is tried again.
func (r *run) countParts(u *unit, e *Entry) {
	if e.parts > 0 || e.State == cluster.EntryHeld && isFailed(*e) {
		return
	}
	e.parts = r.adapter.codec.Parts(e.Payload)
	u.counters.parts.received.Add(uint64(e.parts))
}

// countAgain counts the parts of a delivery whose message is held, stored, or belongs to another workflow.
func (l *loop) countAgain(batch Batch, status idleStatus) {
	if batch == nil {
		return
	}
	how := partRepeated
	if status == idleElsewhere {
		how = partReturned
	}
	n := uint64(batch.Parts())
	l.workflow.counters.parts.received.Add(n)
	l.workflow.counters.parts.left[how].Add(n)
}

// partsLeft counts the end of an idle message. The parts of a stored message have left the account before.
func (r *run) partsLeft(idle idleMessage, how fate) {
	if u := r.adapter.unit(idle.WorkflowID); u != nil && idle.status != idleStored {
		u.counters.parts.left[how].Add(uint64(idle.parts))
	}
}

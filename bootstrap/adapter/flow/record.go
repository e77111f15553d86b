package flow

import (
	"cmp"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// Record is a message in flight that no worker has: its entry in the mirror, and what only this term knows of it.
type Record struct {
	ports.Entry
	// Route is that of the Envelope in the payload. It and Adoption are set for TakeOver.
	Route    string
	Adoption Adoption
	// Parts is its share of the parts in flight; 0 if it has not been counted in this term.
	Parts int
	// Suspect says that the message may be what crashes nodes. Retrial says that the last master crashed during its ProvisionalTrial.
	Suspect, Retrial bool
	// Correction is not 0 if the payload is that of an operator's correction, which the mirror has as a memo. It identifies the edit.
	Correction int64
	// Ticket is that of the Envelope in the payload. Unbegun is set if the message has only waited for its turn so far.
	Ticket  record.Ticket
	Unbegun bool
	// releasedHere is set if an operator has released the message into its line in this term.
	releasedHere bool
	// exact is the Loaded.Exact of its reception.
	exact    bool
	mirrored mirroredPayload
	diverted []string
	// writes is what this term knows beyond the entry. complete says that a worker has left it, so that nothing has to be assumed.
	writes   ports.Writes
	complete bool
}

// RecordOf returns a message of the store as the mirror would hold it.
func RecordOf(f *ports.Failed) Record { return Record{Entry: ports.Entry{Entry: record.EntryOf(f)}} }

// Failed returns a record as the store would have it. It is the inverse of RecordOf.
func (r *Record) Failed() ports.Failed {
	f := record.FailedOf(&r.Entry.Entry)
	if r.Correction != 0 {
		f.SetEdited(r.Correction)
	}
	return f
}

// HasFailed reports whether the record belongs to a failed message.
func (r *Record) HasFailed() bool { return record.HasFailed(&r.Entry.Entry) }

// Correct replaces the payload by an operator's correction, if that has one.
func (r *Record) Correct(c record.Correction) {
	if c.Payload != nil {
		r.Payload, r.Step, r.Correction = c.Payload, c.Step, c.Edited
	}
}

// Writes returns what the receivers of the message may have.
func (r *Record) Writes() ports.Writes {
	w := r.writes.Merge(record.EntryWrites(&r.Entry.Entry))
	if !r.complete {
		w.Services = ports.AllServices
	}
	return w
}

// Merge adds more writes of the message to the record and to its entry.
func (r *Record) Merge(w ports.Writes) {
	r.writes = r.writes.Merge(w)
	record.RaiseEntry(&r.Entry.Entry, w.Whole)
}

// Diverted returns the ids of its parts that an on-error has taken. Their entries end with that of the message.
func (r *Record) Diverted() []string { return r.diverted }

// Status is what a message without a worker waits for.
type Status uint8

// The statuses.
const (
	NotWaiting Status = iota
	// Awaited: its source is expected to deliver it again.
	Awaited
	// OnHold: an operator has to release or drop it.
	OnHold
	// InStore: it has failed, and is in the failed-message store, or in the mirror on its way there.
	InStore
	// Leftover: its workflow was stopped in this term, and replays it at its next start. With order-by it also waits for its turn.
	Leftover
	// Undecided: it is from an earlier term, and its workflow is stopped. The next start applies on-takeover to it.
	Undecided
	// Statuses is their number.
	Statuses
)

// ForOperator reports whether a message with this status waits for an operator.
func (s Status) ForOperator() bool { return s == OnHold || s == InStore }

// record returns the message as a Record, without what the worker adds.
func (m *Message) record(state cluster.EntryState, reason string) Record {
	r := Record{Parts: m.parts, Suspect: m.failures.suspect, Correction: m.entry.correction, mirrored: m.entry.payload}
	r.MessageID, r.State, r.Step, r.Reason = m.id, state, m.at.step, reason
	r.Receipt, r.writes, r.complete = string(m.entry.receipt), m.lastingWrites(state == cluster.EntryHeld), true
	r.Ticket = m.payload.Envelope.Ticket
	if r.writes.Whole == ports.MaybeSent {
		r.Merge(r.writes)
	}
	return r
}

// ForRetry returns the record that an operator's retry or release begins with. stored is nil if the store does not have the message.
func (r *Record) ForRetry(stored *ports.Failed) Record {
	retry := *r
	if stored != nil {
		retry = RecordOf(stored)
		retry.Correction, retry.Receipt = r.Correction, cmp.Or(r.Receipt, stored.Receipt)
		retry.complete = r.complete && stored.Attempts == r.Failed().Attempts // otherwise another node has retried it
	}
	// The mirror has the entry as held, so the next produce has to be recorded again.
	retry.State = cluster.EntryHeld
	retry.Merge(r.Writes())
	return retry
}

// ReturnTo updates the record that the message began with, if the work is given up after parts may have been split off.
func (m *Message) ReturnTo(r *Record) { r.Parts, r.diverted = m.parts, m.children.diverted }

// rest makes the message wait, with its payload.
func (m *Message) rest(status Status, reason string) {
	state := cluster.EntryReceived
	switch {
	case status.ForOperator():
		state = cluster.EntryHeld
	case m.entry.stage == stageProducing && m.writes.Whole == ports.MaybeSent:
		state = cluster.EntryProducing
	}
	r := m.record(state, reason)
	r.diverted, m.children.diverted = m.children.diverted, nil // the payload may still contain these parts
	m.emit(Rest{Status: status, Record: r})
}

// ByArrival orders records as their messages came in. The mirror keeps times in milliseconds, so its log decides among equal ones.
func ByArrival(a, b *Record) int {
	return cmp.Or(a.Received.Compare(b.Received), cmp.Compare(a.Arrival.Index, b.Arrival.Index))
}

// Replace gives a held record the version that an operator has chosen.
func (r *Record) Replace(step string, encoded []byte) {
	r.Step, r.Payload, r.mirrored = step, encoded, payloadUnknown
}

// HasLatest reports whether the record is from a worker of this term, so that it also has a result which the mirror has refused.
func (r *Record) HasLatest() bool { return r.complete && r.mirrored == payloadRefused }

package lease

import "time"

// Action is the kind of a Step.
type Action uint8

// The actions.
const (
	// Wait means that nothing is to be done until the next event, or until Step.For has elapsed.
	Wait Action = iota
	// Read asks the bucket for the key.
	Read
	// Write replaces the key's value, if its revision is still the expected one.
	Write
)

// Step is an action with its arguments.
type Step struct {
	Action Action
	// For is how long to wait at most.
	For time.Duration
	// Record is the value to write if the key still has the revision Expect. Expect is 0 if the key must not exist.
	Record Record
	Expect uint64
}

// idle is how long to wait when only an event can change anything.
const idle = time.Hour

// requests is the state of the traffic with the servers. One request is under way at a time.
type requests struct {
	// sentAt is when the last request began, record what the last write carried, and latency how long the last answer took.
	sentAt  time.Duration
	record  Record
	latency time.Duration
	// mustRead: the key may have changed unseen, and has to be read before the next write.
	mustRead bool
	// unreachable: the last request failed, or the connection was lost since. No request is made before retryAt.
	unreachable bool
	retryAt     time.Duration
}

func (q *requests) read(now time.Duration) Step {
	q.sentAt = now
	return Step{Action: Read}
}

func (q *requests) write(now time.Duration, r Record, expect uint64) Step {
	q.sentAt, q.record = now, r
	return Step{Action: Write, Record: r, Expect: expect}
}

func (q *requests) answered(now time.Duration) { q.unreachable, q.latency = false, now-q.sentAt }

// amend changes a detail of the record, whichever node holds the role. It renews no lease.
func (m *Machine) amend(now time.Duration, change func(*Record)) Step {
	r := m.key.copy()
	change(&r)
	return m.requests.write(now, r, m.key.revision)
}

// Wrote records that the last write succeeded and created revision.
func (m *Machine) Wrote(now time.Duration, revision uint64) {
	m.requests.answered(now)
	if revision >= m.key.revision { // Otherwise the watch has already delivered a later revision.
		m.observe(now, revision, m.requests.record)
	}
}

// Refused notes that the last write was refused, because the key had another revision.
func (m *Machine) Refused(now time.Duration) {
	m.requests.answered(now)
	m.requests.mustRead = true
}

// Failed records that the last request timed out or returned an error. A write may have been applied nevertheless.
func (m *Machine) Failed(now time.Duration) {
	m.Disconnected()
	m.requests.retryAt = now + m.timing.retryDelay()
}

// Disconnected notes that the servers do not answer, or that the connection was lost.
func (m *Machine) Disconnected() {
	m.requests.unreachable, m.requests.mustRead, m.key.gap = true, true, true
}

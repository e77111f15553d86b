package lease

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Pause is the last word on whether anybody may be promoted.
type Pause struct {
	On bool `json:"on"`
	// Node is where it was said.
	Node string `json:"node"`
}

// SetPause has the key say whether anybody may be promoted. It does when Pausing is false; no claim is won against it after that, because a
// claim replaces the revision that its node has seen.
func (m *Machine) SetPause(on bool) { m.pausing = &Pause{On: on, Node: m.node} }

// CancelPause takes back what SetPause was told, if the key does not say it yet.
func (m *Machine) CancelPause() { m.pausing = nil }

// Pausing reports whether the key still has to say what SetPause was told.
func (m *Machine) Pausing() bool { return m.pausing != nil }

// Pause is what the key says.
func (m *Machine) Pause() Pause { return m.record.Pause }

// InSyncSet is the last in-sync set that was recorded.
func (m *Machine) InSyncSet() cluster.InSyncSet { return m.record.Set }

// remembered is a record that was seen, with what this node knows better: a key that was deleted, a bucket that has come back with old data, and
// a master of the first version say nothing of the last in-sync set, nor of a pause.
func (m *Machine) remembered(r Record) Record {
	if m.record.Set.Supersedes(r.Set) {
		r.Set = m.record.Set
	}
	if r.Pause == (Pause{}) {
		r.Pause = m.record.Pause
	}
	return r
}

// unrecorded is the in-sync set that this master's mirror wants recorded; zero if the key has it.
func (m *Machine) unrecorded() cluster.InSyncSet {
	if set := m.host.Set; set.Term == (cluster.Term{Number: m.term, Node: m.node}) && set.Supersedes(m.record.Set) {
		return set
	}
	return cluster.InSyncSet{}
}

// mark adds something to the record, whoever holds the role. It renews no lease.
func (m *Machine) mark(now time.Duration, add func(*Record)) Step {
	r := m.copied()
	add(&r)
	return m.send(now, r)
}

// copied is the record as it is, to be written again.
func (m *Machine) copied() Record {
	r := m.record
	if r.Session != "" {
		r.Claim = r.term(m.revision) - r.Offset
	}
	return r
}

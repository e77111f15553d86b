package lease

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// masterState is the state of this node's own term.
type masterState struct {
	// term is the number of the term that this node leads in; 0 if it does not. ended is the last term that it has given up or lost.
	term, ended uint64
	// until is when the lease ends; confirmedAt is when the key last showed this node as the holder.
	until, confirmedAt time.Duration
	// lastWrite is this node's last claim, renewal or resignation, and lastWriteAt when it began.
	lastWrite   writeID
	lastWriteAt time.Duration
	// claimed describes the last claim, takeover the last successful one.
	claimed, takeover Takeover
	// resigning is true from a resignation until it is stored in the key. successor is the node to lead next, or empty.
	resigning bool
	successor string
	// crashed: the host process has exited, and this process resigns for it.
	crashed bool
	// roster is the last result of ChangeRoster in this term.
	roster Roster
}

func (m *Machine) leads() bool { return m.masterState.term != 0 }

func (m *Machine) ownTerm() cluster.Term {
	return cluster.Term{Number: m.masterState.term, Node: m.node}
}

// writeOwn returns the write for a claim, a renewal or a resignation. Each of them clears a challenge.
func (m *Machine) writeOwn(now time.Duration, r Record) Step {
	r.Write, r.Challenger, r.TTL = m.masterState.lastWrite.count+1, "", uint64(m.timing.TTL.Milliseconds())
	r.Formats = m.host.Formats
	m.masterState.lastWrite, m.masterState.lastWriteAt = r.writeID(), now
	return m.requests.write(now, r, m.key.revision)
}

// renew renews the lease once a beat, and at once for a challenge, a new in-sync set or a new roster.
func (m *Machine) renew(now time.Duration) Step {
	r, due := m.key.copy(), m.masterState.lastWriteAt+m.timing.Beat
	if set := m.host.Set; set.Term == m.ownTerm() && set.Supersedes(r.Set) {
		r.Set = set
	} else if roster := m.masterState.roster; roster.Version > r.Roster.Version {
		r.Roster = roster
	} else if now < due && r.Challenger == "" {
		return Step{For: due - now}
	}
	return m.writeOwn(now, r)
}

// hold records that the key shows this node as the holder. Only the latest write extends the lease, because the send times of earlier
// writes are not kept.
func (m *Machine) hold(now time.Duration) {
	t := &m.masterState
	if !m.leads() {
		t.takeover, t.until = t.claimed, 0
		t.takeover.Claim = now - t.lastWriteAt
		m.reason = t.takeover.Cause
	}
	t.term, t.confirmedAt = m.key.term(), now
	m.readmitHolder()
	if m.key.record.writeID() == t.lastWrite {
		t.until = max(t.until, t.lastWriteAt+m.timing.Valid)
	}
}

// endTerm ends this node's term permanently, if it has one.
func (m *Machine) endTerm(reason string) {
	t := &m.masterState
	t.ended, t.term, t.until, m.reason = max(t.ended, t.term), 0, 0, reason
	t.roster = Roster{}
}

// Resign gives up the role. All work of the term must have stopped. The resignation is pending until Resigning returns false.
func (m *Machine) Resign(term uint64, successor string) {
	// A term that this node has ended may still be in the key, with the peers waiting for it to expire.
	stands := !m.leads() && term == m.masterState.ended && m.heldBySelf()
	if term == 0 || term != m.masterState.term && !stands {
		return
	}
	m.endTerm("this node has given the role up")
	m.masterState.resigning, m.masterState.successor = true, successor
}

// ResignAfterCrash gives up the term that this node holds, or held last. The host process and all its programs must have exited.
func (m *Machine) ResignAfterCrash() {
	m.masterState.crashed = true
	m.Resign(max(m.masterState.term, m.masterState.ended), "")
}

// Resigning reports whether a resignation still has to be written.
func (m *Machine) Resigning() bool { return m.masterState.resigning }

// release writes the resignation.
func (m *Machine) release(now time.Duration) Step {
	r := m.key.copy()
	r.Released, r.Successor, r.Crashed = true, m.masterState.successor, m.masterState.crashed
	return m.writeOwn(now, r)
}

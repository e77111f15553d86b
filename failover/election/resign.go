package election

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// A resignation states that no work of one term is running, and that none will start. It releases the promises that the voters gave to
// the master of that term. With a quorum no term is used twice, so the statement stays true, and a delayed or replayed copy is harmless.
//
// A term ends early in three ways:
//
//   - The host stops its work and asks for the resignation: resign.
//   - The host crashes. The election plugin outlives it, confirms its exit with the kernel, and resigns for it: hostExited.
//   - The election plugin crashes. The host closes its gate, stops its work and starts another plugin, which reports that the node is
//     idle: resignForPredecessor and noteIdleMaster.
//
// If host and plugin crash together and are not restarted, the promises expire after the detection time.

// resign gives up a term because the host reports that no work is running. That counts for the named term only: the call may arrive late,
// when the host works again in a later term.
func (m *Machine) resign(term cluster.Term, successor string) {
	master := m.role.master()
	leads := master != nil && term == master.term
	if !leads && (term != m.lost.term || term.IsZero()) {
		return
	}
	m.host.GateOpen, m.host.AtRest = false, true
	if leads {
		m.stepDown(master, reasonResigned, successor)
		return
	}
	m.hostChanged(m.host.HostReport)
}

// hostExited resigns for a host that has crashed.
func (m *Machine) hostExited() {
	m.host.exited, m.host.at = true, never
	m.host.GateOpen, m.host.AtRest, m.host.CanLead = false, true, false
	if master := m.role.master(); master != nil {
		m.stepDown(master, "the host process has exited", "")
		return
	}
	m.resignLostTerm()
}

// stepDown ends the term of a master whose host is idle. The resignation is sent three times, and the other nodes may claim first.
func (m *Machine) stepDown(master *masterState, reason, successor string) {
	term, last := master.term, master.support.Beats+1
	m.becomeStandby(reason)
	m.lost, m.host.AtRest = lostTerm{}, true
	m.leader = leader{term: term, sequence: last, at: m.now, direct: m.now}
	m.ended = ending{term: term, sequence: last, at: m.now}
	m.noteSuccessor(term, successor)
	m.turn.yieldUntil, m.turn.stays = m.now+m.cfg.Suspicion(), false
	resignation := m.resignation(term, last, successor)
	for range 3 {
		m.send(resignation)
	}
	m.observe(m.now, resignation.SupersededBy, 0, false)
}

// resignLostTerm announces the end of a term that this node lost while its host was still working. The host must be idle.
func (m *Machine) resignLostTerm() {
	lost := m.lost
	if m.role.is(Master) || lost.term.IsZero() {
		return
	}
	m.noteEndOfTerm(lost.term, lost.beats+1)
	m.send(m.resignation(lost.term, lost.beats+1, ""))
	m.lost = lostTerm{}
}

// resignForPredecessor sends a presence as soon as the host of a new process is idle, because the voters may still be bound to the
// previous process of this node. The host must be idle.
func (m *Machine) resignForPredecessor() {
	if m.quorum() && m.vote.Granted.Node == m.cfg.ID && m.claims.Won == 0 && !m.presence.sentIdle {
		m.presence.next = min(m.presence.next, m.now)
	}
}

// resignation is the message that ends a term. If the host has seen a later term, the message names it: a node that has not received a
// heartbeat of the new master yet must not take the end of this term for a vacancy.
func (m *Machine) resignation(term cluster.Term, sequence uint64, successor string) Resignation {
	r := Resignation{Term: term, Sequence: sequence, Successor: successor, Crashed: m.host.exited}
	if m.host.Later.Compare(term) > 0 {
		r.SupersededBy = m.host.Later
	}
	return r
}

// receiveResignation ends the term that a peer has resigned.
func (m *Machine) receiveResignation(at time.Duration, p *peer, r Resignation, heard Heard) {
	p.putBehindOthers(m.now + m.cfg.Suspicion())
	m.noteSuccessor(r.Term, r.Successor)
	m.noteEndOfTerm(r.Term, r.Sequence)
	if r.Crashed {
		m.ended.crashed = r.Term
	}
	if r.SupersededBy.Compare(r.Term) > 0 {
		m.observe(at, r.SupersededBy, 0, false)
	}
	m.observe(at-max(heard.Age, 0), heard.Term, heard.Sequence, false)
}

// noteIdleMaster ends the master's term if the latest message from its node reports that the node is idle and not master: it was demoted or
// restarted. The message is ignored if the master is known only through peers, because it may then predate the term. It is also ignored if
// it comes from another site, because a clone is idle while the original works.
func (m *Machine) noteIdleMaster(p *peer) {
	a, l := &p.about, &m.leader
	idle := a.Role != Master && a.AtRest && !a.GateOpen
	clone := a.Site != l.site && a.Site != 0 && l.site != 0
	if idle && !clone && p.id == l.term.Node && l.term != m.ended.term && l.direct != never {
		p.putBehindOthers(m.now + m.cfg.Suspicion())
		m.noteEndOfTerm(l.term, l.sequence)
	}
}

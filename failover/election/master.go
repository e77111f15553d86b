package election

import (
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// lead is what a master does while time passes: it sends heartbeats as long as it can vouch for its host.
func (m *Machine) lead() {
	if m.hostSpeaks() && !m.host.CanLead && m.host.AtRest && !m.host.GateOpen {
		reason := m.host.Reason
		if reason == "" {
			reason = "no reason given"
		}
		m.stepDown("the host cannot lead: "+reason, "")
		return
	}
	if m.quorum() && !m.holdLease() {
		return
	}
	m.considerPreemption()
	if !m.hostSpeaks() || m.now < m.master.quietUntil {
		if !m.master.muted {
			m.master.muted = true
			m.report(Muted, "", "%s: no heartbeats until it speaks", m.silence())
		}
		return
	}
	if m.master.muted && m.now >= m.master.support.At+m.cfg.Suspicion() && m.master.quietUntil < m.master.support.At+m.cfg.Suspicion() {
		m.askBeforeGoingOn(m.now)
		return
	}
	if m.master.muted {
		m.master.muted = false
		m.report(Unmuted, "", "the host speaks: heartbeats go on")
		m.master.nextBeat = m.now
	}
	m.recordSet()
	m.countSet()
	if m.now >= m.master.nextBeat {
		m.sendHeartbeat()
	}
}

// askBeforeGoingOn makes a master listen for a delay after a silence so long that another node may lead by now. Such a node answers the
// question.
func (m *Machine) askBeforeGoingOn(at time.Duration) {
	m.master.quietUntil = at + m.cfg.Delay
	m.master.muted = true
	m.send(Presence{Asks: true})
}

// silence says why the machine cannot vouch for its host.
func (m *Machine) silence() string {
	if m.hostAt == never {
		return "the host has gone, or has broken with this process"
	}
	return fmt.Sprintf("the host has been silent for %v", (m.now - m.hostAt).Round(time.Millisecond))
}

// sendHeartbeat multicasts a heartbeat and plans the next.
func (m *Machine) sendHeartbeat() {
	m.master.support.Beat(m.now)
	m.master.nextBeat = m.now + m.cfg.Delay
	if m.quorum() && !m.master.promoted {
		m.master.nextBeat = m.now + m.cfg.Window()/3 // Nobody works before a majority has answered.
	}
	m.noteSetBeat()
	m.send(m.heartbeat())
	if m.quorum() {
		m.confirm()
	}
}

// heartbeat is the last one, or its repetition.
func (m *Machine) heartbeat() Heartbeat {
	return Heartbeat{Term: m.master.term, Sequence: m.master.support.Beats, Members: m.order(), Liveness: m.host.Liveness, Set: m.setForHeartbeat()}
}

// announce sends a heartbeat to a node that seems not to know the master, but not more often than once per Stagger.
func (m *Machine) announce() {
	if m.now >= m.master.support.At+m.cfg.Stagger() {
		m.sendHeartbeat()
		return
	}
	m.master.nextBeat = min(m.master.nextBeat, m.master.support.At+m.cfg.Stagger())
}

// resign gives up a term on the host's word that no work is under way. The word counts for that term only: it may be late, and the host
// work again in a later one.
func (m *Machine) resign(term cluster.Term, successor string) {
	leads := m.role == Master && term == m.master.term
	if !leads && (term != m.lost.term || term.IsZero()) {
		return
	}
	m.host.GateOpen, m.host.AtRest = false, true
	if leads {
		m.stepDown(reasonResigned, successor)
		return
	}
	m.hostChanged(m.host)
}

// stepDown ends a mastership whose host is at rest. It is said three times, and the others may claim before this node does.
func (m *Machine) stepDown(reason, successor string) {
	term, last := m.master.term, m.master.support.Beats+1
	m.becomeStandby(reason)
	m.lost, m.host.AtRest = lostTerm{}, true
	m.leader = leader{term: term, sequence: last, at: m.now, direct: m.now}
	m.ended.term, m.ended.sequence, m.ended.at = term, last, m.now
	m.noteSuccessor(term, successor)
	m.turn.yieldUntil, m.turn.stays = m.now+m.cfg.Suspicion(), false
	word := m.resignation(term, last, successor)
	for range 3 {
		m.send(word)
	}
	m.observe(m.now, word.SupersededBy, 0, false)
}

// resignation is the message that ends a term. If the host knows of a later term, the message names it: a node that has not heard the new
// master yet must not take the end of this term for a vacancy.
func (m *Machine) resignation(term cluster.Term, sequence uint64, successor string) Resignation {
	r := Resignation{Term: term, Sequence: sequence, Successor: successor}
	if m.host.Later.Compare(term) > 0 {
		r.SupersededBy = m.host.Later
	}
	return r
}

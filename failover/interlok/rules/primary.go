package rules

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/failover/interlok/packet"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// announceCopies is how often a ping is sent that should not be lost.
const announceCopies = 3

// lead sends the primary's periodic pings, as long as the host keeps reporting.
func (m *Machine) lead() {
	switch {
	case m.hostSpeaks() && !m.host.CanLead && m.host.AtRest && !m.host.GateOpen:
		m.stepDown("the host cannot lead: "+cmp.Or(m.host.Reason, "no reason given"), false)
		return
	case !m.hostSpeaks():
		m.mute(m.silence())
		return
	case m.mastership.muted && m.now >= m.leaseEnd() && m.mastership.quietUntil == never:
		// Another member may lead by now, and would ping within that time.
		m.mastership.quietUntil = m.now + LeastPings*m.cfg.Interval
	}
	if m.now < m.mastership.quietUntil {
		return
	}
	if m.mastership.muted {
		m.mastership.muted, m.mastership.quietUntil, m.nextPing = false, never, m.now
		m.report(Unmuted, "", "the host speaks: pings go on")
	}
	if m.now >= m.nextPing {
		m.beat(1)
	}
}

// mute stops the pings and the lease.
func (m *Machine) mute(why string) {
	if m.mastership.muted {
		return
	}
	m.mastership.muted, m.mastership.quietUntil = true, never
	m.report(Muted, "", "%s: no pings until it speaks", why)
}

// silence explains why the host no longer counts as alive.
func (m *Machine) silence() string {
	if m.hostAt == never {
		return "the host has exited, or has disconnected from this plugin"
	}
	return fmt.Sprintf("the host has been silent for %v", m.now-m.hostAt)
}

// beat sends a ping and plans the next.
func (m *Machine) beat(copies int) {
	m.mastership.beatAt, m.nextPing = m.now, m.now+m.cfg.Interval
	m.do(Send{Ping: m.ping(packet.Primary, m.termNumber()), Copies: copies})
}

// termNumber is the number of the term as the position of a primary's ping can carry it; 0 if it has grown too great.
func (m *Machine) termNumber() int {
	if m.mastership.term.Number > math.MaxInt32 {
		return 0
	}
	return int(m.mastership.term.Number)
}

// leaseEnd returns the end of the lease that the last ping gives the host.
func (m *Machine) leaseEnd() time.Duration { return m.mastership.beatAt + m.cfg.Lease() }

// conflict decides between this primary and another one that it has detected. Exactly one must step down.
//
// A Java primary has one rule, which cannot be changed: it ends its process as soon as it receives another primary's ping. If this node did
// the same, both could step down when their pings cross. So it stays primary, and pings at once to stop the other early. Only if the other
// is still there two intervals after it was first seen can we conclude that it does not receive our pings, on a network that is cut in one
// direction; then this node steps down, because it is the only one that can detect the conflict.
//
// Between two Understudy nodes the lower term steps down, of equal numbers the lower id, and the higher stays by the rule above. A primary
// whose own lease has run out, or whose host is silent, steps down first.
func (m *Machine) conflict(p *member) {
	switch {
	case m.mastership.muted || m.now >= m.leaseEnd():
		why := "the lease of this one had run out"
		if !m.hostSpeaks() {
			why = "this one could not vouch for its host: " + m.silence()
		}
		m.yield(p, why)
		return
	case p.id.Ours() && cmp.Or(cmp.Compare(p.termNumber, m.termNumber()), p.id.Compare(m.cfg.ID)) > 0:
		m.yield(p, fmt.Sprintf("its term %v is higher than %v", p.term, m.mastership.term))
		return
	case p.conflictFrom == never || p.primaryAt-p.conflictFrom > m.cfg.Timeout:
		p.conflictFrom, p.answeredAt = p.primaryAt, never
		m.report(Conflict, p.id.String(), "%s is primary too: this one stays, the other has to step down", p.address())
	case p.primaryAt-p.conflictFrom >= 2*m.cfg.Interval-m.cfg.Interval/4:
		m.yield(p, "it does not hear this one: the network is cut in one direction")
		return
	}
	// Untrusted senders can trigger this, so it is limited.
	if m.now-p.answeredAt >= m.cfg.Interval/4 {
		p.answeredAt = m.now
		m.beat(announceCopies)
	}
}

// yield ends a term because of another primary.
func (m *Machine) yield(p *member, why string) {
	m.report(Yielded, p.id.String(), "Another instance is already primary, shutting down the workload here: %s, %s", p.address(), why)
	m.becomeSecondary(fmt.Sprintf("%s pings as primary, instance %v: %s", p.address(), p.id, why))
	m.standby.winner = p.id
}

// reasonResigned is the reason of a demotion that the host has asked for.
const reasonResigned = "resigned"

// resign gives up a term after the host has reported that its work has stopped. It ignores a stale resignation for an earlier term.
func (m *Machine) resign(term cluster.Term) {
	if m.role == election.Master && term != m.mastership.term {
		return
	}
	m.host.GateOpen, m.host.AtRest = false, true
	if m.role == election.Master {
		m.stepDown(reasonResigned, true)
	}
}

// stepDown ends a term whose host is idle. This protocol has no message for that: Java members wait for the timeout, and our nodes
// recognise the position in the last ping. This node stays silent, and so is no candidate, until the others have had time to take over.
func (m *Machine) stepDown(reason string, planned bool) {
	term := m.mastership.term
	if planned {
		reason = reasonResigned
	}
	m.becomeSecondary(reason)
	m.last = leader{term: term, at: m.now, resigned: true}
	m.standby.notBefore = max(m.standby.notBefore, m.now+m.cfg.Timeout)
	m.standby.heldUntil = m.now + LeastPings*m.cfg.Interval // Somebody may be starting.
	if m.successors() {
		m.standby.heldUntil = m.now + m.cfg.turn()
	}
	m.do(Send{Ping: m.ping(packet.Secondary, Goodbye), Copies: announceCopies})
}

// becomeSecondary ends a term. The host may still be working: until it is idle, this node is silent.
func (m *Machine) becomeSecondary(reason string) {
	m.do(election.Demote{Term: m.mastership.term, Reason: reason, Planned: reason == reasonResigned})
	m.mastership.term, m.mastership.takeover, m.mastership.muted, m.mastership.quietUntil, m.mastership.beatAt = cluster.Term{}, nil, false, never, never
	m.standby.position, m.standby.silent, m.standby.silentAt = 0, true, m.now
	m.become(election.Standby, reason)
	for _, p := range m.members {
		p.conflictFrom = never
	}
}

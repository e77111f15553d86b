package election

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Watch is the host whose life matters to this node: that of the master that it follows, or its own while it leads.
type Watch struct {
	Term     cluster.Term
	Liveness cluster.Liveness
}

// Watch returns what should be watched now; its Term is zero if there is nothing to watch.
func (m *Machine) Watch() Watch {
	if master := m.role.master(); master != nil && m.host.Liveness.Address != "" {
		return Watch{Term: master.term, Liveness: m.host.Liveness}
	}
	if m.role.is(Master) || m.leader.liveness.Address == "" || !m.fresh(&m.leader) {
		return Watch{}
	}
	return Watch{Term: m.leader.term, Liveness: m.leader.liveness}
}

// evidence says that the host which worked in a term was gone at a time. It stands until a heartbeat of the term
// is heard later than that.
type evidence struct {
	term cluster.Term
	at   time.Duration
}

// dead reports whether the process of the master's host has ended and no heartbeat has come since.
func (m *Machine) dead(l *leader) bool {
	return !l.term.IsZero() && l.term == m.masterHost.gone.term && l.at <= m.masterHost.gone.at
}

// peerGone takes in that the process of a host has ended. Only that of the followed master matters, and only the process that its last
// heartbeats were for: the news may come late, when a restarted node leads again. A master whose own host has ended stops to vouch for it;
// otherwise it would object to the claims of others until it is silent itself.
func (m *Machine) peerGone(at time.Duration, w Watch) {
	if m.role.is(Master) && w == m.Watch() {
		m.host.at = never
		return
	}
	l := &m.leader
	if m.role.is(Master) || w.Term != l.term || w.Liveness != l.liveness || l.at > at || !m.fresh(l) {
		return
	}
	m.masterHost.gone = evidence{term: l.term, at: at}
	if p := m.peers.find(l.term.Node); p != nil {
		p.putBehindOthers(m.now + m.cfg.Suspicion()) // Nobody waits for its answer.
	}
	m.report(Progress, l.term.Node, "the process of its host is gone: its port refuses connections")
	m.reconsider()
}

// reconsider answers a claim once more that this node has let pass, now that it misses the master as well. So it costs no time in which
// order the nodes learn of a master's end.
func (m *Machine) reconsider() {
	if m.role.is(Candidate) || m.now >= m.turn.passed.until {
		return
	}
	c := m.turn.passed.claim
	if p := m.peers.find(c.Term.Node); p == nil || p.boot != m.turn.passed.boot {
		return // The claimant was restarted since, and does not claim any more.
	}
	if m.quorum() && (!m.votes() || !m.mayGrant(c) || m.suspicion(0) == trusting) {
		return
	}
	if m.now >= m.turn.notBefore && !m.yields() && m.canLead() && !m.isSuccessor(c.Term.Node) && m.precedes(c.Standing) &&
		(!m.quorum() || m.unreachable() == "") {
		m.becomeCandidate("a better one than that of " + c.Term.Node)
		return
	}
	m.answer(c, Grant)
}

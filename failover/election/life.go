package election

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// A master whose heartbeats do not come may be at work all the same, and only its datagrams not arrive here. So before it is
// missed its host is asked, at its liveness socket: that knows until when its gate is open. Since that is never later than the detection time
// after the last heartbeat that was sent, a master that has stopped is replaced no later than without the question.

// masterHost is what is known of the master's host beside its heartbeats.
type masterHost struct {
	gone    evidence // that its process has ended
	word    hostWord // what it has said of itself
	askedAt time.Duration
}

// hostWord is until when the gate of a master's host is open in its term, as that host says.
type hostWord struct {
	term  cluster.Term
	until time.Duration
}

// deafText is what people can do about it.
const deafText = "its process says that it works, but nothing that it sends is heard here: look at failover.port (UDP; over tcp failover.tcp.port) " +
	"in the firewalls, at multicast in the network, and at failover.interface"

// missedAt is when a master counts as silent if nothing more is heard of it.
func (m *Machine) missedAt(l *leader) time.Duration {
	at := m.silentAt(l)
	if l.term == m.masterHost.word.term {
		at = max(at, m.masterHost.word.until)
	}
	return at
}

// silentAt is missedAt without regard to what the master's host has said.
func (m *Machine) silentAt(l *leader) time.Duration {
	return l.at + m.patience(l.term.Node)
}

// livedAt is the last sign of a master's life. What its host says counts like the heartbeat after which the master would be missed at the
// same time, so that a node that hears no heartbeats can tell a starting neighbour who leads.
func (m *Machine) livedAt(l *leader) time.Duration {
	return m.missedAt(l) - m.patience(l.term.Node)
}

// deaf reports whether this node follows its master only on the word of that master's host.
func (m *Machine) deaf() bool { return m.fresh(&m.leader) && m.now >= m.silentAt(&m.leader) }

// doubtedHost is the host that could say whether the master works: that of the master which this node follows, or would follow if it had
// not just stood still. After a start, until a master is heard, it is the host of the last one before.
func (m *Machine) doubtedHost() Watch {
	l := &m.leader
	switch {
	case !m.role.is(Starting) && !m.role.is(Standby):
		return Watch{}
	case l.term.IsZero() && m.role.is(Starting):
		return m.cfg.Master
	case m.fresh(l) || m.now < m.turn.notBefore && l.term != m.ended.term && !m.dead(l):
		return m.hostOfLeader(l)
	}
	return Watch{}
}

// hostOfLeader is the host of a master. A node that has heard of that master only from others may know its host from before a restart.
func (m *Machine) hostOfLeader(l *leader) Watch {
	if l.liveness.Address == "" && l.term == m.cfg.Master.Term {
		return m.cfg.Master
	}
	return Watch{Term: l.term, Liveness: l.liveness}
}

// askHostAt is when the master's host is asked next: when a heartbeat is late by half the usual interval, and each half delay from then on.
// In a healthy cluster that does not happen.
func (m *Machine) askHostAt() time.Duration {
	w := m.doubtedHost()
	if w.Liveness.Address == "" {
		return never
	}
	between := m.patience(w.Term.Node) / time.Duration(m.cfg.Retries)
	return max(max(m.leader.at, m.cfg.Start)+between*3/2, m.masterHost.askedAt+m.cfg.Delay/2)
}

// askHost asks the host of a master whose heartbeats are missing.
func (m *Machine) askHost() {
	if at := m.askHostAt(); at != never && m.now >= at {
		m.masterHost.askedAt = m.now
		m.do(Ask{Watch: m.doubtedHost()})
	}
}

// peerLives takes in what a master's host has answered. The answer counts from the moment of the question, for the detection time at most,
// and only for the term that was asked about: anything more is left to heartbeats, which can be authenticated.
func (m *Machine) peerLives(e PeerLives) {
	l := &m.leader
	until := e.Asked + min(m.cfg.certain(e.Open), m.patience(e.Watch.Term.Node))
	if m.role.is(Master) || m.now >= until {
		return
	}
	if l.term.IsZero() && e.Watch == m.cfg.Master {
		*l = leader{term: e.Watch.Term, at: m.cfg.Start, direct: never}
	}
	if e.Watch != m.hostOfLeader(l) {
		return
	}
	l.liveness = e.Watch.Liveness
	if m.masterHost.word.term == l.term {
		until = max(until, m.masterHost.word.until) // A slow answer takes nothing back.
	}
	m.masterHost.word.term, m.masterHost.word.until = l.term, until
	if !m.fresh(l) {
		return // It has resigned, or is gone.
	}
	m.turn.from = never
	if !m.role.is(Standby) {
		m.becomeStandby(leads(l.term))
	}
	if m.deaf() && !l.secondHand {
		l.secondHand = true // That its datagrams do not arrive is told now.
		m.report(Deaf, l.term.Node, "%s", deafText)
	}
}

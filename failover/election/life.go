package election

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// When heartbeats stop arriving, the master may still be working, with only its datagrams being lost. So before a node suspects the master,
// it asks the master's host, at its liveness socket, how long its gate stays open. The gate never stays open for more than the detection
// time after the last heartbeat was sent, so the question does not delay the replacement of a master that has stopped.

// masterHost holds what is known about the master's host apart from heartbeats.
type masterHost struct {
	gone       evidence   // that its process has ended
	hostAnswer hostAnswer // its answer to an Ask
	askedAt    time.Duration
}

// hostAnswer is the answer of a master's host to an Ask: its gate is open in term until the time until.
type hostAnswer struct {
	term  cluster.Term
	until time.Duration
}

// hostOnlyText is the advice to the operator when the master's host answers but no heartbeats arrive.
const hostOnlyText = "its process is running, but its heartbeats do not arrive here: check failover.port (UDP; over tcp failover.tcp.port) " +
	"in the firewalls, multicast in the network, and failover.interface"

// missedAt returns when a master counts as silent unless another heartbeat, or an answer of its host, arrives.
func (m *Machine) missedAt(l *leader) time.Duration {
	at := m.silentAt(l)
	if l.term == m.masterHost.hostAnswer.term {
		at = max(at, m.masterHost.hostAnswer.until)
	}
	return at
}

// silentAt is missedAt based on heartbeats alone.
func (m *Machine) silentAt(l *leader) time.Duration {
	return l.at + m.patience(l.term.Node)
}

// livedAt returns the time of the master's last sign of life. An answer of its host counts as the heartbeat that would give the same
// deadline, so that a node that receives no heartbeats can still report the master to a starting peer.
func (m *Machine) livedAt(l *leader) time.Duration {
	return m.missedAt(l) - m.patience(l.term.Node)
}

// followsByHostOnly reports whether this node follows its master only because of the answers of the master's host.
func (m *Machine) followsByHostOnly() bool {
	return m.fresh(&m.leader) && m.now >= m.silentAt(&m.leader)
}

// doubtedHost returns the host to ask whether the master works: that of the master that this node follows, or would follow had this process
// not just stalled. After a start, until a master is detected, it is the host saved on disk.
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

// hostOfLeader returns the host of a master. A node that learned of the master only through peers may have the host saved on disk.
func (m *Machine) hostOfLeader(l *leader) Watch {
	if l.liveness.Address == "" && l.term == m.cfg.Master.Term {
		return m.cfg.Master
	}
	return Watch{Term: l.term, Liveness: l.liveness}
}

// askHostAt returns when the master's host is next asked: once a heartbeat is half an interval late, and then every half delay. A healthy
// cluster never asks.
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

// peerLives applies the answer of a master's host. The answer counts from the time of the question, for at most the detection time, and
// only for the term that was asked about. Anything more requires heartbeats, which can be authenticated.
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
	if m.masterHost.hostAnswer.term == l.term {
		until = max(until, m.masterHost.hostAnswer.until) // A slow answer never shortens the deadline.
	}
	m.masterHost.hostAnswer.term, m.masterHost.hostAnswer.until = l.term, until
	if !m.fresh(l) {
		return // The master has resigned or exited.
	}
	m.turn.from = never
	if !m.role.is(Standby) {
		m.becomeStandby(leads(l.term))
	}
	if m.followsByHostOnly() {
		m.reportLostHeartbeats(Deaf, hostOnlyText)
	}
}

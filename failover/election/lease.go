package election

import (
	"math"
	"time"

	"github.com/understudy-ha/understudy/failover/election/quorum"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// leaseState says whether a master's host may work.
type leaseState uint8

const (
	// leaseAwaited: the node is elected, but no majority has acknowledged it yet. Its host has not been promoted.
	leaseAwaited leaseState = iota
	// leaseHeld: the host has been promoted. Without a quorum that follows the election at once, and the state never changes again.
	leaseHeld
	// leaseLapsed: the host has been promoted, and must not work until a majority acknowledges again.
	leaseLapsed
)

// acknowledgement is the last heartbeat that this voter has acknowledged. For so long (lasts) the master may rely on it, and this voter
// grants no claim: the longer of both nodes' S.
type acknowledgement struct {
	term      cluster.Term
	at, lasts time.Duration
}

// acknowledge answers a heartbeat. From now on this node grants no claim for as long as the master may work without another answer, which
// is the master's S. That promise, and all that the heartbeat tells, are on disk before the answer is sent. A node that has acknowledged a
// later term, or granted one in which another node may lead, does not acknowledge an earlier one.
func (m *Machine) acknowledge(beat Heartbeat) {
	if m.quorum() && !m.vote.Voted && !m.role.is(Master) && beat.Set.Term == beat.Term {
		m.takeSet(beat.Set) // A node without a vote may have the messages that the voters wait for, and needs the set to know whether it can lead.
	}
	if !m.quorum() || m.cfg.Observer || !m.vote.Voted || m.role.is(Master) || beat.Term.Compare(m.acked.term) < 0 || beat.Term == m.ended.term ||
		!m.mayAcknowledge(beat.Term) {
		return
	}
	if beat.Set.Term == beat.Term {
		m.takeSet(beat.Set)
	}
	lasts := m.patience(m.peer(beat.Term.Node))
	m.vote.Promise = max(m.vote.Promise, lasts)
	if m.unwritten() {
		m.saveVote()
	}
	m.acked = acknowledgement{term: beat.Term, at: m.now, lasts: lasts}
	m.sendTo(beat.Term.Node, Ack{Term: beat.Term, Sequence: beat.Sequence, Voters: m.vote.Voters.Stamp})
}

// receiveAck counts the acknowledgement of a heartbeat.
func (m *Machine) receiveAck(p *peer, disk uint64, a Ack) {
	master := m.role.master()
	if master == nil || a.Term != master.term {
		return
	}
	if !m.vote.Voters.Counts(p.id, disk) && !master.change.before.Counts(p.id, disk) {
		return // What the node has acknowledged with the disk that counts is not forgotten for this one.
	}
	if master.support.Acknowledge(p.id, disk, a.Sequence, a.Voters) {
		m.confirm(master)
	}
}

// confirm works out up to when a majority has acknowledged this master. The first time that gives it a lease, its host is told to work.
func (m *Machine) confirm(master *mastership) {
	master.confirmed = m.supported(master)
	m.settleChange(master)
	m.countSet(master)
	if master.state == leaseAwaited && m.now < m.leaseEnd(master) {
		m.promoteHost(master)
	}
	if master.state == leaseLapsed && m.now < m.leaseEnd(master) {
		master.state = leaseHeld
		m.report(Progress, "", "a majority acknowledges term %v again", master.term)
	}
}

// supported is the latest heartbeat, by its time, that a majority has acknowledged. While one list of voters replaces another, a majority
// of either will do: the two have a node in common, so either keeps all others from leading.
func (m *Machine) supported(master *mastership) time.Duration {
	return max(m.supportedBy(master, m.vote.Voters), m.supportedBy(master, master.change.before))
}

// supportedBy is the same for one list of voters.
func (m *Machine) supportedBy(master *mastership, v quorum.Voters) time.Duration {
	return master.support.Since(v, m.cfg.ID, m.vote.Disk)
}

// leaseEnd is until when this master's host may work. With a quorum that is S after the last heartbeat was sent that a majority has
// acknowledged, less what the clocks of both sides may be wrong. So the lease has ended, by any clock, before a voter of that majority may
// grant another claim.
func (m *Machine) leaseEnd(master *mastership) time.Duration {
	if !m.quorum() {
		return master.support.At + m.cfg.Suspicion()
	}
	if master.confirmed == never {
		return never
	}
	return master.confirmed + m.cfg.Lease()
}

// holdLease reports whether this node is still the master. Without a lease its host must not work, but it keeps the role for a while: if a
// majority acknowledges it in time, the work continues in the same term.
func (m *Machine) holdLease(master *mastership) bool {
	end := max(m.leaseEnd(master), m.role.since)
	switch {
	case m.now < end:
	case m.now >= m.keptUntil(master):
		m.becomeStandby("no majority of the voters has acknowledged it for " + (m.now - end + m.cfg.Lease()).Round(time.Millisecond).String())
		return false
	case master.state == leaseHeld:
		master.state = leaseLapsed
		m.report(Lapsed, "", "no majority of the voters %v acknowledges term %v: the gate is shut until one does", m.vote.Voters.IDs, master.term)
	}
	return true
}

// keptUntil is how long a master keeps its role without a lease: for S, and as long as promotions are paused if its host was told to work,
// because no other node could take the role. After a pause S begins anew, since the majority may have come back together with the news of
// its end.
func (m *Machine) keptUntil(master *mastership) time.Duration {
	if master.state != leaseAwaited && m.pause.On {
		return math.MaxInt64
	}
	return max(m.leaseEnd(master), m.role.since, m.resumedAt) + m.cfg.Suspicion()
}

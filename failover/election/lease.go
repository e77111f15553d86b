package election

import (
	"math"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// A voter that acknowledges a heartbeat promises to grant no claim for the detection time. The promises of a majority are the master's
// lease. The lease counts from the sending of the heartbeat and is shorter than the detection time by what the clocks of both sides may be
// wrong, so it has ended, by any clock, before a voter of that majority may grant another claim. Without a quorum the lease lasts for the
// detection time from the last heartbeat.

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

// lease is the time for which a master's host may work.
type lease struct {
	state leaseState
	// confirmed is when the last heartbeat was sent that counts; never before the first. The lease lasts for length from then.
	confirmed, length time.Duration
	// elected is when the mastership began. grace is how long the role is kept without a lease.
	elected, grace time.Duration
}

func newLease(cfg Config, now time.Duration) lease {
	l := lease{confirmed: never, length: cfg.Suspicion(), elected: now, grace: cfg.Suspicion()}
	if cfg.Members > 0 {
		l.length = cfg.Lease()
	}
	return l
}

// leaseChange is what has just happened to a lease.
type leaseChange uint8

const (
	leaseUnchanged leaseChange = iota
	leaseBegins                // the host has to be promoted
	leaseLapses                // the gate is shut, the role is kept
	leaseReturns               // the work goes on in the same term
	leaseLost                  // the role has to be given up
)

// end is until when the host may work; never if there has been no lease yet.
func (l *lease) end() time.Duration {
	if l.confirmed == never {
		return never
	}
	return l.confirmed + l.length
}

func (l *lease) valid(now time.Duration) bool { return now < l.end() }

// promoted reports whether the host has been told to work in this term.
func (l *lease) promoted() bool { return l.state != leaseAwaited }

// activate moves a valid lease to leaseHeld. It is called after confirmed has changed.
func (l *lease) activate(now time.Duration) leaseChange {
	if l.state == leaseHeld || !l.valid(now) {
		return leaseUnchanged
	}
	change := leaseBegins
	if l.state == leaseLapsed {
		change = leaseReturns
	}
	l.state = leaseHeld
	return change
}

// expire notices that the lease has run out. The master keeps its role for a while, because a majority may still come back.
func (l *lease) expire(now time.Duration, paused bool, resumedAt time.Duration) leaseChange {
	switch {
	case l.valid(now):
	case now >= l.roleKeptUntil(paused, resumedAt):
		return leaseLost
	case l.state == leaseHeld:
		l.state = leaseLapsed
		return leaseLapses
	}
	return leaseUnchanged
}

// roleKeptUntil is when a master without a lease gives up its role. While promotions are paused a promoted master keeps it, because no other
// node could take it. The grace begins anew at resumedAt, the end of a pause: the majority may have come back together with that news.
func (l *lease) roleKeptUntil(paused bool, resumedAt time.Duration) time.Duration {
	if paused && l.promoted() {
		return math.MaxInt64
	}
	return max(l.end(), l.elected, resumedAt) + l.grace
}

// unconfirmedFor is the time without a majority that the log names when the lease is lost.
func (l *lease) unconfirmedFor(now time.Duration) time.Duration {
	return now - max(l.end(), l.elected) + l.length
}

// promise is the voter's side of a lease: the time in which it grants no claim.
type promise struct {
	// inherited is until when a promise of the node's previous life may last; never if there can be none.
	inherited time.Duration
	// The last heartbeat that this voter has acknowledged was of term. That was at the time at, and binds the voter for lasts.
	term      cluster.Term
	at, lasts time.Duration
}

// newPromise assumes that a node which knows voters from its disk has acknowledged a master just before its start, perhaps with other settings.
func newPromise(cfg Config) promise {
	if !cfg.Vote.Voters.Settled {
		return promise{inherited: never}
	}
	return promise{inherited: cfg.Start + max(cfg.Suspicion(), cfg.Vote.Promise)}
}

// inherit binds the voter until a time, for a promise that another life of the node may have given.
func (p *promise) inherit(until time.Duration) { p.inherited = max(p.inherited, until) }

// bound is for how much longer an inherited promise lasts.
func (p *promise) bound(now time.Duration) time.Duration { return max(p.inherited, now) - now }

// give notes that a heartbeat of a term was acknowledged.
func (p *promise) give(term cluster.Term, at, lasts time.Duration) {
	p.term, p.at, p.lasts = term, at, lasts
}

// freeAt is when the voter may grant a claim. An acknowledgement does not bind it if that term has ended, or if the master's host was seen
// to be gone afterwards.
func (p *promise) freeAt(ended cluster.Term, gone evidence) time.Duration {
	if p.term.IsZero() || p.term == ended || p.term == gone.term && p.at <= gone.at {
		return p.inherited
	}
	return max(p.inherited, p.at+p.lasts)
}

// freeAt is when this node may grant a claim. Evidence of a death frees a voter only with failover.evidence.
func (m *Machine) freeAt() time.Duration {
	if !m.cfg.Evidence {
		return m.promise.freeAt(m.ended.term, evidence{})
	}
	return m.promise.freeAt(m.ended.term, m.masterHost.gone)
}

// acknowledge answers a heartbeat. The promise lasts for the longer detection time of the two nodes. It is on disk, with all that the
// heartbeat carries, before the answer is sent. A node that has acknowledged a later term, or granted one in which another node may lead,
// does not answer.
func (m *Machine) acknowledge(beat Heartbeat) {
	if !m.quorum() || m.role.is(Master) {
		return
	}
	answers := m.vote.Voted && !m.cfg.Observer && !beat.Term.Less(m.promise.term) && beat.Term != m.ended.term && m.mayAcknowledge(beat.Term)
	// A node without a vote needs the in-sync set as well: it tells that node whether it can lead.
	if beat.Set.Term == beat.Term && (answers || !m.vote.Voted) {
		m.takeSet(beat.Set)
	}
	if !answers {
		return
	}
	lasts := m.patience(beat.Term.Node)
	m.vote.Promise = max(m.vote.Promise, lasts)
	if m.voteFile.lacks(&m.vote) {
		m.saveVote()
	}
	m.promise.give(beat.Term, m.now, lasts)
	m.sendTo(beat.Term.Node, Ack{Term: beat.Term, Sequence: beat.Sequence, Voters: m.vote.Voters.Stamp})
}

// receiveAck counts the acknowledgement of a heartbeat. It ignores one from a voter whose data folder was replaced: that must not
// overwrite the voter's earlier, valid acknowledgement.
func (m *Machine) receiveAck(p *peer, disk uint64, a Ack) {
	master := m.role.master()
	if !m.quorum() || master == nil || a.Term != master.term {
		return
	}
	counts := m.vote.Voters.Counts(p.id, disk) || master.change.before.Counts(p.id, disk)
	if counts && master.support.Acknowledge(p.id, disk, a.Sequence, a.Voters) {
		m.countAcks(master)
	}
}

// countAcks updates all that depends on the acknowledgements of a majority: the lease, a change of the voters, and the in-sync set.
func (m *Machine) countAcks(master *mastership) {
	master.lease.confirmed = master.supported(m.vote.Voters)
	m.advanceChange(master)
	master.recording.count(&m.vote, &m.voteFile, master.support, master.change.before)
	m.applyLeaseChange(master, master.lease.activate(m.now))
}

// applyLeaseChange acts on what has happened to the lease. After leaseLost this node is a standby.
func (m *Machine) applyLeaseChange(master *mastership, change leaseChange) {
	switch change {
	case leaseUnchanged:
	case leaseBegins:
		m.promoteHost(master)
	case leaseLapses:
		m.report(Lapsed, "", "no majority of the voters %v acknowledges term %v: the gate is shut until one does", m.vote.Voters.IDs, master.term)
	case leaseReturns:
		m.report(Progress, "", "a majority acknowledges term %v again", master.term)
	case leaseLost:
		m.becomeStandby("no majority of the voters has acknowledged it for " + master.lease.unconfirmedFor(m.now).Round(time.Millisecond).String())
	}
}

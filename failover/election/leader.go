package election

import (
	"math"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// leader is this node's record of the master that it follows.
type leader struct {
	term     cluster.Term
	sequence uint64
	// at is when any node last received a heartbeat of the term; direct is when this node did.
	at, direct time.Duration
	// since is when the first heartbeat of the term arrived.
	since      time.Duration
	members    []string
	liveness   cluster.Liveness
	secondHand bool
	// site is that of the process that sends the heartbeats; 0 if unknown.
	site  uint64
	reach reach
}

// ending is a master's announcement that its term is over.
type ending struct {
	term cluster.Term
	// Heartbeats of the term up to sequence no longer count. at is when the announcement arrived.
	sequence uint64
	at       time.Duration
	// crashed is the last term whose resignation reported a crash.
	crashed cluster.Term
}

// fresh reports whether a master counts as alive.
func (m *Machine) fresh(l *leader) bool {
	return !l.term.IsZero() && l.term != m.ended.term && !m.dead(l) && m.now < m.suspectedAt(l)
}

// observe records a heartbeat that this node received directly or that a peer reported. Reports keep a node that is cut off from a live
// master from claiming. Only a heartbeat newer than the last one counts, so repeated reports do not postpone the suspicion.
func (m *Machine) observe(at time.Duration, term cluster.Term, sequence uint64, direct bool) {
	m.highest = max(m.highest, term.Number)
	if term.IsZero() || term.Number < m.vote.Roster.Generation.FirstTerm() || term == m.ended.term && sequence <= m.ended.sequence {
		return
	}
	if term.Node == m.ended.term.Node && term.Number < m.ended.term.Number && m.now < m.ended.at+m.cfg.Suspicion() {
		return // A delayed message from an earlier term of that node. After the detection time it counts: the node may have lost its disk.
	}
	if term == m.ended.term {
		m.ended.term = cluster.Term{} // A later heartbeat shows that the term has not ended.
	}
	next := leader{term: term, sequence: sequence, at: at, direct: never, since: at}
	if direct {
		next.direct = at
	}
	if master := m.role.master(); master != nil {
		if term.Compare(master.term) <= 0 || !m.fresh(&next) {
			return
		}
		m.report(Conflict, term.Node, "it leads in term %v, this node in the lower %v: this node stands down", term, master.term)
		m.becomeStandby("a master of the higher term " + term.String() + " was found")
	}
	current := m.leader
	if !m.newer(&next, &current) {
		if term == current.term && direct {
			m.leader.direct = max(m.leader.direct, at)
		}
		return
	}
	if term == current.term {
		next.members, next.liveness, next.secondHand = current.members, current.liveness, current.secondHand
		next.since, next.site, next.reach = current.since, current.site, current.reach
		next.at = max(next.at, current.at)
		next.direct = max(next.direct, current.direct)
		if next.at >= next.direct+next.reach.lease {
			next.reach.lease = 0 // Only peers report this master, and less often than once per short lease.
		}
	}
	m.leader = next
	if !m.fresh(&next) {
		return
	}
	if term != current.term {
		m.turn.passed.until, m.turn.successor.until = never, never // The election has a winner.
		if m.yields() {
			m.presence.next = min(m.presence.next, m.now)
		}
	}
	if term == m.masterHost.gone.term {
		m.masterHost.gone = evidence{}
		m.report(Contradicted, term.Node, "its host's port refused a connection, but it still sends heartbeats in term %v: does a firewall reset connections?", term)
	}
	// The next number is saved in advance, so that a claim does not wait for the disk.
	m.save(min(m.highest+1, math.MaxInt64))
	m.noteSecondHand()
	m.turn.from = never
	m.turn.forgetFailures()
	if m.role.is(Candidate) && !direct {
		m.report(Objected, term.Node, "a claim was withdrawn: others receive its heartbeats in term %v, this node did not", term)
	}
	if m.role.is(Starting) || m.role.is(Candidate) {
		m.becomeStandby(leads(term))
	} else if term != current.term {
		m.report(Progress, term.Node, "leads in term %v", term)
	}
}

const leadsInTerm = " leads in term "

func leads(term cluster.Term) string { return term.Node + leadsInTerm + term.String() }

// newer reports whether next replaces current. Within a term, the later heartbeat wins. Across terms, a live master wins over a silent one,
// and otherwise the higher term wins.
func (m *Machine) newer(next, current *leader) bool {
	switch {
	case next.term == current.term:
		return next.sequence > current.sequence
	case m.fresh(next) != m.fresh(current):
		return m.fresh(next)
	}
	return next.term.Compare(current.term) > 0
}

// noteSecondHand reports, once, that the master is known only from the reports of peers. A new master gets the usual time, because
// a report can overtake its first heartbeat.
func (m *Machine) noteSecondHand() {
	l := &m.leader
	followsByHostOnly := l.term.Node != m.cfg.ID && m.now-max(l.direct, l.since, m.cfg.Start) >= m.patience(l.term.Node)
	if !followsByHostOnly {
		l.secondHand = false
		return
	}
	m.reportLostHeartbeats(SecondHand, "only other nodes report the master: its datagrams do not arrive here")
}

// reportLostHeartbeats makes one report, of either kind, while the master's heartbeats do not arrive. A stalled process receives nothing, so
// the detection time starts again after a stall.
func (m *Machine) reportLostHeartbeats(kind ReportKind, text string) {
	if l := &m.leader; !l.secondHand && m.now >= m.stallEnd+m.patience(l.term.Node) {
		l.secondHand = true
		m.report(kind, l.term.Node, "%s", text)
	}
}

// noteEndOfTerm records a master's announcement that its term has ended.
func (m *Machine) noteEndOfTerm(term cluster.Term, sequence uint64) {
	m.highest = max(m.highest, term.Number)
	if term != m.leader.term && term.Compare(m.ended.term) < 0 {
		return
	}
	if term != m.ended.term {
		m.ended.at = m.now
	}
	m.ended.term, m.ended.sequence = term, sequence
	switch {
	case term == m.leader.term:
		m.ended.sequence = max(m.leader.sequence, sequence)
		m.leader.sequence = m.ended.sequence
	case !m.fresh(&m.leader):
		m.leader = leader{term: term, sequence: sequence, at: m.now, direct: m.now, members: m.leader.members}
	}
}

// Cause is the reason why a node considers the cluster to have no master.
type Cause uint8

// The causes.
const (
	// trusting: there is a master.
	trusting Cause = iota
	// Nobody means that this node has never seen a master.
	Nobody
	// Silence: the master's heartbeat has stopped.
	Silence
	// Resigned: the master has announced the end of its term.
	Resigned
	// Gone means that there is evidence that the master's host process has exited.
	Gone
	// Crashed: the master's host process has exited, and its election plugin has resigned for it.
	Crashed
)

// announced reports whether the master's node has announced the end of its term.
func (c Cause) announced() bool { return c == Resigned || c == Crashed }

// String gives the cause in words.
func (c Cause) String() string {
	switch c {
	case Nobody:
		return "no master was found"
	case Silence:
		return "the master is silent"
	case Resigned:
		return "the master has resigned"
	case Gone:
		return "the master's process is gone"
	case Crashed:
		return "the master's process has exited"
	}
	return "the master lives"
}

// suspicion returns why this node suspects the master, or trusting if it does not. slack moves the deadline earlier by that much.
func (m *Machine) suspicion(slack time.Duration) Cause {
	switch {
	case m.now < m.suspectAt()-slack:
		return trusting
	case m.leader.term.IsZero():
		return Nobody
	case m.leader.term == m.ended.term && m.ended.term == m.ended.crashed:
		return Crashed
	case m.leader.term == m.ended.term:
		return Resigned
	case m.dead(&m.leader):
		return Gone
	}
	return Silence
}

// suspectAt returns when this node will suspect the master unless a heartbeat arrives first.
func (m *Machine) suspectAt() time.Duration {
	switch {
	case !m.leader.term.IsZero() && (m.leader.term == m.ended.term || m.dead(&m.leader)):
		return m.now
	case !m.leader.term.IsZero():
		return m.suspectedAt(&m.leader)
	case m.everybodyStarts():
		if m.turn.peerFoundNoMaster {
			return m.now
		}
		return m.cfg.Start + m.cfg.Delay
	}
	return m.cfg.Start + m.cfg.Suspicion()
}

// everybodyStarts reports whether the whole cluster is starting, so that there is no master to wait for: at least one peer is live, no live
// peer is or reports a live master, and every peer saved on disk is live.
func (m *Machine) everybodyStarts() bool {
	heard := 0
	for _, p := range m.peers {
		if !p.live(m.now) {
			continue
		}
		h := p.about.Heard
		if p.about.Role == Master || !h.Term.IsZero() && h.Age+m.now-p.at < p.patience {
			return false
		}
		heard++
	}
	for _, id := range m.known {
		if !m.peers.hears(id, m.now) {
			return false
		}
	}
	return heard > 0
}

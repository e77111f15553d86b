package election

import (
	"slices"

	"github.com/understudy-ha/understudy/failover/election/insync"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// The mirror's in-sync set, as far as the election has to know it. With a quorum a majority of the voters has a set on
// disk before the master commits anything without the nodes that the set leaves out. So in any majority that grants a claim
// at least one voter knows whether the claimant was left out, whatever the claimant believes. That voter may be a witness, which has
// no mirror.

// recording is how far the voters have recorded the last in-sync set of this master's term.
type recording struct {
	// beat is the first heartbeat that carried the set; 0 before that, and while the set is not on this node's own disk.
	beat uint64
	// done is the version of the last set that a majority has on disk.
	done uint64
}

// recordSet has the voters record the in-sync set that the master's mirror wants recorded: it is written here first, and then sent at once
// with a heartbeat. When a voter acknowledges the heartbeat it has the set on disk.
func (m *Machine) recordSet(master *mastership) {
	set := m.host.Set
	switch {
	case m.host.NoMirror && !m.vote.Set.IsZero():
		set = cluster.InSyncSet{Term: master.term, Version: 1} // There was one. What it held keeps no node from leading after this term.
	case len(set.Members) == 0:
		return
	}
	if !m.quorum() || set.Term != master.term || max(len(set.Members), len(set.Before)) > MaxPeers || m.now < m.voteFile.retryAt {
		return
	}
	m.takeSet(set)
	switch {
	case !m.voteFile.lacksSet(&m.vote):
	case m.vote.Set.Stamp() == m.voteFile.written.Set.Stamp():
		m.saveVote()
	default:
		master.recording.beat = 0
		m.saveVote()
		m.announce(master)
	}
}

// takeSet takes over a later in-sync set, or the news that the last one counts now.
func (m *Machine) takeSet(set cluster.InSyncSet) {
	if !set.Supersedes(m.vote.Set) {
		return
	}
	if set.Stamp() != m.vote.Set.Stamp() {
		m.setAt = m.now
	}
	m.vote.Set = set
}

// setForHeartbeat is the set that a heartbeat carries: the last one of this term that is on disk here. If a later one cannot be saved it is
// the one before: a new voter that had heard of no set would let any node lead.
func (m *Machine) setForHeartbeat(master *mastership) cluster.InSyncSet {
	if !m.quorum() || m.voteFile.written.Set.Term != master.term {
		return cluster.InSyncSet{}
	}
	return m.voteFile.written.Set
}

// noteSetBeat notes the first heartbeat that carries a set.
func (m *Machine) noteSetBeat(master *mastership) {
	if m.quorum() && master.recording.beat == 0 && m.vote.Set.Term == master.term && m.vote.Set.Stamp() == m.voteFile.written.Set.Stamp() {
		master.recording.beat = master.support.Beats
	}
}

// countSet works out whether a majority of the voters has the set on disk; of both lists while one replaces the other.
func (m *Machine) countSet(master *mastership) {
	if master.recording.beat == 0 || master.recording.done == m.vote.Set.Version {
		return
	}
	own, beat := m.voteFile.onDisk.Set.Stamp() == m.vote.Set.Stamp(), master.recording.beat
	if master.support.HasBeat(m.vote.Voters, beat, own) && (!master.change.pending() || master.support.HasBeat(master.change.before, beat, own)) {
		master.recording.done = m.vote.Set.Version
	}
}

// ownSet is the in-sync set by which this node's mirror holds all that is committed; zero if there is none.
func (m *Machine) ownSet() cluster.SetStamp {
	if !m.host.Set.Has(m.cfg.ID) {
		return cluster.SetStamp{}
	}
	return m.host.Set.Stamp()
}

// lacks says what a claimant's mirror may lack of the committed messages.
func (m *Machine) lacks(c Claim) insync.Lack {
	set := &m.vote.Set
	if m.cfg.Unclean || set.IsZero() {
		return insync.Nothing
	}
	if c.Set.IsZero() && c.Standing.InSync && set.Has(c.Term.Node) {
		return insync.Nothing // its host has not said yet in which set it is
	}
	return m.sets().Lacks(mirrorOf(c))
}

func mirrorOf(c Claim) insync.Mirror { return insync.Mirror{Node: c.Term.Node, Holds: c.Set} }

// sets is the last recorded set, with what the nodes that are heard tell of their mirrors.
func (m *Machine) sets() *insync.Sets {
	s := &insync.Sets{
		Last: m.vote.Set, Own: insync.Mirror{Node: m.cfg.ID, Holds: m.ownSet(), Lacks: m.ownMissingSet()}, Witness: m.cfg.Witness,
		Others: make([]insync.Mirror, 0, len(m.peers)),
	}
	for _, p := range m.peers {
		if p.live(m.now) {
			s.Others = append(s.Others, insync.Mirror{Node: p.id, Holds: p.about.Set, Lacks: p.about.Lacks})
		}
	}
	return s
}

// ownMissingSet is the last recorded set if this node's mirror does not hold what is committed by it; zero if it does or that is not known.
// The mirror knows a set before the election does, but the news may need a moment.
func (m *Machine) ownMissingSet() cluster.SetStamp {
	last := m.vote.Set.Stamp()
	if !m.hostSpeaks() || !m.host.MirrorKnown || m.hostAt < m.setAt+m.cfg.HostSilence() || m.ownSet().Compare(last) >= 0 {
		return cluster.SetStamp{}
	}
	return last
}

// sendSetTo tells a node of the last set while no node leads, if that node is awaited and may not have heard of the set.
func (m *Machine) sendSetTo(p *peer) {
	last := &m.vote.Set
	asked := slices.Contains(last.Members, p.id) || slices.Contains(last.Before, p.id)
	if asked && m.quorum() && !m.role.is(Master) && !m.fresh(&m.leader) && p.about.MirrorKnown && !m.sets().HasTold(p.id) {
		m.sendTo(p.id, Answer{Claim: last.Term, Verdict: Defer, Set: *last})
	}
}

// unsynced is why a node does not lead whose mirror is not in sync, where no set was recorded.
const unsynced = "its mirror is not in sync, and failover.unclean is off: messages in flight could be lost"

// ownLack is why this node's own mirror keeps it from leading; empty if it does not.
func (m *Machine) ownLack() string {
	switch {
	case m.cfg.Unclean:
	case m.quorum() && !m.vote.Set.IsZero():
		c := m.ownClaim()
		return m.sets().Explain(m.lacks(c), mirrorOf(c))
	case m.mirrored && !m.host.InSync:
		return unsynced
	}
	return ""
}

func (m *Machine) ownClaim() Claim { return m.claimOf(cluster.Term{Node: m.cfg.ID}) }

// lacksNothingCommitted reports whether a claim that has won is known to lack no committed message.
func (m *Machine) lacksNothingCommitted(c Claim) bool {
	return m.host.NoMirror && !m.mirrored || c.Standing.InSync || m.quorum() && !m.cfg.Unclean && !m.vote.Set.IsZero() && !c.Set.IsZero()
}

// refuseLacking reports whether a voter must refuse a claim because of the claimant's mirror, and logs that once.
func (m *Machine) refuseLacking(c Claim) bool {
	missing := m.lacks(c)
	if missing == insync.Nothing {
		return false
	}
	if refused := (refusal{c.Term.Node, m.vote.Set.Stamp()}); m.refused != refused {
		m.refused = refused
		m.report(Objected, c.Term.Node, "its claim is not granted: %s", m.sets().Explain(missing, mirrorOf(c)))
	}
	return true
}

// refusal is a claim that was not granted.
type refusal struct {
	claimant string
	set      cluster.SetStamp
}

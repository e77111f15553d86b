package election

import (
	"slices"

	"github.com/understudy-ha/understudy/failover/election/quorum"
)

// enrol finds the voters when a cluster is born. Of N nodes that all hear each other and have no list yet, the one with the least id
// proposes a list of them. Each of them writes the proposal to disk and does not agree to another; the list holds when all N have agreed.
// So two lists with a common node can never both hold.
func (m *Machine) enrol() {
	if !m.quorum() || m.cfg.Observer {
		return
	}
	if m.voteFile.lacksVoters(&m.vote) && m.now >= m.voteFile.retryAt {
		// The disk is new, or has failed before. The others count on what is kept.
		m.saveVote()
		m.presence.next = m.now
	}
	if m.vote.Voters.Settled {
		return
	}
	if len(m.vote.Voters.IDs) > 0 {
		m.settleBirth()
		return
	}
	if m.now < m.cfg.Start+m.cfg.Delay {
		return
	}
	m.agree(m.proposal())
}

// agree writes a proposed list of first voters to disk, and announces it. An empty list is ignored.
func (m *Machine) agree(proposal quorum.Voters) {
	if len(proposal.IDs) == 0 {
		return
	}
	m.vote.Voters = proposal
	m.saveVote()
	m.report(Progress, "", "agrees to the voters %v", proposal.IDs)
	m.presence.next = m.now
	m.settleBirth()
}

// enrolWithoutQuorum lets a running cluster gain a quorum. When all other N-1 nodes have been restarted with failover.members=N, the master,
// which lacks that setting, proposes the first voters, itself included. It goes on working, and does not vote until its own restart. The other
// voters are a majority without it, so it can hand over to one of them.
func (m *Machine) enrolWithoutQuorum() {
	switch {
	case m.quorum() || m.now < m.voteFile.retryAt:
	case len(m.vote.Voters.IDs) == 0:
		if proposal := m.proposalWithoutQuorum(); len(proposal.IDs) > 0 {
			m.agree(proposal)
			m.speakUp()
		}
	case m.voteFile.lacksVoters(&m.vote):
		m.saveVote()
	case !m.vote.Voters.Settled:
		m.settleBirth()
	}
}

// proposalWithoutQuorum is the list that a master without failover.members can propose now; empty if there is none.
func (m *Machine) proposalWithoutQuorum() quorum.Voters {
	const leastMembers = 3 // With fewer the other voters are no majority.
	var ids []string
	members := 0
	for _, p := range m.peers {
		a := &p.about
		if !p.live(m.now) || a.Observer || a.Members == 0 {
			continue
		}
		// A node without an uptime is older than version 0.3.0, and would not agree.
		if len(p.voters.IDs) > 0 || a.Uptime == 0 || members != 0 && a.Members != members {
			return quorum.Voters{}
		}
		ids, members = append(ids, p.id), a.Members
	}
	if members < leastMembers || len(ids) != members-1 {
		return quorum.Voters{} // N nodes with failover.members find their voters without this one.
	}
	ids = append(ids, m.cfg.ID)
	slices.Sort(ids)
	if !m.allHear(ids) {
		return quorum.Voters{}
	}
	return m.firstVoters(ids)
}

// proposal is the list that this node can agree to now; empty if there is none.
func (m *Machine) proposal() quorum.Voters {
	blank := []string{m.cfg.ID}
	var follow quorum.Voters
	var asked []string
	for _, p := range m.peers {
		v := p.voters
		switch {
		case !p.live(m.now) || p.about.Observer:
		case p.about.Members != m.cfg.Members && (p.about.Members != 0 || !v.Counts(p.id, p.about.Disk)): // See enrolWithoutQuorum.
		case v.Settled:
			return quorum.Voters{}
		case v.Counts(p.id, p.about.Disk): // Else it was agreed to on a disk that is gone, and the node has told of no list since.
			if v.Counts(m.cfg.ID, m.vote.Disk) && len(v.IDs) == m.cfg.Members && (len(follow.IDs) == 0 || slices.Compare(v.IDs, follow.IDs) < 0) {
				follow = v
			}
			asked = append(asked, v.IDs...)
		default:
			blank = append(blank, p.id)
		}
	}
	if len(follow.IDs) > 0 {
		return follow.Clone()
	}
	blank = slices.DeleteFunc(blank, func(id string) bool { return slices.Contains(asked, id) }) // They may agree to that list at this moment.
	if len(blank) < m.cfg.Members {
		return quorum.Voters{}
	}
	slices.Sort(blank)
	blank = blank[:m.cfg.Members]
	if blank[0] != m.cfg.ID || !m.allHear(blank) || m.now < m.cfg.Start+m.cfg.Suspicion() && m.isPreceded() {
		return quorum.Voters{}
	}
	return m.firstVoters(blank)
}

// firstVoters is the list of a cluster's first voters. The ids must be sorted.
func (m *Machine) firstVoters(ids []string) quorum.Voters {
	v := quorum.Voters{Stamp: quorum.Stamp{Count: 1}, IDs: ids}
	for _, id := range ids {
		v.Disks = append(v.Disks, m.electorate().disk(id))
	}
	return v
}

// isPreceded reports whether other nodes hear one with a lesser id that this node does not hear. That node may be proposing a list at this
// moment, and if some agreed to its list and some to this node's, neither would ever hold.
func (m *Machine) isPreceded() bool {
	for _, p := range m.peers {
		for _, h := range p.about.Hears {
			if h.NodeID < m.cfg.ID && !m.peers.hears(h.NodeID, m.now) {
				return true
			}
		}
	}
	return false
}

// allHear reports whether all of a list say that they hear all others of it.
func (m *Machine) allHear(ids []string) bool {
	for _, id := range ids {
		if id == m.cfg.ID {
			continue
		}
		p := m.peers.find(id)
		if p == nil {
			return false
		}
		for _, other := range ids {
			if other != id && !slices.ContainsFunc(p.about.Hears, func(h Hearing) bool { return h.NodeID == other }) {
				return false
			}
		}
	}
	return true
}

// settleBirth makes the proposed list hold when all have agreed.
func (m *Machine) settleBirth() {
	if len(m.undecided()) > 0 {
		return
	}
	settled := m.vote.Voters
	settled.Settled = true
	m.keepVoters(settled)
	m.saveVote()
	m.report(Progress, "", "the voters are %v", m.vote.Voters.IDs)
	m.presence.next = m.now
}

// undecided returns the proposed voters that are not known to have agreed; none if one of them says that all have.
func (m *Machine) undecided() []string {
	var ids []string
	for _, id := range m.vote.Voters.IDs {
		p := m.peers.find(id)
		switch {
		case id == m.cfg.ID:
		case p == nil || !p.voters.Equal(m.vote.Voters):
			ids = append(ids, id)
		case p.voters.Settled:
			return nil
		}
	}
	return ids
}

// adoptVoters takes over a later list of voters, from whichever node it comes.
func (m *Machine) adoptVoters(v quorum.Voters) {
	if !m.quorum() || !v.Settled || len(v.IDs) == 0 || len(v.IDs) > MaxPeers || m.role.is(Master) {
		return
	}
	mine := m.vote.Voters
	if mine.Settled && v.Stamp.Compare(mine.Stamp) <= 0 {
		return
	}
	switch was, is := mine.Has(m.cfg.ID), v.Has(m.cfg.ID); {
	case !mine.Settled && len(mine.IDs) > 0 && !v.Equal(mine) && v.Stamp.Number == 0:
		m.report(Disagreement, "", "the cluster was born with the voters %v, and not with %v, to which this node has agreed", v.IDs, mine.IDs)
	case !was && is && !v.Counts(m.cfg.ID, m.vote.Disk):
		m.report(Disagreement, "", "this node is on the list of voters and does not vote: %s", m.electorate().lostVoteRemedy(v, m.cfg.ID))
	case !was && is:
		m.presence.next = m.now // The others count on its vote when they have heard that it knows of it.
	}
	m.keepVoters(v.Clone())
	m.highest = max(m.highest, v.Stamp.Number) // A master in an earlier term than its list could not change that.
	m.saveVote()
	m.report(Progress, "", "the voters are %v", v.IDs)
	if m.role.is(Candidate) {
		m.becomeStandby("claim withdrawn: the voters have changed") // The nodes that granted it may know only the previous list.
	}
}

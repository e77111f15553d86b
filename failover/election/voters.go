package election

import (
	"maps"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/failover/election/quorum"
)

// quorum reports whether a majority is asked for.
func (m *Machine) quorum() bool { return m.cfg.Members > 0 }

// noteQuorum remembers a node that has a quorum, while failover.members is not set here.
func (m *Machine) noteQuorum(p *peer) {
	if p.about.Members > 0 && p.voters.Settled {
		m.quorumKnownBy = p.id
	} else if m.quorumKnownBy == p.id {
		m.quorumKnownBy = ""
	}
}

// quorumObstacle says why a node without failover.members must not lead in a cluster with a quorum: it would ask no majority.
func (m *Machine) quorumObstacle() string {
	if m.quorumKnownBy != "" {
		return "failover.members is not set here, and " + m.quorumKnownBy + " has a quorum: set it as there"
	}
	return "failover.members is not set here, and the vote file knows a quorum: set it as on the other nodes, or, if none shall have one any more, " +
		"stop all and delete failover/vote in each data.dir"
}

// enrolled reports whether this node is on the list of voters, with the disk that it has.
func (m *Machine) enrolled() bool {
	return m.quorum() && m.vote.Voters.Settled && m.vote.Voters.Counts(m.cfg.ID, m.vote.Disk)
}

// votes reports whether this node votes. A voter that only observes neither grants claims nor acknowledges heartbeats.
func (m *Machine) votes() bool { return m.enrolled() && !m.cfg.Observer }

// abstention says why a node on a list of voters does not vote; empty if it does. The last that was heard of it counts, however long ago,
// because no vote comes back unless an operator acts.
func (m *Machine) abstention(v quorum.Voters, id string) string {
	disk, observes, members := m.vote.Disk, m.cfg.Observer, m.cfg.Members
	if p := m.peer(id); p != nil {
		disk, observes, members = p.about.Disk, p.about.Observer, p.about.Members
	} else if id != m.cfg.ID {
		return ""
	}
	switch {
	case !v.Counts(id, disk):
		return m.voteIsLost(v, id)
	case observes:
		return "failover.observe is on there"
	case members == 0:
		return "failover.members is not set there"
	}
	return ""
}

// abstaining returns the voters that do not vote, with the reasons.
func (m *Machine) abstaining() map[string]string {
	reasons := make(map[string]string)
	for _, id := range m.vote.Voters.IDs {
		if why := m.abstention(m.vote.Voters, id); why != "" {
			reasons[id] = why
		}
	}
	return reasons
}

// noteAbstention has the master report a voter that does not vote, once for each reason.
func (m *Machine) noteAbstention(p *peer) {
	why := ""
	if m.role.is(Master) && m.quorum() && m.vote.Voters.Has(p.id) {
		why = m.abstention(m.vote.Voters, p.id)
	}
	if why != "" && why != p.abstains {
		m.do(Report{Kind: Disagreement, Peer: p.id, Subject: "vote", Text: "it is on the list of voters and does not vote: " + why})
	}
	p.abstains = why
}

// voteIsLost says what an operator can do about a voter that has lost its vote file. As long as a majority of the voters has theirs, the
// master can admit it anew.
func (m *Machine) voteIsLost(v quorum.Voters, id string) string {
	var lost []string
	for _, id := range v.IDs {
		if (id == m.cfg.ID || m.peer(id) != nil) && !v.Counts(id, m.disk(id)) {
			lost = append(lost, id)
		}
	}
	switch left := len(v.IDs) - len(lost); {
	case left == 0:
		return "all voters have lost their vote files: stop all nodes, delete failover/vote in each data.dir, and start them"
	case left < v.Majority():
		return "a majority of the voters has lost its vote files: stop all nodes, and see 'bootstrap members recover " + strings.Join(lost, " ") +
			"' on another voter"
	}
	return "it has lost its vote file: admit it anew with 'bootstrap members replace " + id + " " + id + "' on the master"
}

// keepVoters makes a list the one that this node goes by.
func (m *Machine) keepVoters(v quorum.Voters) {
	m.vote.Voters = v
	m.vote.Voted = m.vote.Voted || v.Settled && v.Counts(m.cfg.ID, m.vote.Disk)
}

// unreachable says why no majority could be had now; empty if a claim makes sense. To claim promises nothing.
func (m *Machine) unreachable() string {
	if m.votes() {
		if reason := m.withheld(); reason != "" {
			return "this node's own vote: " + reason
		}
	}
	v := m.vote.Voters
	switch {
	case len(v.IDs) == 0 || !v.Settled:
		return "no quorum yet: " + m.withheld()
	case m.voting(v) < v.Majority():
		text := "no quorum: too few of the voters are heard"
		if silent := m.abstaining(); len(silent) > 0 {
			text += "; without a vote: " + strings.Join(slices.Sorted(maps.Keys(silent)), ", ")
		}
		return text
	}
	return ""
}

// voting counts the nodes on a list of voters that are heard and vote, this node included.
func (m *Machine) voting(v quorum.Voters) int {
	count := 0
	for _, id := range v.IDs {
		if p := m.peer(id); (id == m.cfg.ID || p != nil && m.live(p)) && m.abstention(v, id) == "" {
			count++
		}
	}
	return count
}

// disk is the number of the disk that a node votes with, as it has told.
func (m *Machine) disk(id string) uint64 {
	if p := m.peer(id); p != nil {
		return p.about.Disk
	}
	return m.vote.Disk
}

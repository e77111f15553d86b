package election

import (
	"cmp"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/failover/election/quorum"
)

// change is a change of the list of voters that this master has under way. Only one node joins or leaves at a time, so that any majority
// before and any majority after have a node in common. The first change of a term repeats the old list with a stamp of this term: then a
// change that an earlier master has left half done cannot count any more, which was the flaw of Raft's single-server changes.
type change struct {
	// next is the list that is wanted; none if nothing is under way.
	next quorum.Voters
	// before is the list before the newest one, as long as that is not known to hold; the newest was proposed at since. earlier is what before
	// was until then.
	before  quorum.Voters
	since   time.Duration
	earlier quorum.Voters
}

// underWay reports whether the list of voters is being changed.
func (c *change) underWay() bool { return len(c.next.IDs) > 0 || len(c.before.IDs) > 0 }

// changeMembers begins a change of the list of voters. It returns why not; empty if the change has begun, or is done already.
func (m *Machine) changeMembers(remove, add string) string {
	v, master := m.vote.Voters, m.role.master()
	switch {
	case !m.quorum():
		return "there is no quorum: failover.members is not set"
	case master == nil || !master.lease.promoted():
		return "this node does not lead: ask the master"
	case !master.lease.valid(m.now):
		return "no majority of the voters acknowledges this master: another one may lead by now"
	case master.change.underWay():
		return "another change is still under way"
	case remove == "" && add == "":
		return "one node has to be named"
	case remove != "" && add != "" && m.removedFor(remove, add):
		return ""
	case remove != "" && !v.Has(remove):
		return fmt.Sprintf("%s is no voter; the voters are %v", remove, v.IDs)
	case remove == m.cfg.ID:
		return "the master cannot remove itself: hand over first"
	case remove != "" && len(v.IDs) == 1:
		return "the last voter cannot be removed"
	case add != "" && add != remove && v.Has(add):
		return cmp.Or(m.abstention(v, add), add+" votes already")
	case add != "":
		if reason := m.admissible(add); reason != "" {
			return reason
		}
		if remove == "" && !m.knowsVoters(add) {
			return add + " has not heard of the current list of voters yet: try again"
		}
	}
	if master.recording.done == 0 && (!m.vote.Set.IsZero() || !m.host.Set.IsZero()) {
		// Only the old voters know the last set, and the mirror of a master that is none. After two changes there may be a majority without one of them.
		return "the voters have not heard yet which mirrors are in sync in this term: try again"
	}
	var next quorum.Voters
	if remove != "" {
		next = v.Without(remove)
	} else {
		next = v.With(add, m.disk(add))
	}
	if m.voting(next) < next.Majority() {
		return fmt.Sprintf("those that are heard, and vote, of the voters %v would be no majority, and nobody could work: start the others first", next.IDs)
	}
	master.change.next = next
	if v.Stamp.Number != master.term.Number {
		m.propose(master, v)
	} else {
		m.propose(master, next)
	}
	return ""
}

// removedFor reports whether a replacement has been done, at least by half: the old voter has left the list, and the new one is on it or is
// the one that is missing.
func (m *Machine) removedFor(remove, add string) bool {
	v := m.vote.Voters
	return !v.Has(remove) && (v.Has(add) || len(v.IDs) < m.cfg.Members)
}

// knowsVoters reports whether a future voter knows the present list. A node that hears nothing would only make a majority harder to find.
func (m *Machine) knowsVoters(id string) bool {
	return id == m.cfg.ID || m.peer(id).voters.Stamp == m.vote.Voters.Stamp
}

// admissible says why a node cannot become a voter now; empty if it can.
func (m *Machine) admissible(id string) string {
	if id == m.cfg.ID {
		return ""
	}
	p := m.peer(id)
	switch {
	case p == nil || !m.live(p):
		return id + " is not heard: start it first"
	case p.about.Observer:
		return id + " only observes"
	case p.about.Members == 0:
		return id + " has no quorum: failover.members is not set there"
	}
	return ""
}

// propose makes a list the newest one, and tells the voters of it. Until a majority has it on disk, the list before counts as well.
func (m *Machine) propose(master *mastership, next quorum.Voters) {
	v := m.vote.Voters
	master.change.since, master.change.earlier = m.now, master.change.before
	master.change.before, m.proposed = v, true
	next.Settled, next.Stamp = true, quorum.Stamp{Number: master.term.Number, Count: 1}
	if v.Stamp.Number == master.term.Number {
		next.Stamp.Count = v.Stamp.Count + 1
	}
	m.keepVoters(next)
	m.saveVote()
	m.report(Progress, "", "asks the voters %v to keep the list %v", v.IDs, next.IDs)
	m.sendHeartbeat(master)
}

// withdrawProposal goes back to the list before the newest one, which could not be saved here and which no other node has heard of.
func (m *Machine) withdrawProposal(master *mastership) {
	c := &master.change
	*c = change{before: c.earlier}
	if len(c.before.IDs) > 0 {
		c.next, c.since = m.vote.Voters, m.now // The change before is still under way.
	}
	master.lease.confirmed = master.supported(m.vote.Voters) // Not by the list that is none: the next one may have a majority without any of that.
}

// settleChange continues a change once a majority of the newest list has that list on disk. Any majority of the list before has one of
// these nodes. The same majority must also support the lease that the host was told: the next change may bring majorities without any node
// of the list before. No other answers are awaited, because a node that was lost or removed may never answer. If no such majority is found
// within S while this master has a lease, the list before is proposed again. Without a lease another master may lead, and nothing is done.
func (m *Machine) settleChange(master *mastership) {
	if len(master.change.before.IDs) == 0 || !master.lease.valid(m.now) {
		return
	}
	if !master.support.HasList(m.vote.Voters) || master.support.Since(m.vote.Voters) < master.lease.confirmed {
		if m.now >= master.change.since+m.cfg.Suspicion() {
			m.refusal = fmt.Sprintf("too few of %v have answered: the voters are %v again", m.vote.Voters.IDs, master.change.before.IDs)
			master.change.next = master.change.before
			m.propose(master, master.change.before)
		}
		return
	}
	master.change.before = quorum.Voters{}
	if m.vote.Voters.Same(master.change.next) {
		master.change.next = quorum.Voters{}
		m.report(Progress, "", "the voters are %v", m.vote.Voters.IDs)
		return
	}
	m.propose(master, master.change.next)
}

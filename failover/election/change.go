package election

import (
	"cmp"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/failover/election/quorum"
)

// change is a master's change of the list of voters. Only one node joins or leaves at a time, so that any majority before and any majority
// after have a node in common. The first change of a term proposes the old list again, with a stamp of this term: then a change that an
// earlier master has left half done cannot count any more, which was the flaw of Raft's single-server changes.
//
// The newest list is in the Vote; the methods get it as current.
type change struct {
	term    uint64        // the number of the master's term
	timeout time.Duration // how long a proposal waits for a majority

	// target is the list that is wanted in the end; empty if no change is under way.
	target quorum.Voters
	// before is the list that current replaces, until a majority has current on disk; else empty. current was proposed at proposedAt.
	before     quorum.Voters
	proposedAt time.Duration
	// earlier is the value of before that withdraw goes back to.
	earlier quorum.Voters
}

// underWay reports whether the list of voters is being changed.
func (c *change) underWay() bool { return len(c.target.IDs) > 0 || c.pending() }

// pending reports whether a proposed list waits for its majority. Until then the list before counts as well.
func (c *change) pending() bool { return len(c.before.IDs) > 0 }

// begin starts the change that an operator asks for, and returns the first list to propose, or why it refuses. Both are empty if the change
// has been made already. setPending: the voters have not recorded an in-sync set of this term yet, and there is one to record.
func (c *change) begin(request ChangeMembers, current quorum.Voters, nodes electorate, setPending bool) (first quorum.Voters, refusal string) {
	if c.underWay() {
		return quorum.Voters{}, "another change is still under way"
	}
	if request.isDone(current, nodes.own.members) {
		return quorum.Voters{}, ""
	}
	if refusal := request.check(current, nodes); refusal != "" {
		return quorum.Voters{}, refusal
	}
	if setPending {
		// Only the old voters know the last set. After two changes there may be a majority without any of them.
		return quorum.Voters{}, "the voters have not heard yet which mirrors are in sync in this term: try again"
	}
	var target quorum.Voters
	if request.Remove != "" {
		target = current.Without(request.Remove)
	} else {
		target = current.With(request.Add, nodes.disk(request.Add))
	}
	if !nodes.hearsMajority(target) {
		return quorum.Voters{}, fmt.Sprintf(
			"those that are heard, and vote, of the voters %v would be no majority, and nobody could work: start the others first", target.IDs)
	}
	c.target = target
	if current.Stamp.Number != c.term {
		return current, ""
	}
	return target, ""
}

// isDone reports whether the request is a replacement whose first half has been done: the old voter has left the list, and the new one is on
// it, or there is room for it among so many members.
func (r ChangeMembers) isDone(current quorum.Voters, members int) bool {
	return r.Remove != "" && r.Add != "" && !current.Has(r.Remove) && (current.Has(r.Add) || len(current.IDs) < members)
}

// check says what is wrong with the nodes that the request names; empty if nothing is.
func (r ChangeMembers) check(current quorum.Voters, nodes electorate) string {
	switch {
	case r.Remove == "" && r.Add == "":
		return "one node has to be named"
	case r.Remove != "" && !current.Has(r.Remove):
		return fmt.Sprintf("%s is no voter; the voters are %v", r.Remove, current.IDs)
	case r.Remove == nodes.self:
		return "the master cannot remove itself: hand over first"
	case r.Remove != "" && len(current.IDs) == 1:
		return "the last voter cannot be removed"
	case r.Add == "":
		return ""
	case r.Add != r.Remove && current.Has(r.Add):
		return cmp.Or(nodes.abstention(current, r.Add), r.Add+" votes already")
	}
	if reason := nodes.inadmissible(r.Add); reason != "" {
		return reason
	}
	if r.Remove == "" && !nodes.knowsList(r.Add, current) {
		return r.Add + " has not heard of the current list of voters yet: try again"
	}
	return ""
}

// propose notes that next replaces current, and returns next with its stamp.
func (c *change) propose(current, next quorum.Voters, now time.Duration) quorum.Voters {
	c.earlier, c.before, c.proposedAt = c.before, current, now
	next.Settled, next.Stamp = true, quorum.Stamp{Number: c.term, Count: 1}
	if current.Stamp.Number == c.term {
		next.Stamp.Count = current.Stamp.Count + 1
	}
	return next
}

// withdraw takes back the last proposal, which could not be saved here and which no other node has heard of. restored is the list on disk.
func (c *change) withdraw(restored quorum.Voters, now time.Duration) {
	*c = change{term: c.term, timeout: c.timeout, before: c.earlier}
	if c.pending() {
		c.target, c.proposedAt = restored, now // The proposal before it still waits for its majority.
	}
}

// changeStep is what a master has to do next about a change.
type changeStep uint8

const (
	changeWaits     changeStep = iota // nothing
	changeContinues                   // propose the target
	changeReverts                     // propose the target, which is the list before again: too few voters have answered
	changeDone
)

// advance moves a change on once a majority of current has that list on disk; any majority of the list before has one of these nodes. The
// same majority must also support the lease that the host was given, because the next change may bring majorities without any node of the
// list before. No other answers are awaited: a node that was lost or removed may never answer. Without a lease another master may lead, and
// nothing is done.
func (c *change) advance(current quorum.Voters, support *quorum.Support, l *lease, now time.Duration) changeStep {
	if !c.pending() || !l.valid(now) {
		return changeWaits
	}
	if !support.HasList(current) || support.Since(current) < l.confirmed {
		if now < c.proposedAt+c.timeout {
			return changeWaits
		}
		c.target = c.before
		return changeReverts
	}
	c.before = quorum.Voters{}
	if !current.Same(c.target) {
		return changeContinues
	}
	c.target = quorum.Voters{}
	return changeDone
}

// changeMembers begins a change of the list of voters. It returns why not; empty if the change has begun, or is done already.
func (m *Machine) changeMembers(request ChangeMembers) string {
	master := m.role.master()
	switch {
	case !m.quorum():
		return "there is no quorum: failover.members is not set"
	case master == nil || !master.lease.promoted():
		return "this node does not lead: ask the master"
	case !master.lease.valid(m.now):
		return "no majority of the voters acknowledges this master: another one may lead by now"
	}
	setPending := master.recording.done == 0 && (!m.vote.Set.IsZero() || !m.host.Set.IsZero())
	first, refusal := master.change.begin(request, m.vote.Voters, m.electorate(), setPending)
	if len(first.IDs) > 0 {
		m.propose(master, first)
	}
	return refusal
}

// propose makes a list the newest one: it is written here, and then sent to the voters.
func (m *Machine) propose(master *mastership, next quorum.Voters) {
	current := m.vote.Voters
	m.keepVoters(master.change.propose(current, next, m.now))
	m.saveVote()
	m.voteFile.proposing = true
	m.report(Progress, "", "asks the voters %v to keep the list %v", current.IDs, next.IDs)
	m.sendHeartbeat(master)
}

// withdrawProposal goes back to the list on disk, because the proposed one could not be saved.
func (m *Machine) withdrawProposal(reason string) {
	m.vote.Voters = m.voteFile.onDisk.Voters
	m.changeRefusal = "the list of voters could not be saved here: " + reason
	if master := m.role.master(); master != nil {
		master.change.withdraw(m.vote.Voters, m.now)
		master.lease.confirmed = master.supported(m.vote.Voters) // A lease must not rest on the withdrawn list.
	}
}

// advanceChange does the next step of a change, if one is due.
func (m *Machine) advanceChange(master *mastership) {
	c := &master.change
	switch c.advance(m.vote.Voters, master.support, &master.lease, m.now) {
	case changeWaits:
	case changeContinues:
		m.propose(master, c.target)
	case changeReverts:
		m.changeRefusal = fmt.Sprintf("too few of %v have answered: the voters are %v again", m.vote.Voters.IDs, c.target.IDs)
		m.propose(master, c.target)
	case changeDone:
		m.report(Progress, "", "the voters are %v", m.vote.Voters.IDs)
	}
}

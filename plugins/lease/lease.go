// Package lease decides which node holds the role of the master, and for how long. The role is a key in a replicated bucket. The package does no
// I/O and has no clock: the caller passes in what the key shows and what became of each request, and Machine.Next returns the next request.
//
// The holder is the node whose record is in the key. A claim is the write that takes the role, a renewal each later write of the holder. These
// rules keep two nodes from working at one time:
//
//   - Each write names the revision that it replaces, so that the bucket takes one of two competing writes.
//   - The holder counts its lease from the moment at which it began the claim or the renewal.
//   - Another node claims the role when it has seen no renewal for the whole time to live, by its own clock. It saw the last renewal after the
//     holder had begun it, so that the holder's lease, which is shorter, has ended by then. No server's clock counts.
//   - After a resignation the role is free at once.
//   - With evidence that the holder's process has died, a node writes a challenge into the record. The role is free if no renewal follows.
//   - These two shortcuts are only for a node that has followed the key without a gap. A bucket that comes back with old data may show a
//     resignation or a dead holder after which another term began. So a node that has just started, or has lost the servers, waits for the time
//     to live.
package lease

import (
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Machine is one node's part in the election. It is not safe for concurrent use.
type Machine struct {
	timing        Timing
	node, session string
	host          Host

	key      keyView
	requests requests
	tenure   tenure
	// death is the last evidence that a holder's process has died.
	death evidence
	// pendingPause is a change of the pause that the key does not have yet; nil if there is none.
	pendingPause *Pause
	// reason explains the role to people.
	reason string
}

// New returns the machine of a node. session must be unique to the process.
func New(timing Timing, node, session string) *Machine {
	return &Machine{timing: timing, node: node, session: session, reason: "the key has not been read yet"}
}

// Host is the last report of the node's host, with the node's place among the others.
type Host struct {
	// At is when the report came. A host that is silent for longer than two beats neither gets the role nor has it renewed.
	At time.Duration
	// CanLead: the work could start here.
	CanLead bool
	// Rank is how many other nodes should lead rather than this one.
	Rank int
	// LatestTerm is the greatest number of a term that is known from other sources than the key.
	LatestTerm uint64
	// Liveness is what the others can watch to notice that the host's process has ended; zero if there is nothing.
	Liveness cluster.Liveness
	// Set is the in-sync set that the host's mirror wants recorded while this node leads.
	Set cluster.InSyncSet
}

// SetHost replaces the host's report.
func (m *Machine) SetHost(host Host) { m.host = host }

// Next returns what to do now. After a Read the caller calls Found or Failed; after a Write it calls Wrote, Refused or Failed.
func (m *Machine) Next(now time.Duration) Step {
	// A holder that has been cut off for long gives up, because its host keeps the work ready for another lease all the time. During a pause
	// it stays: no other node would take over.
	if cutOff := now - m.tenure.confirmedAt; m.leads() && cutOff >= m.timing.grace() && !m.key.record.Pause.On {
		m.endTerm(fmt.Sprintf("the lease could not be renewed for %s", cutOff.Round(time.Millisecond)))
	}
	switch {
	case now < m.requests.retryAt:
		return Step{For: m.requests.retryAt - now}
	case m.requests.mustRead || !m.key.known:
		return m.requests.read(now)
	case m.tenure.resigning:
		return m.release(now)
	case m.pendingPause != nil:
		return m.amend(now, func(r *Record) { r.Pause = *m.pendingPause })
	case now-m.host.At > 2*m.timing.Beat:
		return Step{For: idle} // The host's next report ends the wait.
	case m.leads():
		return m.renew(now)
	case !m.host.CanLead || m.key.record.Pause.On:
		return Step{For: idle}
	case m.holderDied() && m.key.record.Challenger == "":
		return m.challenge(now)
	}
	if at := m.claimTime(); now < at {
		return Step{For: at - now}
	}
	return m.claim(now)
}

// State is what the election says of the role.
type State struct {
	// Term is the number of the term that this node leads in; 0 if it does not. Its lease ends at Until, which may have passed: then the node
	// keeps the role, without work, until another node has it.
	Term  uint64
	Until time.Duration
	// Holder leads in HolderTerm; empty if no node is known to lead.
	Holder     string
	HolderTerm uint64
	// KeyRead: the key has been read at least once. Unreachable: the servers do not answer.
	KeyRead, Unreachable bool
	// Recorded is the version of the last in-sync set of Term that the key has.
	Recorded uint64
	// Reason is for people.
	Reason string
	// Takeover describes how this node's last term began.
	Takeover Takeover
}

// State returns the role as this node sees it.
func (m *Machine) State(now time.Duration) State {
	s := State{
		Term: m.tenure.term, Until: m.tenure.until, KeyRead: m.key.known, Unreachable: m.requests.unreachable, Reason: m.reason, Takeover: m.tenure.takeover,
	}
	switch r := m.key.record; {
	case m.leads():
		s.Holder, s.HolderTerm = m.node, s.Term
		if r.Set.Term == m.ownTerm() {
			s.Recorded = r.Set.Version
		}
	case m.heldByOther() && now < m.key.renewedAt+m.holderTTL():
		s.Holder, s.HolderTerm = r.Node, m.key.term()
	}
	return s
}

// Package lease decides which node holds the master role, and for how long. The role is a key in a replicated bucket. The package has no
// I/O or clock: the caller passes in the observed states of the key and the result of each request, and Machine.Next returns the next
// request.
//
// The holder is the node whose record is in the key. A claim is the write that takes the role; a renewal is a later write by the holder
// that extends its lease. These rules keep two nodes from working at the same time:
//   - Each write is a compare-and-swap on the key's revision, so only one of two competing writes succeeds.
//   - The holder's lease starts when it sends the claim or the renewal.
//   - Another node claims the role after it has seen no renewal for the whole TTL, by its own clock. It saw the last renewal after the
//     holder sent it, and the lease is shorter than the TTL, so the lease has expired by then. The servers' clocks are not used.
//   - After a resignation the role is free at once.
//   - A node with evidence that the holder's process has died writes a challenge into the record. The role is free if no renewal follows.
//   - These two shortcuts apply only to a node that has followed the key without a gap. A bucket restored from old data may show a
//     resignation or a dead holder although another term has begun since. So a node that has just started or reconnected waits for the TTL.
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

	key         keyView
	requests    requests
	masterState masterState
	// death is the last evidence that a holder's process has died.
	death evidence
	// pendingPause is a change of the pause that the key does not have yet; nil if there is none.
	pendingPause *Pause
	// reason explains the role to the operator.
	reason string
}

// New returns the machine of a node. session must be unique to the process.
func New(timing Timing, node, session string) *Machine {
	return &Machine{timing: timing, node: node, session: session, reason: "the key has not been read yet"}
}

// Host is the last report of the node's host, with the node's rank among its peers.
type Host struct {
	// At is when the report arrived. If it is older than two beats, the node neither claims the role nor renews its lease.
	At time.Duration
	// CanLead is true if the host could start its workload.
	CanLead bool
	// Rank is the number of peers that rank ahead of this node.
	Rank int
	// LatestTerm is the highest term number known from sources other than the key.
	LatestTerm uint64
	// Liveness is the endpoint that peers watch to detect the exit of the host process; zero if there is none.
	Liveness cluster.Liveness
	// Set is the in-sync set that the host's mirror wants recorded while this node leads.
	Set cluster.InSyncSet
	// Formats is recorded while this node leads.
	Formats Formats
}

// SetHost replaces the host's report.
func (m *Machine) SetHost(host Host) { m.host = host }

// Next returns what to do now. After a Read the caller calls Found or Failed; after a Write it calls Wrote, Refused or Failed.
func (m *Machine) Next(now time.Duration) Step {
	// A holder that has been cut off for the grace period steps down, because until then its host keeps the workload ready to resume.
	// During a pause it keeps the role, since no other node would take over.
	if cutOff := now - m.masterState.confirmedAt; m.leads() && cutOff >= m.timing.grace() && !m.key.record.Pause.On {
		m.endTerm(fmt.Sprintf("the lease could not be renewed for %s", cutOff.Round(time.Millisecond)))
	}
	switch {
	case now < m.requests.retryAt:
		return Step{For: m.requests.retryAt - now}
	case m.requests.mustRead || !m.key.known:
		return m.requests.read(now)
	case m.masterState.resigning:
		return m.release(now)
	case m.pendingPause != nil:
		return m.amend(now, func(r *Record) { r.Pause = *m.pendingPause })
	case now-m.host.At > 2*m.timing.Beat:
		return Step{For: idle} // The host's next report ends the wait.
	case m.leads():
		return m.renew(now)
	case !m.host.CanLead || m.key.record.Pause.On || m.Removed(m.node):
		return Step{For: idle}
	case m.holderDied() && m.key.record.Challenger == "":
		return m.challenge(now)
	}
	if at := m.claimTime(); now < at {
		return Step{For: at - now}
	}
	return m.claim(now)
}

// State is this node's view of the role.
type State struct {
	// Term is the number of the term in which this node leads; 0 if it does not. Until is the end of its lease. It may have passed: the
	// node then keeps the role without working, until it renews the lease, sees another holder or the grace period ends.
	Term  uint64
	Until time.Duration
	// Holder leads in HolderTerm; empty if no node is known to lead.
	Holder     string
	HolderTerm uint64
	// KeyRead: the key has been read at least once. Unreachable: the servers do not answer.
	KeyRead, Unreachable bool
	// Recorded is the version of the last in-sync set of Term that is stored in the key.
	Recorded uint64
	// Reason explains the role to the operator.
	Reason string
	// Takeover describes how this node's last term began.
	Takeover Takeover
}

// State returns the role as this node sees it.
func (m *Machine) State(now time.Duration) State {
	s := State{
		Term: m.masterState.term, Until: m.masterState.until, KeyRead: m.key.known, Unreachable: m.requests.unreachable, Reason: m.reason, Takeover: m.masterState.takeover,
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

package lease

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// evidence records that the holder's host process was found dead. It applies to one write of the holder. A later write invalidates it:
// either the last renewal arrived after the evidence, or the holder is alive.
type evidence struct {
	term  cluster.Term
	write writeID
	at    time.Duration
}

// HolderProcess returns the term of another node that holds the role, and the process to watch for its death. The term is zero if there is
// nothing to watch.
func (m *Machine) HolderProcess() (cluster.Term, cluster.Liveness) {
	r := &m.key.record
	if !m.heldByOther() || r.Liveness.Address == "" {
		return cluster.Term{}, cluster.Liveness{}
	}
	return cluster.Term{Number: m.key.term(), Node: r.Node}, r.Liveness
}

// NoteDeath records that a process returned by HolderProcess was found dead at the time at. It reports whether the evidence is new and
// still applies: the role may have moved in the meantime, or the holder may have restarted.
func (m *Machine) NoteDeath(at time.Duration, term cluster.Term, process cluster.Liveness) bool {
	holderTerm, holderProcess := m.HolderProcess()
	if term.IsZero() || term != holderTerm || process != holderProcess || at < m.key.renewedAt || m.holderDied() {
		return false
	}
	m.death = evidence{term: term, write: m.key.record.writeID(), at: at}
	return m.holderDied()
}

// holderDied reports whether there is evidence of the holder's death and no later write by the holder. It is false unless this node has
// followed the key without a gap, because a bucket restored from old data may show a long-replaced holder.
func (m *Machine) holderDied() bool {
	term, _ := m.HolderProcess()
	return m.key.followed && !term.IsZero() && term == m.death.term && m.key.record.writeID() == m.death.write
}

// challenge verifies the evidence, which a proxy between the nodes could have caused. A live holder sees the key change and renews its
// lease at once, so the claim that follows the challenge is refused.
func (m *Machine) challenge(now time.Duration) Step {
	return m.amend(now, func(r *Record) { r.Challenger = m.node })
}

// challengeTime is how long a holder has to answer a challenge: several times the latency of this node's last request.
func (m *Machine) challengeTime() time.Duration { return max(m.timing.Beat/20, 8*m.requests.latency) }

package lease

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// evidence says that the process of a holder's host was found gone at a time, after a word of the holder. Another word contradicts it: the last
// renewal can arrive after the evidence, or the holder lives.
type evidence struct {
	term cluster.Term
	word writeID
	at   time.Duration
}

// HolderProcess is the term of another node that holds the role, and the process of its host, whose end should be looked out for. The term is
// zero if there is nothing to watch.
func (m *Machine) HolderProcess() (cluster.Term, cluster.Liveness) {
	r := m.record
	if r.Session == "" || r.Released || r.Session == m.session || r.Liveness.Address == "" {
		return cluster.Term{}, cluster.Liveness{}
	}
	return cluster.Term{Number: r.term(m.revision), Node: r.Node}, r.Liveness
}

// NoteDeath takes in that the process which HolderProcess had named in a term was found gone at a time. It reports whether that is news: the role
// may have moved meanwhile, or the node may have been started again.
func (m *Machine) NoteDeath(at time.Duration, term cluster.Term, process cluster.Liveness) bool {
	if watched, is := m.HolderProcess(); term.IsZero() || watched != term || is != process || at < m.since || m.holderDied() {
		return false
	}
	m.gone = evidence{term: term, word: m.record.writeID(), at: at}
	return m.holderDied()
}

// holderDied reports whether there is evidence that the holder's process is gone, and the holder has written nothing since. A node that has not
// seen the role change hands does not know whose evidence counts: a bucket with old data may show a holder of long ago.
func (m *Machine) holderDied() bool {
	watched, _ := m.HolderProcess()
	return m.followed && !watched.IsZero() && watched == m.gone.term && m.record.writeID() == m.gone.word
}

// challenge asks the holder for its last word: something on the way could feign the death of its process. A holder that lives sees the key change,
// and renews its lease at once, so that the write that is to take the role is refused.
func (m *Machine) challenge(now time.Duration) Step {
	return m.mark(now, func(r *Record) { r.Challenger = m.node })
}

// challengeTime is how long a holder has for it: several times what this node has just needed for a write of its own.
func (m *Machine) challengeTime() time.Duration { return max(m.timing.Beat/20, 8*m.took) }

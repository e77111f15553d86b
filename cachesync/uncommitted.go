package cachesync

import (
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// A reception that was never committed was neither acknowledged nor begun, so its source still has the message, or a newer version of it.
// Adopting it could deliver an old version after a newer one. The master leaves it out, as if the returning node had crashed before it.
//
// The master needs a proof that a reception after the seal of its term was never committed. Without one it adopts the message. Both
// proofs need cachesync.mode=sync on both nodes, a term that was begun by version 0.8.0 or later, and a successor whose table a master has
// confirmed since its start:
//
//   - With a quorum on both nodes, a master commits nothing once it has a successor. If that successor was in sync, the seal is after the last commit.
//     ledger.Seals.CompleteFrom passes this on to later masters.
//   - Without a quorum, the former master may have continued alone. It stores a smaller in-sync set before it does. So if it returns with
//     the set that this node was a member of, this node had all its commits.

// succession is what a node can prove about the previous term when it begins its own.
type succession struct {
	// complete is set if no earlier term has committed, or will commit, anything that this node lacks.
	complete bool
	// async and lacksQuorum describe this node's own term, of which a successor can then prove less.
	async, lacksQuorum bool
	// set is the in-sync set of the previous term if this node is a member, and otherwise zero.
	set Record
	// setIsLast is set once the master of that term has answered with the same set.
	setIsLast bool
}

// successionLocked is called before this node stops following its master.
func (r *Replicator) successionLocked() succession {
	if r.config.Mode != Sync {
		return succession{async: true}
	}
	s := succession{lacksQuorum: r.recorder == nil}
	if r.following.complete.IsZero() { // no master has confirmed the table since the start, and the disk may be an old copy
		return s
	}
	s.complete = r.recorder != nil && r.inSyncLocked(r.now())
	log, set := r.table.Log(), r.promise.Record
	if set.Has(r.config.NodeID) && set.Term == log.Position.Term && !log.Seals.CompleteFrom.IsZero() {
		s.set = set
	}
	return s
}

// step returns the Step of the first entry of the term.
func (s *succession) step() string {
	switch {
	case s.async:
		return ""
	case s.lacksQuorum:
		return ledger.SealWithoutQuorum
	case s.complete:
		return ledger.SealComplete
	}
	return ledger.SealUnproven
}

// noteAnswer takes the in-sync set that a peer had before it followed this master.
func (s *succession) noteAnswer(peer string, set Record) {
	if !s.set.Term.IsZero() && peer == s.set.Term.Node && set.Stamp() == s.set.Stamp() {
		s.setIsLast = true
	}
}

// neverCommitted reports whether it is proven that a position of a diverged log was never committed.
func (s *succession) neverCommitted(log ledger.Log, p cluster.Position) bool {
	return log.NeverCommitted(p) || s.setIsLast && p.Term == s.set.Term && !log.Holds(p)
}

// staysWithSourceLocked reports whether an entry of a diverged log is a reception that must not be adopted.
func (r *Replicator) staysWithSourceLocked(g *masterState, o *offering, e *cluster.Entry) bool {
	onlyReceived := e.Step == "" && e.State != cluster.EntryHeld && !e.Released && !e.FinishedElsewhere
	if e.WorkflowID == "" || !onlyReceived || !g.succession.neverCommitted(o.log, e.Arrival) {
		return false
	}
	// A message that the other node has adopted itself was committed in an earlier term. Its note is offered before it.
	wasAdopted := o.inFlight[cluster.NoteMemo(e.MessageID, cluster.AdoptedNote)]
	transient, _ := r.table.Entry(cluster.TransientMemo + e.WorkflowID)
	return !wasAdopted && len(transient.Payload) == 0
}

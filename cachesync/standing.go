package cachesync

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// The in-sync set, as a standby judges its own place in it.

// following is what this node knows of its own standing with a master.
type following struct {
	master string
	term   cluster.Term
	// session is the master's stream; nil if there is none.
	session *Session
	// heard is when the master has certainly been alive and has not gone on without this node. Messages may have waited
	// in a buffer, for example while this process was stopped; but each one was sent after the acknowledgement of the one
	// before had arrived, so it was sent after that one was given.
	heard time.Time
	// complete is the last time at which this node certainly had all that was committed.
	complete time.Time
	// legacy: the master knows no records and has said that commits wait for this node.
	legacy bool
}

// wordLife is how long the last Word of a peer counts as current.
func wordLife(c Config) time.Duration { return c.LagTimeout / 4 }

// hearsLocked reports whether the master has been heard within the lag timeout.
func (r *Replicator) hearsLocked(now time.Time) bool {
	return !r.following.heard.IsZero() && now.Sub(r.following.heard) < r.config.LagTimeout
}

// countedOnLocked reports whether a master waits for this node, at least for as long as it is heard.
func (r *Replicator) countedOnLocked(now time.Time) bool {
	record := r.promise.Record
	return r.hearsLocked(now) && (r.following.legacy || record.Has(r.config.NodeID) && record.Term == r.following.term)
}

// inSyncLocked reports whether a standby has all that is committed: it is in the last recorded set, and nobody can have
// recorded another one since.
func (r *Replicator) inSyncLocked(now time.Time) bool {
	record := r.promise.Record
	return r.countedOnLocked(now) || !r.following.legacy && record.Has(r.config.NodeID) && r.nobodyWentOnLocked(record, now)
}

// nobodyWentOnLocked reports whether the other members of a record cannot have made a smaller one without this node,
// although their master has not been heard for a while. It returns false if a member was not heard from, or may still
// be in contact with the master.
func (r *Replicator) nobodyWentOnLocked(record Record, now time.Time) bool {
	words := make(map[string]Word)
	for _, peer := range r.peers.Known() {
		if record.Stamp().Compare(cluster.SetStamp{Term: peer.Word.Term, Version: peer.Word.Version}) < 0 {
			return false // that stays true however long ago it was said
		}
		if now.Sub(peer.Asked) < wordLife(r.config) {
			words[peer.ID] = peer.Word
		}
	}
	suspects, master := 0, false
	for _, id := range record.Members {
		word := words[id]
		switch {
		case id == r.config.NodeID:
		case !word.Term.IsZero() && !word.Attached:
		default:
			suspects++
			master = master || id == record.Term.Node
		}
	}
	// The master alone gives the last standbys of the set more time.
	return suspects == 0 || suspects == 1 && master && record.Term == r.following.term &&
		!r.following.heard.IsZero() && now.Sub(r.following.heard) < record.AloneAfter
}

// Word is what others must know to judge their own standing. ask says that this node needs theirs.
func (r *Replicator) Word() (word Word, ask bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	hears := r.hearsLocked(r.now())
	record := r.promise.Record
	word = Word{Term: record.Term, Version: record.Version, Attached: r.reign != nil || hears}
	return word, !word.Attached && record.Has(r.config.NodeID)
}

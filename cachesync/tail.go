package cachesync

import (
	"fmt"
	"math"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// tailBytes bounds a tail.
const tailBytes = 4 << 20

// tail has the last entries that a standby has applied, until they are committed. When a busy master crashes, its standbys often differ by
// a few of these. The takeover then copies them, and not a whole table.
type tail struct {
	term cluster.Term
	log  backlog
}

func (t *tail) end() cluster.Position { return cluster.Position{Term: t.term, Index: t.log.last()} }

func (t *tail) push(e *ledger.LogEntry) {
	if e.Position.Term != t.term || e.Position.Index != t.log.last()+1 {
		*t = tail{term: e.Position.Term, log: backlog{before: e.Position.Index - 1}}
	}
	for t.log.push(*e); t.log.after(0) > tailBytes; {
		t.log.dropTo(t.log.before + 1)
	}
}

// between returns the entries that lead from one position to another; nil unless it has them all.
func (t *tail) between(from, to cluster.Position) []ledger.LogEntry {
	if from.Term != t.term || from.Index < t.log.before || to != t.end() {
		return nil
	}
	entries, _ := t.log.take(nil, from.Index, math.MaxInt)
	return entries
}

// applyLocked applies entries that another node has written in a term.
func (r *Replicator) applyLocked(entries []ledger.LogEntry, term cluster.Term) error {
	for i := range entries {
		e := &entries[i]
		if e.Position.Term != term {
			return fmt.Errorf("a log entry of term %v in the stream of term %v", e.Position.Term, term)
		}
		if err := r.table.Apply(e); err != nil {
			return err
		}
		r.tail.push(e)
		r.journal.changedLocked(r.table, e)
		r.movedLocked()
	}
	return nil
}

// catchUp applies the tail of a peer that is ahead, and reports whether this node has reached its position.
func (r *Replicator) catchUp(g *masterState, ahead Answer) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.masterState == g && r.applyLocked(ahead.Tail, r.table.Position().Term) == nil && r.table.Position() == ahead.Position
}

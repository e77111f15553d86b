package cachesync

import (
	"fmt"
	"math"
	"slices"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/loggroup"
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

func (t *tail) push(group *loggroup.Group) {
	if first := group.First(); first.Term != t.term || first.Index != t.log.last()+1 {
		*t = tail{term: first.Term, log: backlog{before: first.Index - 1}}
	}
	t.log.push(group)
	for t.log.after(0) > tailBytes {
		t.log.drop(1)
	}
}

// between returns the entries that lead from one position to another; nil unless it has them all.
func (t *tail) between(from, to cluster.Position) []ledger.LogEntry {
	if from.Term != t.term || from.Index < t.log.before || to != t.end() {
		return nil
	}
	groups, _ := t.log.take(from.Index, math.MaxInt)
	return loggroup.AppendEntries(nil, groups)
}

// asGroups returns a copy of entries as one group, or none.
func asGroups(entries []ledger.LogEntry) []*loggroup.Group {
	if len(entries) == 0 {
		return nil
	}
	return []*loggroup.Group{loggroup.Of(slices.Clone(entries)...)}
}

// applyLocked applies groups that another node has written in a term. If an operation fails, those before it are still stored.
func (r *Replicator) applyLocked(groups []*loggroup.Group, term cluster.Term) error {
	for _, group := range groups {
		entries := group.Entries()
		for i := range entries {
			if err := r.applyEntryLocked(&entries[i], term); err != nil {
				r.appliedLocked(asGroups(entries[:i])...)
				return err
			}
		}
		r.appliedLocked(group)
	}
	return nil
}

func (r *Replicator) applyEntryLocked(e *ledger.LogEntry, term cluster.Term) error {
	if e.Position.Term != term {
		return fmt.Errorf("a log entry of term %v in the stream of term %v", e.Position.Term, term)
	}
	if err := r.table.Apply(e); err != nil {
		return err
	}
	r.journal.changedLocked(r.table, &e.Op)
	return nil
}

// appliedLocked passes groups that the table has applied to tail and journal.
func (r *Replicator) appliedLocked(groups ...*loggroup.Group) {
	for _, group := range groups {
		r.tail.push(group)
		r.journal.loggedLocked(group)
		r.movedLocked()
	}
}

// catchUp applies the tail of a peer that is ahead, and reports whether this node has reached its position.
func (r *Replicator) catchUp(g *masterState, ahead Answer) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.masterState == g && r.applyLocked(asGroups(ahead.Tail), r.table.Position().Term) == nil && r.table.Position() == ahead.Position
}

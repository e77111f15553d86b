package ledger

import (
	"slices"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// maxSeals is how many terms a table remembers the end of.
const maxSeals = 256

// Seals is where the terms before the current one ended. Of terms before From nothing is known.
type Seals struct {
	// Ends are the last positions, oldest first. The slice is never changed.
	Ends []cluster.Position
	From cluster.Term
}

// with adds the end of a term.
func (s Seals) with(end cluster.Position) Seals {
	if end.Index == 0 {
		return s // nothing was written before the first term
	}
	ends := s.Ends
	if len(ends) >= maxSeals {
		ends = ends[len(ends)-maxSeals+1:]
		s.From = ends[0].Term
	}
	s.Ends = append(slices.Clip(ends), end)
	return s
}

// Log is what a table knows of the log that made it.
type Log struct {
	Position cluster.Position
	Seals    Seals
}

// Log returns where the table is and where the earlier terms ended.
func (t *Table) Log() Log { return Log{Position: t.position, Seals: t.seals} }

// Holds reports whether a place lies on this log: not after the end that its term has there. Of a term too old to
// be remembered everything counts as held, so that nothing that was finished long ago is mistaken for news.
func (l Log) Holds(p cluster.Position) bool {
	if p.Term == l.Position.Term {
		return p.Index <= l.Position.Index
	}
	if p.Term.Less(l.Seals.From) {
		return true
	}
	for _, end := range l.Seals.Ends {
		if end.Term == p.Term {
			return p.Index <= end.Index
		}
	}
	return p.Index == 0
}

// Forgot reports whether so many terms have begun since that it is not known any more where this one ended.
func (l Log) Forgot(term cluster.Term) bool {
	return len(l.Seals.Ends) == maxSeals && term.Less(l.Seals.From)
}

// Shared is the index up to which a node whose own log ends at p has this log, too. Of a term too old to be remembered it is that of p.
func (l Log) Shared(p cluster.Position) uint64 {
	if l.Holds(p) {
		return p.Index
	}
	shared := uint64(0)
	for _, end := range append(slices.Clip(l.Seals.Ends), l.Position) {
		if !p.Term.Less(end.Term) {
			shared = end.Index
		}
	}
	return min(shared, p.Index)
}

// Beyond returns what the node with the other log can know nothing of: messages in flight whose arrival, and finished ids whose end, is not
// on that log, and messages of a term that is forgotten there. An id that is both is in flight. If the only news of a message in flight is
// that a third node has finished it, it counts as finished; if it is that a receiver may have it, it comes without its payload.
func (s *Snapshot) Beyond(other Log) *Snapshot {
	beyond := &Snapshot{position: s.position, seals: s.seals}
	open := make(map[string]bool, len(s.entries))
	for _, e := range s.entries {
		open[e.MessageID] = true
		switch {
		case !other.Holds(e.Arrival) || other.Forgot(e.Arrival.Term):
			beyond.entries = append(beyond.entries, e)
		case e.FinishedElsewhere && !other.Holds(e.Position):
			// The message is known there, and perhaps not that a third node has finished it.
			beyond.finished = append(beyond.finished, Finished{
				MessageID: e.MessageID, UnixMilli: e.Changed.UnixMilli(), Position: e.Position, Elsewhere: true, Receipt: e.Receipt,
			})
		case e.PossibleDuplicate && !other.Holds(e.Position):
			bare := *e
			bare.Payload = nil
			beyond.entries = append(beyond.entries, &bare)
		}
	}
	for _, f := range s.finished {
		if !other.Holds(f.Position) && !open[f.MessageID] {
			beyond.finished = append(beyond.finished, f)
		}
	}
	return beyond
}

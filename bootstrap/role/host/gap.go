package host

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/internal/cluster/generation"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// History is the newest term of which this node's mirror has ever had entries. It outlives a mirror that is kept in memory, and so
// shows what a restart has lost.
type History struct {
	// Last is the term that was saved before this start, and First the oldest that was ever saved. Both are zero if there is none.
	First, Last contract.Term
	// Lost is zero unless the mirror was once found to end before Last, as an old copy does. It is the Last of that time.
	Lost contract.Term
	// Save stores a newer Last, with Lost. It may wait for a disk, and is called by one goroutine at a time. nil keeps nothing.
	Save func(last, lost contract.Term)
}

// gaps detects that this node leads without the messages of its predecessor.
type gaps struct {
	saving sync.Mutex // serialises History.Save

	mu      sync.Mutex    // guards the rest
	newest  contract.Term // as History.Last, since this start
	lost    contract.Term // as History.Lost, since this start
	term    contract.Term // of the last promotion
	warning string        // for that term
}

// recordTerm records the term of the mirror's position. A newer term is saved in the background, in a goroutine of saves.
func (l *MirrorLink) recordTerm(term contract.Term, saves *sync.WaitGroup) {
	g := &l.gaps
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.newest.Less(term) {
		return
	}
	if g.newest.IsZero() && term.Less(l.opt.History.Last) {
		g.lost = l.opt.History.Last
	}
	g.newest = term
	if save := l.opt.History.Save; save != nil && l.opt.History.Last.Less(term) {
		saves.Go(func() {
			g.saving.Lock()
			defer g.saving.Unlock()
			save(l.newestTerm(), l.lostTerm())
		})
	}
}

func (l *MirrorLink) newestTerm() contract.Term {
	l.gaps.mu.Lock()
	defer l.gaps.mu.Unlock()
	return laterOf(l.gaps.newest, l.opt.History.Last)
}

func (l *MirrorLink) lostTerm() contract.Term {
	l.gaps.mu.Lock()
	defer l.gaps.mu.Unlock()
	return cmp.Or(l.gaps.lost, l.opt.History.Lost)
}

func laterOf(a, b contract.Term) contract.Term {
	if a.Less(b) {
		return b
	}
	return a
}

// succession is what is known of the predecessor's messages just before the mirror is sealed.
type succession struct {
	node string
	// missed is the term of the previous master, according to the election. held is the newest term that this node's mirror has had. Either
	// may be zero.
	missed, held contract.Term
	// first and lost are those of History.
	first, lost contract.Term
	inSync      bool
	// unclean is set if the election may promote a node whose mirror is not in sync.
	unclean bool
}

func (l *MirrorLink) succession() succession {
	s := succession{node: l.opt.NodeID, held: l.newestTerm(), first: l.opt.History.First, lost: l.lostTerm(), unclean: l.opt.Election.Unclean}
	if role, _ := l.election.role(); role.Takeover != nil {
		s.missed = role.Takeover.After
	}
	if r := l.opt.Restorer; r != nil && r.Supersedes() && generation.Of(s.missed.Number) == generation.Of(r.Position().Term.Number) {
		s.missed = contract.Term{} // that master has only resigned to begin a generation
	}
	l.election.mu.Lock()
	defer l.election.mu.Unlock()
	s.inSync = l.election.health.mirror.state().InSync
	return s
}

// gap explains why the sealed mirror may lack messages of the predecessor; it returns "" if the mirror is complete.
func (s succession) gap(lead contract.Lead) string {
	last, sealed := laterOf(s.missed, s.held), lead.Sealed.Term
	switch {
	case last.IsZero():
		return "" // the first master of the cluster
	case sealed.IsZero() && len(lead.Entries) > 0:
		return "" // a plugin that reports no position
	case sealed.IsZero():
		return fmt.Sprintf("its mirror is empty, although %s was master in term %s", last.Node, last)
	case s.lacksTerms(sealed):
		return fmt.Sprintf("its mirror ends in term %s, although %s was master in term %s", sealed, last.Node, last)
	case !s.unclean, s.inSync, lead.TakenFrom == sealed.Node, s.missed == sealed && sealed.Node == s.node:
		return ""
	}
	return fmt.Sprintf("its mirror was not in sync, and another node may have continued after index %d of term %s", lead.Sealed.Index, sealed)
}

// lacksTerms reports whether a mirror that ends in this term is empty, or ends before the term of a known master.
func (s succession) lacksTerms(sealed contract.Term) bool {
	return sealed.IsZero() || sealed.Less(s.held) || s.unclean && sealed.Less(s.missed)
}

// isStillEmpty reports whether a mirror has begun again since this node's first term, and has had no change since. The master that found it
// empty has then ended before it could record that. The beginning of each term takes one index.
func (s succession) isStillEmpty(lead contract.Lead) bool {
	isUnchanged := len(lead.Ended) > 0 && lead.Sealed.Index == uint64(len(lead.Ended))
	return isUnchanged && !s.first.IsZero() && s.first.Less(lead.Ended[0])
}

// skippedTerm returns the number of a term that this node's mirror has lost, and that no other node has given back to it, or 0. The mirror
// has then been continued from an old copy, perhaps by a master that ended before it could record that.
func (s succession) skippedTerm(lead contract.Lead) uint64 {
	if len(lead.Ended) == 0 || !lead.Ended[0].Less(s.lost) || slices.Contains(lead.Ended, s.lost) {
		return 0
	}
	return s.lost.Number
}

// reportGap logs a gap, and keeps it for the status and for the report of the promotion.
func (l *MirrorLink) reportGap(term contract.Term, gap string) {
	if gap != "" {
		l.log.Warn("this node leads without the messages of its predecessor; any that were in flight are missing", "reason", gap)
	}
	l.gaps.mu.Lock()
	defer l.gaps.mu.Unlock()
	l.gaps.term, l.gaps.warning = term, gap
}

// Gap explains why this node may lack messages that were in flight before a term in which it leads; it returns "" if it has them all.
func (l *MirrorLink) Gap(term contract.Term) string {
	l.gaps.mu.Lock()
	defer l.gaps.mu.Unlock()
	if l.gaps.term != term {
		return ""
	}
	return l.gaps.warning
}

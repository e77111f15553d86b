// Package insync decides whether a node's mirror may lack committed messages, in which case the node must not lead. Any election that
// records the in-sync sets of its masters can use it.
//
// The rules:
//   - The master's mirror reports its in-sync set: the nodes that hold every commit. The election stores each new set where any future
//     master will find it, and confirms that (Recorded in a role report). Until then the mirror commits nothing without a node that the new
//     set excludes.
//   - The later of two sets, by term and version, therefore wins, even if an excluded node considers itself in sync. A node may lead if it
//     is a member of the last recorded set and holds that set, or of a later set that was not recorded in time.
//   - Every member receives a set before it is recorded. A member that does not hold the set has lost its data, for example by a restart
//     with an in-memory mirror.
//   - Until a set takes effect, it also names the nodes of the sets that it replaces, even those of earlier masters: see Replace.
//   - If all members are live and each reports that it has lost its data, waiting cannot help: the node with the latest set leads.
//   - A master without a mirror replaces any recorded set with an empty one, which keeps no node from leading.
//   - With failover.unclean=true the operator accepts the loss of messages, and none of these checks apply.
package insync

import (
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Replace returns the set to record in place of last, when the master's mirror reports next. Until next takes effect, any node that last
// names may have the only copy of a commit, so it is appended to Before. The mirror cannot supply these nodes: it does not know which set
// of an earlier master took effect.
func Replace(last, next cluster.InSyncSet) cluster.InSyncSet {
	if len(next.Before) == 0 {
		return next
	}
	for _, id := range slices.Concat(last.Before, last.Members) {
		if !slices.Contains(next.Before, id) {
			next.Before = append(slices.Clip(next.Before), id)
		}
	}
	return next
}

// Mirror is the mirror status that a live node reports.
type Mirror struct {
	Node string
	// Holds is the last set under which the mirror holds every commit. Lacks is the last set under which it does not. Each is zero if the
	// node has not reported one.
	Holds, Lacks cluster.SetStamp
}

// Sets is one node's view of the last recorded set and of the mirrors.
type Sets struct {
	Last cluster.InSyncSet
	// Own is this node's mirror. Witness is true if this node has no mirror and never leads.
	Own     Mirror
	Witness bool
	// Others are the mirrors of the live peers.
	Others []Mirror
	// Master is another node that leads now; empty if there is none.
	Master string
}

// Lack is the reason why a claimant's mirror keeps it from leading.
type Lack uint8

// The values of Lack.
const (
	Nothing Lack = iota
	// LeftOut: the claimant is not in the last recorded set.
	LeftOut
	// Lost: the claimant is in the last recorded set, but has lost its data.
	Lost
	// Behind: all members of the last recorded set have lost their data, and another node holds a later set than the claimant.
	Behind
)

// Lacks returns why a claimant's mirror may lack committed messages, or Nothing.
func (s *Sets) Lacks(claimant Mirror) Lack {
	switch {
	case s.Last.IsZero() || claimant.Holds.Compare(s.Last.Stamp()) >= 0:
		return Nothing
	case s.noNodeHolds():
		if s.best(claimant).Node != claimant.Node {
			return Behind
		}
		return Nothing
	case s.Last.Has(claimant.Node):
		return Lost
	}
	return LeftOut
}

// Explain describes l for the operator; empty for Nothing.
func (s *Sets) Explain(l Lack, claimant Mirror) string {
	if l != Nothing && s.Master != "" {
		return "its mirror is not in sync with the master " + s.Master + "; it catches up automatically, unless its disk or its connection to " +
			s.Master + " is slow or has failed"
	}
	const hint = "%s %v that was recorded last; the election waits for one of %v: start it. If none will return, set failover.unclean=true on the others " +
		"and restart them; that loses the messages in flight that only the missing nodes had"
	switch l {
	case LeftOut:
		return fmt.Sprintf(hint, "its mirror is not in the in-sync set", s.Last, s.awaited(claimant.Node))
	case Lost:
		return fmt.Sprintf(hint, "its mirror has lost what it had in the in-sync set", s.Last, s.awaited(claimant.Node))
	case Behind:
		best := s.best(claimant)
		return fmt.Sprintf("the mirror of %s was in a later in-sync set, %v/%d: that node has to lead; if it cannot, repair it, or stop it, which loses the messages in "+
			"flight that only it had", best.Node, best.Holds.Term, best.Holds.Version)
	}
	return ""
}

// noNodeHolds reports whether all members of the last set are live and have lost their data, as after a restart with in-memory mirrors.
// Waiting cannot help then. While the last set may never have taken effect, the members of the previous set must also have reported their
// mirror status. So must this node, which may hold every commit under the previous set.
func (s *Sets) noNodeHolds() bool {
	for _, id := range s.Last.Members {
		if s.of(id).Lacks.Compare(s.Last.Stamp()) < 0 {
			return false
		}
	}
	for _, id := range s.Last.Before {
		if !s.HasTold(id) {
			return false
		}
	}
	return len(s.Last.Members) == 0 || s.Witness || s.HasTold(s.Own.Node)
}

// HasTold reports whether a node has sent its mirror status since it learned of the last set.
func (s *Sets) HasTold(id string) bool {
	m := s.of(id)
	return max(m.Holds.Compare(s.Last.Stamp()), m.Lacks.Compare(s.Last.Stamp())) >= 0
}

func (s *Sets) of(id string) Mirror {
	if id == s.Own.Node {
		return s.Own
	}
	for _, m := range s.Others {
		if m.Node == id {
			return m
		}
	}
	return Mirror{Node: id}
}

// awaited returns the other nodes that may hold what a claimant lacks: the members of the last set, and of the previous set if that may
// still apply, except those that report having lost their data.
func (s *Sets) awaited(claimant string) []string {
	ids := slices.Concat(s.Last.Members, s.Last.Before)
	slices.Sort(ids)
	ids = slices.DeleteFunc(slices.Compact(ids), func(id string) bool {
		return id == claimant || s.of(id).Lacks.Compare(s.Last.Stamp()) >= 0
	})
	if len(ids) == 0 {
		return s.Last.Members // Only the claimant has yet to report its loss.
	}
	return ids
}

// best returns the mirror that holds the latest set; the claimant's in a tie. It is used when no member of the last set has its data. That
// set may never have taken effect, in which case the nodes that it excludes hold every commit.
func (s *Sets) best(claimant Mirror) Mirror {
	best := claimant
	if s.Own.Holds.Compare(best.Holds) > 0 {
		best = s.Own
	}
	for _, m := range s.Others {
		if m.Holds.Compare(best.Holds) > 0 || m.Holds == best.Holds && m.Node < best.Node && best.Node != claimant.Node {
			best = m
		}
	}
	return best
}

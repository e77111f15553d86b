package election_test

import (
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// mirrors is what the nodes of a schedule mirror, as far as the election has to do with it. A standby never counts itself
// out because it has heard nothing: what keeps it from leading is what the voters have recorded, and nothing else.
type mirrors struct {
	on bool
	// steady: no mirror lags.
	steady bool
	// needed is how many standbys must be in sync for work to count, as with cachesync.alone=wait.
	needed int
	// committed are the changes that were committed, in order.
	committed []int
	next      int
	// counts is the set by which the last change was committed, or the one that has taken its place since.
	counts []string
}

// mirror is that of one node.
type mirror struct {
	// log is what it holds, in order. A slice is never changed.
	log []int
	// known is the last in-sync set that it has made or was told.
	known cluster.InSyncSet
	// onDisk: it survives its process.
	onDisk bool
	// As the master of term: counting is the set of which somebody has all that is committed, until the next one is recorded.
	term     cluster.Term
	counting []string
}

const mirrorTick = simDelay / 5

// mirrorHost makes what the mirror says a part of what the host says.
func (c *testCluster) mirrorHost(n *node) {
	if !c.mirrors.on {
		return
	}
	n.host.MirrorKnown = true
	n.host.Set = n.mirror.known
	n.host.MirrorInSync = n.mirror.known.Has(n.id)
	n.host.Mirror = cluster.Position{Term: n.mirror.known.Term, Index: uint64(len(n.mirror.log))}
}

// loseMirror is what a crash does to a mirror.
func (c *testCluster) loseMirror(n *node, disk bool) {
	n.mirror.term, n.mirror.counting = cluster.Term{}, nil
	if disk || !n.mirror.onDisk {
		n.mirror.log, n.mirror.known = nil, cluster.InSyncSet{}
	}
}

// reaches reports whether two running nodes hear each other.
func (c *testCluster) reaches(a, b *node) bool {
	return b.running && b.resumeAt == 0 && !c.network.cut[[2]string{a.id, b.id}] && !c.network.cut[[2]string{b.id, a.id}]
}

// mirrorRuns lets every master's mirror go on for ever.
func (c *testCluster) mirrorRuns() {
	if !c.mirrors.on {
		return
	}
	for _, n := range c.nodes {
		if n.running && n.resumeAt == 0 && !n.term.IsZero() {
			c.mirrorLeads(n)
		}
	}
	c.after(mirrorTick, c.mirrorRuns)
}

// mirrorLeads is one step of a master's mirror: who is reached follows, the set is adapted to that, and a change is
// committed when all who count have it.
func (c *testCluster) mirrorLeads(n *node) {
	m := &n.mirror
	if m.known.Term.Compare(n.term) > 0 {
		return // Another master's mirror has told this one of a higher term: it writes no more.
	}
	if m.term != n.term {
		first := c.firstMembers(n)
		m.term, m.counting = n.term, first
		if len(m.known.Members) > 0 {
			m.counting = m.known.Members // with the master of that time, who may be the only one that keeps what it had
		}
		m.known = cluster.InSyncSet{Term: n.term, Members: first}
	}
	var reached []*node
	for _, other := range c.nodes {
		follows := other != n && !other.config.Witness && c.reaches(n, other) && !other.machine.Removed(other.id) // see cachesync's SetExcluded
		if follows && other.mirror.known.Term.Compare(n.term) <= 0 {
			reached = append(reached, other)
		}
	}
	if c.random.IntN(4) == 0 && len(reached) > 0 && !c.mirrors.steady {
		reached = reached[1:] // Its mirror lags, though its election is heard.
	}
	for _, other := range reached {
		// It is told that it is not in before it has anything.
		if !m.known.Has(other.id) {
			other.mirror.known = m.known
		}
		other.mirror.log = m.log
	}
	wanted := []string{n.id}
	for _, other := range reached {
		wanted = append(wanted, other.id)
	}
	slices.Sort(wanted)
	if m.known.Version == 0 || !slices.Equal(wanted, m.known.Members) {
		m.known = cluster.InSyncSet{Term: n.term, Version: m.known.Version + 1, Members: wanted, Before: m.counting}
	}
	for _, other := range reached {
		other.mirror.known = m.known // All know it before it is recorded.
	}
	c.hostReports(n)
	if n.machine.State().Recorded < m.known.Version && c.mutation != setNotRecorded {
		return
	}
	c.checkRecordedSet(n)
	m.counting, m.known.Before = m.known.Members, nil
	c.mirrors.counts = m.counting
	if c.random.IntN(2) == 0 {
		return
	}
	c.mirrors.next++
	m.log = append(slices.Clip(m.log), c.mirrors.next)
	for _, other := range reached {
		other.mirror.log = m.log
	}
	c.mirrors.committed = append(c.mirrors.committed, c.mirrors.next)
}

// firstMembers is what a term begins with: the last set that the new master knows, without the master of that time.
func (c *testCluster) firstMembers(n *node) []string {
	members := []string{n.id}
	for _, id := range n.mirror.known.Members {
		if id != n.id && id != n.mirror.known.Term.Node {
			members = append(members, id)
		}
	}
	slices.Sort(members)
	return members
}

// checkMirror finds what a new master lacks. What is held by nobody any more of the set that counted last, or only by
// somebody who has been told that it is out, is not promised.
func (c *testCluster) checkMirror(n *node) {
	if !c.mirrors.on {
		return
	}
	saved := false
	for _, id := range c.mirrors.counts {
		other := c.node(id)
		saved = saved || other.mirror.known.Has(id) && holds(other, c.mirrors.committed)
	}
	if saved && !holds(n, c.mirrors.committed) {
		c.fault("%s leads in term %v and lacks committed changes: it has %v of %v; set %v", n.id, n.term, n.mirror.log, c.mirrors.committed, n.mirror.known)
	}
	c.mirrors.committed = slices.DeleteFunc(slices.Clone(c.mirrors.committed), func(change int) bool { return !slices.Contains(n.mirror.log, change) })
}

// checkRecordedSet runs before a master's set takes effect. Until then the voters must know of every node that checkMirror relies on.
func (c *testCluster) checkRecordedSet(n *node) {
	if len(n.mirror.known.Before) == 0 || !c.open(n) {
		return
	}
	set := n.savedVote.Set
	for _, id := range c.mirrors.counts {
		if !set.Has(id) && !slices.Contains(set.Before, id) {
			c.fault("%s has recorded %v after %v, which forgets %s of the set in effect, %v", n.id, set, set.Before, id, c.mirrors.counts)
		}
	}
}

// giveUpRemovedMirrors follows the advice of a cluster that has no master because only a removed node has kept its mirror.
func (c *testCluster) giveUpRemovedMirrors(w world) {
	advises := func(n *node) bool {
		return strings.Contains(n.machine.State().Reason, "has been removed and cannot lead")
	}
	if len(c.masters()) > 0 || !slices.ContainsFunc(c.nodes, advises) {
		return
	}
	c.mirrors.counts = nil
	for _, n := range c.nodes {
		c.kill(n)
		n.config.Unclean = true
		c.start(n)
	}
	c.run(w.settled())
}

func holds(n *node, changes []int) bool {
	for _, change := range changes {
		if !slices.Contains(n.mirror.log, change) {
			return false
		}
	}
	return true
}

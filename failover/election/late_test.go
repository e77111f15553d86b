package election_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// TestResignationOfAnEarlierTerm: that a host has given up a term is heard when it works in a later one, in which it cannot lead any more and
// has to finish first.
func TestResignationOfAnEarlierTerm(t *testing.T) {
	t.Parallel()
	c := newVoters(3, 9, 8, 7)
	a, b := c.node("a"), c.node("b")
	c.startAll(c.nodes)
	c.run(5 * simDelay)
	earlier := a.term
	c.resign(a)
	c.until(t, "b works", func() bool { return c.open(b) })
	c.run(2 * simDelay)
	b.successor = "a"
	c.resign(b)
	c.until(t, "a works again", func() bool { return c.open(a) })
	c.run(simDelay)
	a.host.CanLead = false
	c.hostReports(a)
	c.step(a, election.Resign{At: a.local(c.now), Term: earlier})
	c.run(simDelay)
	if !c.open(a) || len(c.faults) > 0 {
		t.Errorf("masters %v; %v", c.masters(), c.faults)
	}
}

// newMirrors makes voters whose mirrors count, with the first in-sync set of the first one, which leads.
func newMirrors(priorities ...int) (*testCluster, cluster.InSyncSet) {
	c := newVoters(len(priorities), priorities...)
	var ids []string
	for _, n := range c.nodes {
		n.config.Unclean, n.host.MirrorKnown = false, true
		ids = append(ids, n.id)
	}
	c.startAll(c.nodes)
	c.run(5 * simDelay)
	set := cluster.InSyncSet{Term: c.nodes[0].term, Version: 1, Members: ids}
	c.know(set, ids...)
	return c, set
}

// know has mirrors know an in-sync set, and lets the voters record it.
func (c *testCluster) know(set cluster.InSyncSet, ids ...string) {
	for _, id := range ids {
		c.node(id).host.Set = set
	}
	c.run(2 * simDelay)
}

// TestLateWordIsNoLoss: a and b hold what c does not. a loses its mirror, and b is cut off. What b has said before it heard that c is out comes only
// now: that is no sign that b has lost anything.
func TestLateWordIsNoLoss(t *testing.T) {
	t.Parallel()
	c, set := newMirrors(9, 8, 7)
	a, out := c.node("a"), c.node("c")
	var late *election.Message
	c.trace = func(_ time.Duration, id string, what fmt.Stringer) {
		if send, ok := what.(election.Send); ok && id == "b" && send.To == "" {
			late = send.Message
		}
	}
	c.run(2 * simDelay)
	c.trace = nil
	c.isolate("c")
	c.know(cluster.InSyncSet{Term: set.Term, Version: 2, Members: []string{"a", "b"}, Before: set.Members}, "a", "b")
	if recorded := a.machine.State().Recorded; recorded != 2 {
		t.Fatalf("version %d is recorded, want 2", recorded)
	}
	c.kill(a)
	a.host.Set, a.host.MirrorInSync = cluster.InSyncSet{}, false
	clear(c.network.cut)
	c.isolate("b")
	c.start(a)
	c.run(3 * simRetries * simDelay)
	for range 5 {
		c.deliver(a, late)
		c.deliver(out, late)
		c.run(simDelay)
	}
	if got := c.masters(); len(got) > 0 {
		t.Fatalf("%v leads without what b has", got)
	}
	clear(c.network.cut)
	c.until(t, "b works", func() bool { return c.open(c.node("b")) })
}

// TestSilentMirrorIsNotForgotten: a has gone on alone, as far as it knows, and has lost its mirror. That of b has never heard of it, and holds
// everything; when b is asked for its vote its host has not spoken yet.
func TestSilentMirrorIsNotForgotten(t *testing.T) {
	t.Parallel()
	c, set := newMirrors(9, 8)
	a, b := c.node("a"), c.node("b")
	c.know(cluster.InSyncSet{Term: set.Term, Version: 2, Members: []string{"a"}, Before: []string{"a"}}, "a")
	c.kill(a)
	c.kill(b)
	a.host.Set, a.host.MirrorInSync = cluster.InSyncSet{}, false
	b.silent = true
	c.startAll(c.nodes)
	c.run(4 * simRetries * simDelay)
	if got := c.masters(); len(got) > 0 {
		t.Errorf("%v leads without what b has", got)
	}
	b.silent = false
	c.until(t, "b works", func() bool { return c.open(b) })
}

// TestEarlierDiskAcknowledgesNothing: c comes back with a disk of its own that another one had replaced since.
func TestEarlierDiskAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	c := newVoters(3, 9, 8, 7, 6)
	c.startAll(c.nodes)
	c.run(5 * simDelay)
	a, replaced := c.node("a"), c.node("c")
	earlier := replaced.savedVote
	c.kill(replaced)
	c.emptyDisk(replaced)
	c.start(replaced)
	c.run(2 * simDelay)
	if first, second := c.change(a, "c", ""), c.change(a, "", "c"); first != "" || second != "" {
		t.Fatalf("refused: %q, %q", first, second)
	}
	c.returnsWith(t, replaced, earlier)
}

// TestNewVotersHearOfTheSet: c and d take part in the place of b, and hear of it only when the disk of a is full, so that it cannot record its next
// in-sync set. The last one must reach them all the same: else they know of none when a is lost, and lead without what b has.
func TestNewVotersHearOfTheSet(t *testing.T) {
	t.Parallel()
	c := newVoters(3, 9, 8, 7, 6)
	for _, n := range c.nodes {
		n.config.Unclean, n.host.MirrorInSync, n.host.MirrorKnown = false, false, true
	}
	a, old, added := c.node("a"), c.node("c"), c.node("d")
	c.startAll(c.nodes[:3])
	c.run(5 * simDelay)
	c.start(added)
	c.run(2 * simDelay)
	c.isolate("c")
	set := cluster.InSyncSet{Term: a.term, Version: 1, Members: []string{"a", "b"}}
	c.know(set, "a", "b")
	for _, change := range []election.ChangeMembers{{Remove: "b"}, {Add: "d"}} {
		c.links("ab", "ba", "ca", "da")
		change.At = a.local(c.now)
		c.step(a, change)
		c.run(5 * time.Millisecond)
		if _, refusal := a.machine.Change(); refusal != "" {
			t.Fatal(refusal)
		}
		set.Version++
		a.host.Set, a.diskBroken = set, true
		c.hostReports(a)
		a.diskBroken = false
		clear(c.network.cut)
		c.until(t, "the voters have changed", func() bool { underWay, _ := a.machine.Change(); return !underWay })
		c.links("ad", "da", "ca")
		if change.Remove != "" {
			c.run(2 * simDelay) // d hears of it, and says so.
		}
	}
	if voters := added.savedVote.Voters.IDs; !slices.Equal(voters, []string{"a", "c", "d"}) {
		t.Fatalf("the voters are %v", voters)
	}
	for _, n := range c.nodes {
		c.kill(n)
	}
	clear(c.network.cut)
	c.startAll([]*node{old, added})
	c.run(4 * simRetries * simDelay)
	if got := c.masters(); len(got) > 0 {
		t.Errorf("%v leads without what a and b have", got)
	}
}

// TestFirstWordAfterSilenceIsNoLoss: the host of b stood still when c was left out, and its first word is from before that. a has lost its mirror; b
// has not, and its next word says so.
func TestFirstWordAfterSilenceIsNoLoss(t *testing.T) {
	t.Parallel()
	c, set := newMirrors(9, 8, 7)
	a, b := c.node("a"), c.node("b")
	c.isolate("c")
	b.silent = true
	last := cluster.InSyncSet{Term: set.Term, Version: 2, Members: []string{"a", "b"}, Before: set.Members}
	c.know(last, "a")
	if recorded := a.machine.State().Recorded; recorded != 2 {
		t.Fatalf("version %d is recorded, want 2", recorded)
	}
	c.kill(a)
	a.host.Set, a.host.MirrorInSync = cluster.InSyncSet{}, false
	clear(c.network.cut)
	c.start(a)
	c.run(3 * simRetries * simDelay)
	c.hostReports(b)
	c.run(simDelay / 2)
	b.host.Set, b.silent = last, false
	c.run(2 * simRetries * simDelay)
	if got := c.masters(); len(got) != 1 || got[0] != "b" {
		t.Fatalf("%v leads without what b has", got)
	}
}

// TestSetThatCountsLeavesNobodyToWaitFor: b is lost for good, and a and c have gone on without it. When both are restarted, and had their mirrors in
// memory, there is nobody who holds anything more, and nothing to wait for; also if c has not heard that the set of both counts.
func TestSetThatCountsLeavesNobodyToWaitFor(t *testing.T) {
	t.Parallel()
	for _, deaf := range []bool{false, true} {
		c, set := newMirrors(9, 8, 7)
		rest := []*node{c.node("a"), c.node("c")}
		c.kill(c.node("b"))
		next := cluster.InSyncSet{Term: set.Term, Version: 2, Members: []string{"a", "c"}, Before: set.Members}
		c.know(next, "a", "c")
		c.network.cut[[2]string{"a", "c"}] = deaf
		next.Before = nil
		c.know(next, "a", "c")
		clear(c.network.cut)
		for _, n := range rest {
			c.kill(n)
			n.host.Set, n.host.MirrorInSync = cluster.InSyncSet{}, false
		}
		c.start(rest[1])
		c.run(2 * simRetries * simDelay)
		c.start(rest[0])
		c.run(4 * simRetries * simDelay)
		if got := c.masters(); len(got) != 1 {
			t.Errorf("c is deaf: %v; masters %v; a says: %s", deaf, got, rest[0].machine.State().Reason)
		}
	}
}

// TestStatusNamesWhoIsWaitedFor: a and c are restarted before the set without b counts, so that b may hold what they have lost.
func TestStatusNamesWhoIsWaitedFor(t *testing.T) {
	t.Parallel()
	c, set := newMirrors(9, 8, 7)
	rest, b := []*node{c.node("a"), c.node("c")}, c.node("b")
	c.kill(b)
	c.know(cluster.InSyncSet{Term: set.Term, Version: 2, Members: []string{"a", "c"}, Before: set.Members}, "a", "c")
	for _, n := range rest {
		c.kill(n)
		n.host.Set, n.host.MirrorInSync = cluster.InSyncSet{}, false
	}
	c.startAll(rest)
	c.run(4 * simRetries * simDelay)
	if why := rest[0].machine.State().Reason; len(c.masters()) > 0 || !strings.Contains(why, "waits for one of [b]: start it") {
		t.Errorf("masters %v; a says: %s", c.masters(), why)
	}
	c.start(b)
	c.until(t, "b works", func() bool { return c.open(b) })
}

// TestStandbyWithoutVoteHoldsAll: only d, which has no vote, holds what a had. While promotions are paused a is lost for good, and the mirror of
// d hears of nobody for so long that it does not count itself in sync any more. The voters know that nobody went on without it.
func TestStandbyWithoutVoteHoldsAll(t *testing.T) {
	t.Parallel()
	c := newVoters(3, 9, 8, 7, 6)
	for _, n := range c.nodes {
		n.config.Unclean, n.host.MirrorInSync, n.host.MirrorKnown = false, false, true
	}
	a, d := c.node("a"), c.node("d")
	c.startAll(c.nodes[:3])
	c.run(5 * simDelay)
	c.start(d)
	c.run(2 * simDelay)
	a.host.MirrorInSync = true
	c.know(cluster.InSyncSet{Term: a.term, Version: 1, Members: []string{"a", "d"}}, "a", "d")
	c.step(a, election.SetPause{At: a.local(c.now), On: true})
	c.run(simDelay)
	c.kill(a)
	c.run(2 * simRetries * simDelay)
	c.step(d, election.SetPause{At: d.local(c.now)})
	c.run(2 * simRetries * simDelay)
	if got := c.masters(); len(got) != 1 || got[0] != "d" {
		t.Errorf("masters %v; d says: %s", got, d.machine.State().Reason)
	}
}

// TestBestMirrorCannotLead: a and b went on without c, and have lost their mirrors. That of c is the best that is left, and c cannot lead: people are told
// what to do.
func TestBestMirrorCannotLead(t *testing.T) {
	t.Parallel()
	c, set := newMirrors(9, 8, 7)
	rest, out := []*node{c.node("a"), c.node("b")}, c.node("c")
	c.isolate("c")
	c.know(cluster.InSyncSet{Term: set.Term, Version: 2, Members: []string{"a", "b"}}, "a", "b")
	for _, n := range rest {
		c.kill(n)
		n.host.Set, n.host.MirrorInSync = cluster.InSyncSet{}, false
	}
	out.host.CanLead = false
	clear(c.network.cut)
	c.startAll(rest)
	c.run(4 * simRetries * simDelay)
	if why := rest[0].machine.State().Reason; len(c.masters()) > 0 || !strings.Contains(why, "if it cannot, repair it, or stop it") {
		t.Errorf("masters %v; a says: %s", c.masters(), why)
	}
	c.kill(out)
	c.until(t, "a works", func() bool { return c.open(rest[0]) })
}

// TestVotersLoseTheirDisksOneByOne: nobody was admitted anew in time. When no majority is left there is no master that could do it, and people are told
// the way out.
func TestVotersLoseTheirDisksOneByOne(t *testing.T) {
	t.Parallel()
	c := newVoters(3, 9, 8, 7)
	c.startAll(c.nodes)
	c.run(5 * simDelay)
	for i, want := range []string{"members replace a a", "members recover a b'", "on each with its own name"} {
		c.kill(c.nodes[i])
		c.emptyDisk(c.nodes[i])
		c.start(c.nodes[i])
		c.run(4 * simRetries * simDelay)
		for _, n := range c.nodes {
			if quorum, _ := n.machine.Quorum(); !strings.Contains(quorum.Abstaining["a"], want) {
				t.Errorf("%s says of a: %q, want %q", n.id, quorum.Abstaining["a"], want)
			}
		}
	}
	for _, n := range c.nodes {
		c.kill(n)
		n.savedVote = election.Vote{}
	}
	c.startAll(c.nodes)
	c.run(2 * simRetries * simDelay)
	if got := c.masters(); len(got) != 1 || len(c.faults) > 0 {
		t.Errorf("masters %v; %v", got, c.faults)
	}
}

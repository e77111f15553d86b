package election_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// TestLeaseOutlivesTwoChanges has a majority of the old list give a lease that hardly any of the new one has. The next change makes a
// majority of those who owe nothing any more, while the host keeps to what it was told.
func TestLeaseOutlivesTwoChanges(t *testing.T) {
	t.Parallel()
	c := newVoters(3, 9, 8, 7, 6, 5)
	a, d, e := c.node("a"), c.node("d"), c.node("e")
	c.startAll(c.nodes[:3])
	c.run(5 * simDelay)
	c.start(d)
	c.start(e)
	c.run(2 * simDelay)
	c.links("ab", "ba", "ad", "da", "ae", "ea")
	c.run(2 * simDelay)
	c.step(a, election.ChangeMembers{At: a.local(c.now), Add: "d"})
	c.until(t, "a proposes d", func() bool { return a.savedVote.Voters.Has("d") })
	c.links("ab", "ad", "da", "ae", "ea") // b is not heard.
	c.run(5 * time.Millisecond)
	c.links("ab", "ae", "ea")
	c.run(2500 * time.Millisecond)
	c.links("ab", "ba", "ae", "ea")
	c.run(simDelay) // a and b are a majority of the old list, and with what d has said before all have the new one.
	c.step(a, election.ChangeMembers{At: a.local(c.now), Remove: "b"})
	c.run(5 * time.Millisecond) // e knows the next list, if there is one.
	c.links("cd", "dc", "ce", "ec", "de", "ed")
	c.kill(e)
	c.start(e)
	c.run(2 * simRetries * simDelay)
	if len(c.faults) > 0 {
		t.Error(c.faults)
	}
	clear(c.network.cut)
	c.run(3 * simRetries * simDelay)
	if got := c.masters(); len(got) != 1 {
		t.Errorf("masters %v when all hear each other", got)
	}
}

// TestLeavingVoterRestarts: of two voters one is removed, and is restarted before the master has heard that it knows.
func TestLeavingVoterRestarts(t *testing.T) {
	t.Parallel()
	c := newVoters(2, 9, 8)
	c.startAll(c.nodes)
	a, b := c.node("a"), c.node("b")
	c.run(5 * simDelay)
	c.step(a, election.ChangeMembers{At: a.local(c.now), Remove: "b"})
	c.until(t, "a proposes itself", func() bool { return !a.savedVote.Voters.Has("b") })
	c.links("ab")
	c.until(t, "b knows", func() bool { return !b.savedVote.Voters.Has("b") })
	c.kill(b)
	clear(c.network.cut)
	c.start(b)
	c.run(3 * simDelay)
	if underWay, refusal := a.machine.Change(); underWay || refusal != "" || len(c.faults) > 0 {
		t.Errorf("the change is under way: %v, refused: %q, %v", underWay, refusal, c.faults)
	}
}

// TestVoterLostDuringReplacement: d takes the place of c, and b loses its disk when only a and b vote. a and d are a majority of the three: the
// TestChangesBeforeTheFirstSet: c was away when the in-sync set of a and b was recorded, and does not know it. Two changes of the voters before
// the mirror of b has made one of its own would leave a majority that has never heard of any.
func TestChangesBeforeTheFirstSet(t *testing.T) {
	t.Parallel()
	c := newVoters(3, 9, 8, 7, 6)
	for _, n := range c.nodes {
		n.config.Unclean, n.host.MirrorInSync, n.host.MirrorKnown = false, false, true
	}
	a, b := c.node("a"), c.node("b")
	c.startAll(c.nodes[:3])
	c.run(5 * simDelay)
	c.isolate("c")
	set := cluster.InSyncSet{Term: a.term, Version: 1, Members: []string{"a", "b"}}
	a.host.Set, b.host.Set = set, set
	c.run(2 * simDelay)
	c.kill(a)
	clear(c.network.cut)
	c.start(c.node("d"))
	c.until(t, "b works", func() bool { return c.open(b) })
	c.run(2 * simDelay)
	if c.change(b, "a", "") == "" && c.change(b, "", "d") == "" {
		c.kill(b)
		c.run(4 * simRetries * simDelay)
		t.Fatalf("the voters are %v; %v leads without what a and b had", c.node("d").savedVote.Voters.IDs, c.masters())
	}
	b.host.Set = cluster.InSyncSet{Term: b.term, Version: 1, Members: []string{"b"}}
	c.run(2 * simDelay)
	if first, second := c.change(b, "a", ""), c.change(b, "", "d"); first != "" || second != "" {
		t.Errorf("refused: %q, %q", first, second)
	}
}

// TestClaimIsCountedByItsOwnList: e claims the term number of a, and has the grant of d. Before it hears of a it hears that the voters are a, d
// and e now: by that list it would have a majority, though d has acknowledged a since.
func TestClaimIsCountedByItsOwnList(t *testing.T) {
	t.Parallel()
	c := newVoters(5, 8, 0, 9, 0, 8)
	a, old := c.node("a"), c.node("c")
	c.startAll(c.nodes)
	c.run(5 * simDelay)
	c.links("ca", "cb", "cd", "ce", "ed", "de", "ab", "ba", "ac")
	c.resign(old)
	c.run(5 * time.Millisecond)
	c.links("ab", "ba", "ac", "ca", "ad", "da")
	c.until(t, "a works", func() bool { return c.open(a) })
	for _, id := range []string{"b", "c"} {
		c.step(a, election.ChangeMembers{At: a.local(c.now), Remove: id})
		c.until(t, id+" is removed", func() bool { underWay, _ := a.machine.Change(); return !underWay })
	}
	c.run(2 * time.Millisecond)
	c.links("ce", "ed", "de")
	c.kill(old)
	c.start(old) // It knows the voters, and no master.
	c.run(simDelay)
	if e := c.node("e"); !slices.Equal(e.savedVote.Voters.IDs, []string{"a", "d", "e"}) || len(c.faults) > 0 {
		t.Errorf("e knows the voters %v; %v", e.savedVote.Voters.IDs, c.faults)
	}
}

// TestStrangerChangesBeforeItsFirstSet: e has no vote, so it keeps no in-sync sets; only its mirror knows that of a and itself, and b.
func TestStrangerChangesBeforeItsFirstSet(t *testing.T) {
	t.Parallel()
	c := newVoters(3, 9, 0, 0, 0, 8)
	for _, n := range c.nodes {
		n.config.Unclean, n.host.MirrorInSync, n.host.MirrorKnown = false, false, true
	}
	a, b, d, e := c.node("a"), c.node("b"), c.node("d"), c.node("e")
	c.startAll(c.nodes[:3])
	c.run(5 * simDelay)
	c.start(e)
	c.run(2 * simDelay)
	c.isolate("c")
	set := cluster.InSyncSet{Term: a.term, Version: 1, Members: []string{"a", "e"}}
	a.host.Set, e.host.Set = set, set
	c.run(2 * simDelay)
	c.kill(a)
	clear(c.network.cut)
	c.start(d)
	c.until(t, "e works", func() bool { return c.open(e) })
	c.run(2 * simDelay)
	if c.change(e, "a", "") == "" && c.change(e, "", "d") == "" {
		c.kill(b)
		c.kill(e)
		c.run(4 * simRetries * simDelay)
		t.Fatalf("the voters are %v; %v leads without what a and e had", d.savedVote.Voters.IDs, c.masters())
	}
}

// TestChangeThatFailsIsTakenBack: b loses its disk just before c is removed, and is needed for the list of the two that are left. c is restarted
// then, and a works on with its word. The voters are three again, and b can be admitted anew.
func TestChangeThatFailsIsTakenBack(t *testing.T) {
	t.Parallel()
	c := newVoters(3, 9, 8, 7)
	a, b, removed := c.node("a"), c.node("b"), c.node("c")
	c.startAll(c.nodes)
	c.run(5 * simDelay)
	c.kill(b)
	c.emptyDisk(b)
	c.step(a, election.ChangeMembers{At: a.local(c.now), Remove: "c"})
	c.until(t, "c knows that it is removed", func() bool { return !removed.savedVote.Voters.Has("c") })
	c.kill(removed)
	c.start(removed)
	c.start(b)
	c.until(t, "the change is taken back", func() bool { underWay, _ := a.machine.Change(); return !underWay })
	if _, refusal := a.machine.Change(); refusal != "too few of [a b] have answered: the voters are [a b c] again" {
		t.Errorf("refused: %q", refusal)
	}
	first, second := c.change(a, "b", ""), c.change(a, "", "b")
	if first != "" || second != "" || !b.votes() || !c.open(a) || len(c.faults) > 0 {
		t.Errorf("refused: %q, %q; b: %+v; %v", first, second, b.savedVote, c.faults)
	}
}

// TestOlderListIsNotEnough: c knows only that a, b and c vote. d and e do, too, and a works with them. What b has said long ago comes now: c
// counts on its vote.
func TestOlderListIsNotEnough(t *testing.T) {
	t.Parallel()
	c := newVoters(3, 9, 0, 8, 0, 0)
	a, b, away := c.node("a"), c.node("b"), c.node("c")
	c.startAll(c.nodes[:3])
	c.run(5 * simDelay)
	c.isolate("c")
	stop := c.keep()
	c.run(2 * simDelay)
	late := stop()["b"]
	c.startAll(c.nodes[3:])
	c.run(2 * simDelay)
	if first, second := c.change(a, "", "d"), c.change(a, "", "e"); first != "" || second != "" {
		t.Fatalf("%q, %q", first, second)
	}
	c.links("ad", "da", "ae", "ea", "de", "ed", "cb")
	c.run(2 * simRetries * simDelay)
	c.deliver(away, late)
	c.until(t, "c claims", func() bool { return away.claimed.Number > 0 })
	c.network.hush = true // b cannot say who votes.
	delete(c.network.cut, [2]string{"b", "c"})
	c.run(simDelay / 2)
	if !c.open(a) || b.machine.FreeAt() > b.local(c.now) || len(c.faults) > 0 {
		t.Errorf("a works: %v, b is free since %v; %v", c.open(a), b.machine.FreeAt(), c.faults)
	}
}

// TestChangesOfTwoMasters is the flaw that Raft's changes of one server had: a has told only e that e votes, too, and b, the next master, only c
// that a does not any more. The two lists have majorities without a common node.
func TestChangesOfTwoMasters(t *testing.T) {
	t.Parallel()
	c := newVoters(4, 9, 8, 0, 0, 0)
	a, b, e := c.node("a"), c.node("b"), c.node("e")
	c.startAll(c.nodes[:4])
	c.run(5 * simDelay)
	c.start(e)
	c.run(2 * simDelay)
	c.links("ae", "ea")
	c.step(a, election.ChangeMembers{At: a.local(c.now), Add: "e"})
	c.run(simDelay)
	c.links("bc", "cb", "bd", "db", "cd", "dc")
	c.until(t, "b works", func() bool { return c.open(b) })
	c.run(2 * simDelay)
	c.links("bc", "cb")
	c.step(b, election.ChangeMembers{At: b.local(c.now), Remove: "a"})
	c.run(2 * simRetries * simDelay)
	c.links("bc", "cb", "ad", "da", "ae", "ea", "de", "ed")
	c.run(4 * simRetries * simDelay)
	if len(c.faults) > 0 {
		t.Error(c.faults)
	}
	clear(c.network.cut)
	c.run(4 * simRetries * simDelay)
	if got := c.masters(); len(got) != 1 {
		t.Errorf("masters %v when all hear each other", got)
	}
}

// TestLeaseOfAListThatWasNotSaved: a is to work alone, and cannot save that. Its lease is that of a and b still: c takes part next, and could lead
// with b before the one that a alone has given itself would end.
func TestLeaseOfAListThatWasNotSaved(t *testing.T) {
	t.Parallel()
	c := newVoters(2, 9, 8, 7)
	c.startAll(c.nodes)
	c.run(5 * simDelay)
	a := c.node("a")
	if first, second := c.change(a, "", "c"), c.change(a, "c", ""); first != "" || second != "" {
		t.Fatalf("refused: %q, %q", first, second)
	}
	c.links("ac", "ca")
	c.run(2 * simDelay)
	a.diskBroken = true
	c.step(a, election.ChangeMembers{At: a.local(c.now), Remove: "b"})
	a.diskBroken = false
	if _, refusal := a.machine.Change(); !strings.Contains(refusal, "could not be saved") {
		t.Errorf("refused: %q", refusal)
	}
	c.step(a, election.ChangeMembers{At: a.local(c.now), Add: "c"})
	c.run(simDelay)
	if !a.savedVote.Voters.Has("c") || len(c.faults) > 0 {
		t.Errorf("the voters are %v; %v", a.savedVote.Voters.IDs, c.faults)
	}
}

// TestRequestsThatChangeNothing: a request without a name is refused, and a replacement that has been done may be repeated.
func TestRequestsThatChangeNothing(t *testing.T) {
	t.Parallel()
	c := newVoters(3, 9, 8, 7)
	c.startAll(c.nodes)
	c.run(5 * simDelay)
	a := c.node("a")
	before := a.savedVote.Voters
	for request, want := range map[election.ChangeMembers]string{
		{}:                      "one node has to be named",
		{Remove: "x", Add: "b"}: "",
		{Remove: "x", Add: "y"}: "x is not a voter; the voters are [a b c]",
	} {
		request.At = a.local(c.now)
		c.step(a, request)
		if underWay, refusal := a.machine.Change(); underWay || refusal != want || !a.savedVote.Voters.Equal(before) {
			t.Errorf("%+v: under way: %v, refused: %q, want %q; the voters are %v", request, underWay, refusal, want, a.savedVote.Voters)
		}
	}
}

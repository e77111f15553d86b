package election_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/failover/election/quorum"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/generation"
)

// form starts new nodes, and lets them elect the last one.
func (c *testCluster) form(members int, vote election.Vote, ids ...string) {
	for _, id := range ids {
		n := c.add(id, election.Config{Delay: simDelay, Retries: simRetries, Members: members, Drift: 0.05})
		n.savedVote = vote
		c.start(n)
	}
	c.run(calm)
}

func TestRemovedNodeIsForgottenAndCannotLead(t *testing.T) {
	t.Parallel()
	for _, members := range []int{0, 3, 4} { // With 3, d has no vote.
		c := newCluster(1)
		c.form(members, election.Vote{}, "a", "b", "c", "d")
		removed := c.node("d")
		c.kill(removed)
		c.run(calm)
		c.request(election.ChangeMembers{Remove: "d"})
		master := c.worker()
		c.step(master, election.SetPause{At: c.now})
		c.run(simDelay)
		if waits := master.machine.Unconfirmed(c.now); len(waits) > 0 {
			t.Errorf("%d voters: a resume waits for %v", members, waits)
		}
		removed.config.Priority = 9
		for _, n := range c.nodes {
			c.kill(n)
			c.start(n)
		}
		c.run(calm)
		for _, n := range c.nodes[:3] {
			if len(n.machine.Peers()) != 2 || slices.Contains(n.savedNodes, "d") {
				t.Errorf("%d voters: %s remembers d", members, n.id)
			}
		}
		if !c.survives(c.worker()) || c.worker() == removed || !strings.Contains(removed.machine.State().Reason, "has been removed") {
			t.Fatalf("%d voters: masters %v, faults %v; d: %s", members, c.masters(), c.faults, removed.machine.State().Reason)
		}
		c.request(election.ChangeMembers{Add: "d"})
		c.resign(c.worker())
		if c.run(calm); c.worker() != removed {
			t.Errorf("%d voters: after its readmission d reports: %s", members, removed.machine.State().Reason)
		}
	}
}

func TestRunningVoterCanStayAStandby(t *testing.T) {
	t.Parallel()
	for _, running := range []bool{true, false} {
		c := newCluster(1)
		c.form(4, election.Vote{}, "a", "b", "c", "d")
		if !running {
			c.kill(c.node("a"))
			c.run(calm)
		}
		c.request(election.ChangeMembers{Remove: "a", KeepStandby: true})
		if m := c.worker().machine; m.Voters().Has("a") || m.Removed("a") == running {
			t.Errorf("running %t: voters %v, removed %t", running, m.Voters().IDs, m.Removed("a"))
		}
	}
}

func TestLostMajorityNamesTheRecovery(t *testing.T) {
	t.Parallel()
	c := newCluster(1)
	c.form(3, election.Vote{}, "a", "b", "c")
	c.kill(c.node("a"))
	c.kill(c.node("c"))
	c.run(calm)
	if risk := c.node("b").machine.Risk(); !strings.Contains(risk.Remedy, "`bootstrap members recover a c` on b") {
		t.Error(risk)
	}
}

// The old nodes have a newer list of voters than the restored ones, and are paused. With a quorum, one of them runs all the time.
func TestNodesFromBeforeARestoreAreSuperseded(t *testing.T) {
	t.Parallel()
	for _, members := range []int{0, 3} {
		c := newCluster(1)
		c.form(members, election.Vote{}, "x", "y", "z")
		c.request(election.ChangeMembers{Remove: "x"})
		c.request(election.ChangeMembers{Add: "x"})
		c.step(c.worker(), election.SetPause{At: c.now, On: true})
		c.run(simDelay)
		old := slices.Clone(c.nodes)
		for _, n := range old[min(members, 1):] {
			c.kill(n)
		}
		c.run(calm)

		c.form(members, election.Vote{Restored: true}, "a", "b", "c")
		first := c.worker()
		if first == nil {
			t.Fatalf("%d voters: %s", members, c.node("a").machine.State().Reason)
		}
		for _, n := range c.nodes[len(old):] {
			n.host.Mirror.Term = cluster.Term{Number: generation.After(0, time.Time{}, generation.Restored), Node: first.id}
			c.hostReports(n)
		}
		c.resign(first)
		c.run(calm)
		master, promotions := c.worker(), c.promotions
		for _, isolated := range []bool{false, true} {
			for _, n := range old {
				if c.kill(n); isolated {
					c.isolate(n.id)
				}
				c.start(n)
			}
			c.run(calm)
			for _, n := range old {
				if reason := n.machine.State().Reason; !strings.Contains(reason, "from before the restore") {
					t.Errorf("%d voters: %s: %s", members, n.id, reason)
				}
			}
		}
		if master == nil || c.promotions != promotions || len(master.machine.Peers()) != 2 || !c.isOK() || !c.survives(master) {
			t.Errorf("%d voters: masters %v, faults %v", members, c.masters(), c.faults)
		}
	}
}

func TestGenerationOfAnOlderVersion(t *testing.T) {
	t.Parallel()
	first := generation.After(0, time.Time{}, generation.Recovered)
	presence := func(stamp uint64) *election.Message {
		voters := quorum.Voters{Stamp: quorum.Stamp{Number: stamp, Count: 1}, IDs: []string{"b"}, Disks: []uint64{1}, Settled: true}
		return &election.Message{From: "b", Boot: 1, Sequence: 1, Body: election.Presence{}, About: election.About{Voters: voters}}
	}
	cfg := election.Config{ID: "a", Boot: 1, Delay: simDelay, Retries: simRetries, Members: 3, Vote: election.Vote{Voters: presence(3).About.Voters}}
	old := election.New(cfg)
	if old.Step(election.Received{Message: presence(first)}); old.Exclusion().Text != "" {
		t.Error("a message without a roster has superseded the node")
	}
	cfg.Vote = election.Vote{Voters: presence(first).About.Voters, Roster: election.Roster{Generation: generation.Of(first)}}
	if m := election.New(cfg); !m.Ignores(presence(3)) || m.Ignores(presence(first)) || m.Ignores(presence(first+1)) {
		t.Error("the list of voters does not determine the generation")
	}
}

// The second restore finds the witness in the generation of the first.
func TestWitnessJoinsARestoredCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(1)
	witness := c.add("w", election.Config{Delay: simDelay, Retries: simRetries, Members: 3, Drift: 0.05, Witness: true})
	c.start(witness)
	c.form(3, election.Vote{}, "a", "b")
	for _, ids := range [][]string{{"c", "d"}, {"e", "f"}} {
		c.step(c.worker(), election.SetPause{At: c.now, On: true})
		c.run(simDelay)
		for _, n := range c.nodes[1:] {
			c.kill(n)
		}
		c.run(calm)
		c.form(3, election.Vote{Restored: true}, ids[0])
		if risk := witness.machine.Risk(); !witness.votes() || !strings.HasPrefix(risk.Remedy, "Restore and start all") {
			t.Fatalf("with one restored node, the witness has the vote %+v and reports %v", witness.savedVote, risk)
		}
		c.form(3, election.Vote{Restored: true}, ids[1])
		first := c.worker()
		if first == nil {
			t.Fatalf("%v have no master: %s", ids, c.node(ids[0]).machine.State().Reason)
		}
		for _, id := range ids {
			c.node(id).host.Mirror.Term = cluster.Term{Number: generation.After(0, time.Time{}, generation.Restored), Node: first.id}
			c.hostReports(c.node(id))
		}
		c.resign(first)
		if c.run(calm); !c.isOK() || !c.survives(c.worker()) {
			t.Fatalf("%v: masters %v, faults %v", ids, c.masters(), c.faults)
		}
	}
}

func TestWitnessStaysWithAClusterThatWorks(t *testing.T) {
	t.Parallel()
	c := newCluster(1)
	c.start(c.add("w", election.Config{Delay: simDelay, Retries: simRetries, Members: 3, Drift: 0.05, Witness: true}))
	c.form(3, election.Vote{}, "a", "b")
	for _, link := range [][2]string{{"a", "c"}, {"a", "d"}, {"b", "c"}, {"b", "d"}} {
		c.network.cut[link], c.network.cut[[2]string{link[1], link[0]}] = true, true
	}
	c.form(3, election.Vote{Restored: true}, "c", "d")
	if !c.survives(c.worker()) || !c.node("w").savedVote.Voters.Has("a") {
		t.Errorf("masters %v, faults %v", c.masters(), c.faults)
	}
}

func TestRestoredMasterIsUncleanOnlyAfterOneWithAMirror(t *testing.T) {
	t.Parallel()
	for _, members := range []int{0, 3} {
		for _, mirrored := range []bool{false, true} {
			c := newCluster(1)
			for _, id := range []string{"a", "b", "c"} {
				n := c.add(id, election.Config{Delay: simDelay, Retries: simRetries, Members: members, Drift: 0.05, Unclean: true})
				n.savedVote, n.host.MirrorInSync, n.host.MirrorKnown = election.Vote{Restored: true}, false, true
				c.start(n)
			}
			c.run(calm)
			first := c.worker()
			for _, inSync := range []bool{mirrored, false} {
				first.host.MirrorInSync = inSync
				c.run(calm)
			}
			c.resign(first)
			c.run(calm)
			if c.promotions != 2 || (c.uncleanReports > 0) != mirrored {
				t.Errorf("%d voters, mirrored %t: %d promotions, %d warnings", members, mirrored, c.promotions, c.uncleanReports)
			}
		}
	}
}

package election_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
)

// TestCrashWithQuorum measures, in simulated time, how long three voters are without a master after each kind of crash.
func TestCrashWithQuorum(t *testing.T) {
	t.Parallel()
	const stopping, fast, detection = 300 * time.Millisecond, 20 * time.Millisecond, simRetries * simDelay
	for name, test := range map[string]struct {
		crash    func(*testCluster, *node)
		from, to time.Duration
		cause    election.Cause
	}{
		"host":                {func(c *testCluster, n *node) { c.crashHost(n, 0) }, 0, fast, election.Crashed},
		"host with a program": {func(c *testCluster, n *node) { c.crashHost(n, stopping) }, stopping, stopping + fast, election.Crashed},
		"plugin":              {func(c *testCluster, n *node) { c.crashPlugin(n, stopping) }, stopping, stopping + fast, election.Resigned},
		"both":                {(*testCluster).kill, detection - simDelay, detection + fast, election.Silence},
	} {
		c := threeVoters("")
		c.run(detection)
		crashed := c.now
		var causes []election.Cause
		var took time.Duration
		c.trace = func(at time.Duration, _ string, what fmt.Stringer) {
			if promotion, ok := what.(election.Promote); ok {
				causes, took = append(causes, promotion.Cause), at-crashed
			}
		}
		test.crash(c, c.node("c"))
		c.run(3 * detection)
		if !slices.Equal(causes, []election.Cause{test.cause}) || took < test.from || took > test.to || len(c.faults) > 0 {
			t.Errorf("%s: promotions %v after %v, want %q after %v to %v; faults %v", name, causes, took, test.cause, test.from, test.to, c.faults)
		}
	}
}

// TestReplayedResignation replays a node's resignation while the same process leads in a later term.
func TestReplayedResignation(t *testing.T) {
	t.Parallel()
	for _, broken := range []mutation{"", resignationOfAnyTerm} {
		c := threeVoters("")
		for _, handover := range [][2]string{{"c", "b"}, {"b", "c"}} {
			c.node(handover[0]).successor = handover[1]
			c.resign(c.node(handover[0]))
			c.run(2 * simRetries * simDelay)
		}
		promotions := c.promotions
		c.mutation = broken
		c.isolate("c")
		for _, id := range []string{"a", "b"} {
			c.deliver(c.node(id), c.resignations[0])
		}
		c.run(simDelay)
		if disturbed := c.promotions != promotions || len(c.faults) > 0; disturbed != (broken != "") {
			t.Errorf("mutation %q: %d promotions after %d, faults %v", broken, c.promotions, promotions, c.faults)
		}
	}
}

// TestCloneDoesNotDisplace clones the master and a standby, with and without a quorum: the term continues, and the original is heard again.
func TestCloneDoesNotDisplace(t *testing.T) {
	t.Parallel()
	for _, members := range []int{0, 3} {
		for _, id := range []string{"a", "c"} {
			c := newVoters(members, 0, 0, 0)
			c.startAll(c.nodes)
			c.run(5 * simDelay)
			n := c.node(id)
			for range 6 { // The original receives some of these itself, and detects the others through its peers.
				c.clone(n)
				c.run(3 * simDelay)
				if n.boot != n.twinBoot+1 {
					t.Errorf("members %d, %s: boot %d after the clone's %d", members, id, n.boot, n.twinBoot)
				}
			}
			if !slices.Equal(c.masters(), []string{"c"}) || c.promotions != 1 || len(c.faults) > 0 {
				t.Errorf("members %d, %s: masters %v after %d promotions, faults %v", members, id, c.masters(), c.promotions, c.faults)
			}
		}
	}
}

// TestGainQuorum restarts the standbys with failover.members=3, hands over, and restarts the first master with it.
func TestGainQuorum(t *testing.T) {
	t.Parallel()
	c := newVoters(0, 0, 0, 0)
	c.startAll(c.nodes)
	c.run(5 * simDelay)
	c.oneGate = false // The lease of a master without a quorum rests on no promises.
	a, b, first := c.node("a"), c.node("b"), c.node("c")
	restart := func(n *node) {
		c.kill(n)
		n.config.Members = 3
		c.start(n)
		c.run(3 * simDelay)
	}
	restart(a)
	if peer := first.machine.Peers()[0]; peer.About.CanLead || !strings.Contains(peer.About.Obstacle, "have not been enrolled") ||
		!slices.Equal(first.machine.Order(), []string{"b"}) {
		t.Errorf("with one of three voters: a is %+v, the order %v", peer.About, first.machine.Order())
	}
	restart(b)
	if !a.votes() || !b.votes() || c.promotions != 1 || c.demotions != 0 || len(first.machine.Order()) != 2 {
		t.Fatalf("voters %v after %d promotions and %d demotions, order %v", a.savedVote.Voters, c.promotions, c.demotions, first.machine.Order())
	}
	c.oneGate, first.successor = true, "a"
	c.resign(first)
	c.run(20 * time.Millisecond)
	if !c.open(a) {
		t.Fatalf("a does not work after the handover: %+v", a.machine.State())
	}
	restart(first)
	c.kill(b) // The lease now depends on the vote of the first master.
	c.run(3 * simRetries * simDelay)
	if !c.open(a) || c.promotions != 2 || len(c.faults) > 0 {
		t.Errorf("%d promotions, faults %v, a: %+v", c.promotions, c.faults, a.machine.State())
	}
}

// TestNoHandoverToIsolatedVoter: a standby that receives only the master's messages cannot collect three of five votes.
func TestNoHandoverToIsolatedVoter(t *testing.T) {
	t.Parallel()
	c := newVoters(5, 0, 0, 0, 0, 0)
	c.startAll(c.nodes)
	c.run(5 * simDelay)
	for _, from := range []string{"b", "c", "d"} {
		c.network.cut[[2]string{from, "a"}] = true
	}
	c.run(2 * simRetries * simDelay)
	if order := c.node("e").machine.Order(); !slices.Equal(order, []string{"d", "c", "b"}) {
		t.Errorf("the order is %v", order)
	}
}

// TestElectableAfterRestart: a restarted voter withholds its vote for the detection time. After the wait that the master predicts, a handover
// to it succeeds at once.
func TestElectableAfterRestart(t *testing.T) {
	t.Parallel()
	c := threeVoters("")
	a, master := c.node("a"), c.node("c")
	c.kill(a)
	c.start(a)
	c.run(simDelay)
	peers := master.machine.Peers()
	if wait := peers[0].ElectableIn; wait < (simRetries-1)*simDelay || wait > simRetries*simDelay || peers[1].ElectableIn != 0 {
		t.Fatalf("a is electable in %v, b in %v", wait, peers[1].ElectableIn)
	}
	c.run(peers[0].ElectableIn)
	master.successor = "a"
	c.resign(master)
	c.run(20 * time.Millisecond)
	if !c.open(a) || len(c.faults) > 0 {
		t.Errorf("faults %v, a: %+v", c.faults, a.machine.State())
	}
}

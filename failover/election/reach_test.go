package election_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
)

const shortLease = simDelay / 2

// probe is answered by the kernel, so also for a process that is paused.
func (c *testCluster) probe(n *node, p election.Probe) {
	master, life := c.node(p.Term.Node), n.life
	c.after(2*c.network.latency, func() {
		if n.life == life && master.running && !master.standsStill() && c.connected(n.id, master.id) {
			c.whenAwake(n, func() { c.step(n, election.Reached{At: n.local(c.now), Term: p.Term}) })
		}
	})
}

// varyLeases lets the hosts of every third schedule change between short leases and the full one.
func (c *testCluster) varyLeases(seed uint64) {
	if seed%3 != 0 || c.mutation != "" {
		return
	}
	for _, n := range c.nodes {
		n.host.ShortLease = []time.Duration{0, shortLease, shortLease, shortLease, 2 * shortLease}[c.chance.IntN(5)]
	}
}

// newQuickVoters returns a cluster that "a" leads with a short lease. The third node asks for none, like a witness.
func newQuickVoters(phase time.Duration) *testCluster {
	c := newVoters(3, 9, 8, 7)
	c.nodes[0].host.ShortLease, c.nodes[1].host.ShortLease = shortLease, shortLease
	c.startAll(c.nodes)
	c.run(3*simRetries*simDelay + phase)
	return c
}

func TestShortLease(t *testing.T) {
	t.Parallel()
	const detection, stall, claim = simRetries * simDelay, 3 * simDelay, 50 * time.Millisecond
	pause := func(d time.Duration, ids ...string) func(*testCluster) {
		return func(c *testCluster) {
			for i, id := range ids {
				c.pause(c.node(id), d-time.Duration(i)*d/4)
			}
		}
	}
	for name, test := range map[string]struct {
		strike     func(*testCluster)
		after      time.Duration
		master     string
		promotions int
	}{
		"a lost machine":          {func(c *testCluster) { c.kill(c.nodes[0]) }, shortLease + claim, "b", 2},
		"a stalled master":        {pause(stall, "a"), stall + simDelay, "a", 1},
		"a master that is frozen": {pause(time.Hour, "a"), detection + claim, "b", 2},
		"stalled standbys":        {pause(stall, "b", "c"), stall + claim, "a", 1},
		"all nodes stall":         {pause(simDelay*5/4, "a", "b", "c"), detection, "a", 1},
		"a slow network": {func(c *testCluster) {
			c.network.latency = shortLease * 2 / 3
			c.kill(c.nodes[0])
			c.after(2*detection, func() { c.nodes[1].host.ShortLease = 0 }) // as a host does after a lapse
		}, 3 * detection, "b", 2},
	} {
		for phase := time.Duration(0); phase < shortLease; phase += 37 * time.Millisecond {
			c := newQuickVoters(phase)
			test.strike(c)
			if c.run(test.after); !c.open(c.node(test.master)) || c.promotions != test.promotions || len(c.faults) > 0 {
				t.Errorf("%s at %v: masters %v after %d promotions, want %s at work; faults %v", name, phase, c.masters(), c.promotions, test.master, c.faults)
			}
		}
	}
}

// A host may work until the end of a full lease that it was once given, whatever it asks for later.
func TestShortLeaseAfterAFullOne(t *testing.T) {
	t.Parallel()
	for wait := time.Duration(0); wait < 5*simDelay; wait += simDelay / 3 {
		c := newQuickVoters(0)
		c.nodes[0].host.ShortLease = 0
		c.run(2 * simDelay)
		c.nodes[0].host.ShortLease = shortLease
		c.run(wait)
		c.network.cut[[2]string{"a", "b"}], c.network.cut[[2]string{"a", "c"}] = true, true
		if c.run(6*simDelay - wait); !c.open(c.nodes[1]) || len(c.faults) > 0 {
			t.Errorf("cut after %v: masters %v; faults %v", wait, c.masters(), c.faults)
		}
	}
}

// The reports of peers are further apart than a short lease.
func TestShortLeaseWithAStandbyThatIsCutOffFromTheMaster(t *testing.T) {
	t.Parallel()
	c := newQuickVoters(0)
	c.network.cut[[2]string{"a", "b"}], c.network.cut[[2]string{"b", "a"}] = true, true
	c.run(3 * simDelay)
	claims := 0
	c.traceTo(func(format string, args ...any) { claims += strings.Count(fmt.Sprintf(format, args...), "claims term") })
	if c.run(60 * simDelay); claims > 0 || !c.open(c.nodes[0]) || len(c.faults) > 0 {
		t.Errorf("%d claims, masters %v; faults %v", claims, c.masters(), c.faults)
	}
}

func TestHealthMissesAMasterAsSoonAsItIsReplaced(t *testing.T) {
	t.Parallel()
	c := newQuickVoters(0)
	if !c.isOK() {
		t.Fatalf("before the loss: %+v", c.health(c.nodes[0]))
	}
	c.kill(c.nodes[0])
	for since := simDelay; since <= 2*simRetries*simDelay; since += simDelay {
		if c.run(simDelay); !c.open(c.nodes[1]) || c.isOK() {
			t.Errorf("%v after the loss: masters %v, health %+v", since, c.masters(), c.health(c.nodes[1]))
		}
	}
}

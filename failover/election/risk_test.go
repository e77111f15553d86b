package election_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/failover/election"
)

const calm = (4*simRetries + 8) * simDelay

// worn returns a cluster that has had a few lasting faults and changes, and has then been left alone.
func worn(seed uint64) *testCluster {
	c := newCluster(seed)
	w := world{members: []int{0, 2, 3, 3, 3, 4, 5}[c.random.IntN(7)]}
	c.oneGate = w.members > 0
	c.mirrors.on, c.mirrors.steady = c.oneGate && c.random.IntN(2) == 0, true
	for i := range max(w.members, 3) + c.random.IntN(2) {
		n := c.add(string(rune('a'+i)), election.Config{
			Delay: simDelay, Retries: simRetries, Priority: c.random.IntN(3), Members: w.members, Drift: 0.05, Unclean: !c.mirrors.on,
			Witness: w.members > 2 && i == 0 && c.random.IntN(3) == 0,
		})
		n.mirror.onDisk = true
		c.start(n)
	}
	c.mirrorRuns()
	c.run(6 * simDelay)
	for range 1 + c.random.IntN(3) {
		c.wear(w)
		c.run(2 * simRetries * simDelay)
	}
	if c.run(calm); c.mirrors.on {
		c.mirrors.needed = int(seed % 3)
	}
	return c
}

func (c *testCluster) wear(w world) {
	n, other := c.nodes[c.random.IntN(len(c.nodes))], c.nodes[c.random.IntN(len(c.nodes))]
	switch c.random.IntN(7) {
	case 0:
		c.kill(n)
	case 1:
		if c.loseDisk(n, w); !n.running {
			c.start(n)
		}
	case 2:
		c.request(election.ChangeMembers{Remove: n.id})
	case 3:
		c.network.cut[[2]string{n.id, other.id}], c.network.cut[[2]string{other.id, n.id}] = true, c.random.IntN(2) == 0
	case 4:
		c.kill(n)
		n.config.Observer = true
		c.start(n)
	case 5:
		n.host.CanLead = false
	case 6:
		c.resign(n)
	}
}

// request runs a command of 'bootstrap members' on the master.
func (c *testCluster) request(change election.ChangeMembers) {
	if master := c.worker(); master != nil {
		change.At = master.local(c.now)
		c.step(master, change)
		c.run(2 * simDelay)
	}
}

// worker returns a node whose gate is open, or nil.
func (c *testCluster) worker() *node {
	if i := slices.IndexFunc(c.nodes, c.open); i >= 0 {
		return c.nodes[i]
	}
	return nil
}

// survives reports whether work continues, without interruptions, after the loss of a node.
func (c *testCluster) survives(lost *node) bool {
	c.kill(lost)
	c.run(calm)
	for range 2 * simRetries {
		if c.run(simDelay); c.worker() == nil || c.worker().inSyncStandbys() < c.mirrors.needed {
			return false
		}
	}
	return len(c.faults) == 0
}

func TestOKSurvivesTheLossOfAnyNode(t *testing.T) {
	t.Parallel()
	verdicts := map[bool]int{}
	for seed := *simFirst; seed < *simFirst+schedules()/10; seed++ {
		c := worn(seed)
		if verdicts[c.isOK()]++; !c.isOK() {
			continue
		}
		for i := range c.nodes {
			if c := worn(seed); !c.survives(c.nodes[i]) {
				t.Errorf("seed %d: no work without %s; cut %v, faults %v", seed, c.nodes[i].id, c.network.cut, c.faults)
			}
		}
	}
	if t.Logf("OK: %v", verdicts); len(verdicts) < 2 {
		t.Error("all states have the same verdict")
	}
}

var advice = regexp.MustCompile(`Start (\w),|members replace (\w) \w'|of (\w); failover.observe|(members add)|(network)|(handover)|(alone=)|(Start a standby|A standby is running|read its log)`)

// follow does what a remedy says, and nothing else.
func (c *testCluster) follow(master *node, remedy string) {
	switch said := advice.FindStringSubmatch(remedy); {
	case said == nil:
		c.fault("no advice in %q", remedy)
	case said[1] != "":
		if n := c.node(said[1]); !n.running {
			c.start(n)
		}
		clear(c.network.cut)
	case said[7] != "":
		c.mirrors.needed = 0
	case said[8] != "": // the status shows why a node is not ready
		clear(c.network.cut)
		for _, n := range c.nodes {
			n.host.CanLead = true
		}
		c.start(c.add(string(rune('a'+len(c.nodes))), master.config))
	case said[2] == master.id, said[6] != "":
		clear(c.network.cut)
		c.resign(master)
	case said[2] != "":
		c.request(election.ChangeMembers{Remove: said[2], Add: said[2]})
		c.request(election.ChangeMembers{Add: said[2]})
	case said[3] != "":
		n := c.node(said[3])
		c.kill(n)
		n.config.Observer = false
		c.start(n)
	case said[4] != "":
		n := c.add(string(rune('a'+len(c.nodes))), master.config)
		c.start(n)
		c.run(2 * simDelay)
		c.request(election.ChangeMembers{Add: n.id})
	default:
		clear(c.network.cut)
	}
	c.run(calm)
}

func TestAdviceLeadsBackToOK(t *testing.T) {
	t.Parallel()
	for seed := *simFirst; seed < *simFirst+schedules()/10; seed++ {
		c := worn(seed)
		for round := 0; c.worker() != nil && len(c.health(c.worker()).Reasons) > 0 && len(c.faults) == 0; round++ {
			reasons := c.health(c.worker()).Reasons
			reason := reasons[round%len(reasons)]
			if c.follow(c.worker(), strings.Replace(reason.Remedy, "the node,", reason.Node+",", 1)); round > 8 || c.worker() == nil {
				c.fault("the advice does not help: %v; cut %v", reasons, c.network.cut)
			}
		}
		report(t, seed, c.faults)
	}
}

// In this state every commit needs two of three standbys, and one of them reaches only the master.
func TestStandbysThatDoNotReachEachOtherAreNotOK(t *testing.T) {
	t.Parallel()
	c := worn(473)
	if reasons := c.health(c.worker()).Reasons; len(reasons) != 1 || !strings.Contains(reasons[0].Text, "the next master might wait") {
		t.Error(reasons)
	}
}

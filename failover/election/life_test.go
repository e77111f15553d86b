package election_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// lives is what the hosts of a simulation say of themselves over connections, which pass where datagrams may not.
type lives struct {
	// blocked nodes get no datagrams at all: a firewall, say.
	blocked map[string]bool
	// slow is how long a question and its answer take, at most; lost is how many of them get none.
	slow time.Duration
	lost float64
	// silenced: no host answers, as none did in earlier builds.
	silenced bool
}

// lease is what a host knows of its gate: it is told with each report.
type lease struct {
	term  cluster.Term
	until time.Duration
}

// noteLease is what the plugin answers to a host's report.
func (c *testCluster) noteLease(n *node) {
	if s := n.machine.MasterState(); s.Lease > 0 {
		n.lease = lease{term: s.Term, until: s.Lease}
	}
}

// connected reports whether a connection between two nodes is possible. Their answers need both directions.
func (c *testCluster) connected(a, b string) bool {
	return !c.network.cut[[2]string{a, b}] && !c.network.cut[[2]string{b, a}]
}

// ask brings a question to a host. It answers whatever its plugin does, but not once it is gone.
func (c *testCluster) ask(n *node, w election.Watch) {
	host := c.node(w.Term.Node)
	if c.lives.silenced || c.mutation != "" && c.mutation != lifeIgnored || host == nil || c.lives.lost > 0 && c.chance.Float64() < c.lives.lost {
		return
	}
	way := func() time.Duration {
		if c.lives.slow == 0 {
			return c.network.latency
		}
		return c.network.latency + time.Duration(c.chance.Int64N(int64(c.lives.slow)))
	}
	life, asked := n.life, n.local(c.now)
	c.after(way(), func() {
		open := host.lease.until - host.local(c.now)
		if !host.running || host.host.Liveness != w.Liveness || host.working != w.Term || host.lease.term != w.Term || open <= 0 {
			return
		}
		c.after(way(), func() {
			if n.life == life && c.connected(n.id, host.id) {
				c.whenAwake(n, func() { c.hearLife(n, election.PeerLives{Asked: asked, Watch: w, Open: open}) })
			}
		})
	})
}

// hostSays is an answer in a trace.
type hostSays election.PeerLives

func (h hostSays) String() string {
	return fmt.Sprintf("hears that the gate of %v is open for %v", h.Watch.Term, h.Open)
}

func (c *testCluster) hearLife(n *node, e election.PeerLives) {
	e.At = n.local(c.now)
	c.note(n, hostSays(e))
	// No longer than its own S, in case it does not know that of the master; less the drift, and the steps by which one that is almost due counts.
	open := min(e.Open*9/10, n.config.Suspicion()) - 20*time.Millisecond
	if n.assured.term != e.Watch.Term {
		n.assured = lease{term: e.Watch.Term}
	}
	n.assured.until = max(n.assured.until, e.Asked+open)
	if c.mutation != lifeIgnored {
		c.step(n, e)
	}
}

// checkLife finds a node that takes over for silence although the master's host has told it that it works on.
func (c *testCluster) checkLife(n *node, p election.Promote) {
	before := c.node(p.After.Node)
	if p.Cause == election.Silence && n.assured.term == p.After && n.local(c.now) < n.assured.until && before.working == p.After {
		c.fault("%s promoted in term %v because %v is silent, but its host has said that it works", n.id, p.Term, p.After)
	}
}

// deafen lets the datagrams to some nodes be dropped for a while, and connections be slow. With a quorum it is one node at a time: if nobody
// heard of the voters, and one after the other lost its disk, there would be a second birth.
func (c *testCluster) deafen(w world) {
	if c.mutation != "" && c.mutation != lifeIgnored {
		return
	}
	switch c.chance.IntN(6) {
	case 0:
		if w.members > 0 {
			clear(c.lives.blocked)
		}
		c.lives.blocked[c.nodes[c.chance.IntN(len(c.nodes))].id] = true
	case 1:
		for _, n := range c.nodes {
			c.lives.blocked[n.id] = w.members == 0
		}
	case 2:
		c.lives.slow = time.Duration(1 + c.chance.Int64N(int64(simDelay)))
		c.lives.lost = c.chance.Float64()
	case 3, 4:
		c.hearAgain()
	}
}

func (c *testCluster) hearAgain() {
	clear(c.lives.blocked)
	c.lives.slow, c.lives.lost = 0, 0
}

// TestDeafNodeAsksTheHost drops all datagrams to a standby, and then all datagrams: the master works, and stays.
func TestDeafNodeAsksTheHost(t *testing.T) {
	t.Parallel()
	for _, broken := range []mutation{"", lifeIgnored} {
		for _, retries := range []int{3, simRetries, 60} {
			c := newCluster(1)
			c.mutation = broken
			for _, id := range []string{"a", "b", "c"} {
				c.start(c.add(id, election.Config{Delay: simDelay, Retries: retries, Drift: 0.05}))
			}
			c.run(5 * simDelay)
			before := c.promotions
			c.lives.blocked["a"] = true
			c.run(time.Duration(4*retries) * simDelay)
			for _, n := range c.nodes {
				c.lives.blocked[n.id] = true
			}
			c.run(time.Duration(4*retries) * simDelay)
			if disturbed := c.promotions != before || len(c.faults) > 0; disturbed != (broken != "") {
				t.Errorf("mutation %q, %d retries: %d promotions after %d; %v", broken, retries, c.promotions, before, c.faults)
			}
		}
	}
}

// TestLifeCostsNoTime ends a master in every way, at every moment between two heartbeats: it is never missed later because its host was
// asked, even if that goes on answering.
func TestLifeCostsNoTime(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(c *testCluster, n *node){
		"the machine is lost":     func(c *testCluster, n *node) { c.kill(n) },
		"the host does not speak": func(_ *testCluster, n *node) { n.silent = true },
		"the plugin hangs":        func(c *testCluster, n *node) { c.pause(n, time.Hour) },
	} {
		for step := range 40 {
			missed := func(silenced bool) time.Duration {
				c := newCluster(1)
				c.lives.silenced = silenced
				for _, id := range []string{"a", "b", "c"} {
					c.start(c.add(id, election.Config{Delay: simDelay, Retries: simRetries, Drift: 0.05}))
				}
				c.run(10*simDelay + time.Duration(step)*simDelay/40)
				master, before := c.node(c.masters()[0]), c.promotions
				end(c, master)
				for c.promotions == before && c.now < 60*simDelay {
					c.run(time.Millisecond)
				}
				return c.now
			}
			if with, without := missed(false), missed(true); with != without {
				t.Errorf("%s: another one leads at %v, without the question at %v", name, with, without)
			}
		}
	}
}

// TestNumberOfTheLastMaster: a disk that was full for a while has the last master, but not the number of its term. Whoever has believed in
// that master since the start claims a higher one all the same.
func TestNumberOfTheLastMaster(t *testing.T) {
	t.Parallel()
	c := newCluster(1)
	for _, id := range []string{"a", "b"} {
		c.start(c.add(id, election.Config{Delay: simDelay, Retries: simRetries, Drift: 0.05}))
	}
	c.run(5 * simDelay)
	a, b := c.node("a"), c.node("b")
	led := b.term
	c.kill(a)
	a.savedTerm = 0
	c.lives.blocked["a"] = true
	c.start(a)
	c.run(2 * simRetries * simDelay)
	if got := a.machine.State().Leader; got != led || led.IsZero() {
		t.Fatalf("a believes in %v, want b in term %v", got, led)
	}
	c.kill(b)
	c.run(2 * simRetries * simDelay)
	if a.term.Number <= led.Number || len(c.faults) > 0 {
		t.Errorf("a leads in term %v after %v; %v", a.term, led, c.faults)
	}
}

// TestDeafNodesTogether: the master is heard by nobody, and its host asked by all. One of them that is started anew hears from another one who
// leads, before it can have asked.
func TestDeafNodesTogether(t *testing.T) {
	t.Parallel()
	c := newCluster(1)
	for _, id := range []string{"a", "b", "c"} { // c leads: it has the greatest id.
		c.start(c.add(id, election.Config{Delay: simDelay, Retries: simRetries, Drift: 0.05}))
	}
	c.run(5 * simDelay)
	for _, id := range []string{"a", "b"} {
		c.network.lose[[2]string{"c", id}] = math.MaxInt
	}
	for range 20 {
		c.run(2*simRetries*simDelay + simDelay/20)
		c.kill(c.node("a"))
		c.start(c.node("a"))
	}
	c.run(2 * simRetries * simDelay)
	if got := c.masters(); c.promotions != 1 || len(got) != 1 || got[0] != "c" || len(c.faults) > 0 {
		t.Errorf("masters %v after %d promotions, want c; %v", got, c.promotions, c.faults)
	}
}

package election_test

import (
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
)

// What happens to the nodes of a simulation, and how it ends.

// evidenceKind is what the nodes of a schedule know of a death.
type evidenceKind int

const (
	noEvidence evidenceKind = iota
	// fullEvidence comes to all whose connection is not cut, someEvidence to some of them.
	fullEvidence
	someEvidence
	// forgedEvidence comes also without a death.
	forgedEvidence
)

// crash kills a node, and gives those evidence who watched it. To each it comes a few milliseconds later, or not at
// all.
func (c *testCluster) crash(n *node, kind evidenceKind) {
	term := n.working
	c.kill(n)
	if kind == noEvidence || term.IsZero() {
		return
	}
	for _, w := range c.nodes {
		cut := c.network.cut[[2]string{w.id, n.id}] || c.network.cut[[2]string{n.id, w.id}]
		if w == n || cut || kind == someEvidence && c.random.IntN(2) == 0 {
			continue
		}
		life := w.life
		c.after(time.Duration(1+c.random.Int64N(int64(10*time.Millisecond))), func() {
			if w.life == life {
				c.gone(w, term)
			}
		})
	}
}

// forge tells a node that the host which it watches is gone.
func (c *testCluster) forge(n *node) {
	if !n.running || n.resumeAt > 0 {
		return
	}
	if watch := n.machine.Watch(); !watch.Term.IsZero() {
		c.forged[watch.Term] = true
		c.gone(n, watch.Term)
	}
}

// disturb lets one thing happen.
func (c *testCluster) disturb(w world) {
	kind := w.evidence
	n := c.nodes[c.random.IntN(len(c.nodes))]
	other := c.nodes[c.random.IntN(len(c.nodes))]
	faults := 17
	if kind == forgedEvidence {
		faults = 20
	}
	switch c.random.IntN(faults) {
	case 0, 1:
		if n.running {
			c.crash(n, kind)
		} else {
			c.start(n)
		}
	case 2:
		if n.running {
			c.crash(n, kind)
		}
		c.start(n) // At once, with whatever was on disk.
	case 3, 4:
		c.pause(n, time.Duration(c.random.Int64N(int64(2*simRetries*simDelay))))
	case 5:
		c.network.cut[[2]string{n.id, other.id}] = true
	case 6:
		c.partition()
		c.mutateCut()
	case 7, 8:
		clear(c.network.cut)
	case 9:
		c.network.loss = 0.5 * c.random.Float64()
		c.network.duplicate = 0.2 * c.random.Float64()
		c.network.jitter = time.Duration(1 + c.random.Int64N(int64(2*simDelay)))
	case 10:
		n.host.CanLead = !n.host.CanLead
		if inSync, index := c.random.IntN(3) > 0, c.random.Uint64N(5); !w.preempts {
			n.host.MirrorInSync, n.host.Mirror.Index = inSync, index
		}
		c.mirrorHost(n)
	case 11:
		n.silent = !n.silent
		n.diskBroken = c.random.IntN(4) == 0
	case 12:
		n.successor = []string{"", other.id}[c.random.IntN(2)]
		if other.term.Compare(n.term) > 0 {
			n.host.Later = other.term // Its mirror has heard of the other one.
		}
		c.resign(n)
	case 13:
		for _, master := range c.masters() {
			c.crash(c.node(master), kind)
		}
	case 14:
		c.loseDisk(n, w)
	case 15:
		c.changeMembers(w)
	case 16:
		if n.running && n.resumeAt == 0 {
			c.step(n, election.SetPause{At: n.local(c.now), On: c.random.IntN(2) == 0})
		}
	case 17:
		c.forge(n)
	default:
		for _, n := range c.nodes {
			c.forge(n)
		}
	}
}

// loseDisk kills a node and empties its disk. With a quorum no more than a minority of the voters may suffer that; without one
// see replaceDisk.
func (c *testCluster) loseDisk(n *node, w world) {
	if w.members == 0 || !c.spares(n) {
		return
	}
	if n.running {
		c.crash(n, w.evidence)
	}
	c.emptyDisk(n)
}

// changeMembers lets an operator ask a master for another list of voters.
func (c *testCluster) changeMembers(w world) {
	masters := c.masters()
	if w.members == 0 || len(masters) == 0 {
		return
	}
	master := c.node(masters[c.random.IntN(len(masters))])
	if master.resumeAt > 0 {
		return
	}
	id := c.nodes[c.random.IntN(len(c.nodes))].id
	change := election.ChangeMembers{At: master.local(c.now), Add: id}
	if c.random.IntN(2) == 0 {
		change.Add, change.Remove, c.node(id).expelled = "", id, true
	}
	c.note(master, word(fmt.Sprintf("is asked to remove %q and to add %q as voters", change.Remove, change.Add)))
	c.step(master, change)
}

// better reports whether a node should lead rather than the master, where priorities count.
func (n *node) better(master *node) bool {
	return !n.config.Witness && !master.machine.Removed(n.id) && n.config.Priority > master.config.Priority
}

// checkPriority finds a better node than the master.
func (c *testCluster) checkPriority(master *node) {
	for _, n := range c.nodes {
		if n.better(master) {
			c.fault("%s leads with the priority %d, and %s has %d", master.id, master.config.Priority, n.id, n.config.Priority)
		}
	}
}

func (c *testCluster) partition() {
	side := make(map[*node]bool)
	for _, n := range c.nodes {
		side[n] = c.random.IntN(2) == 0
	}
	for _, a := range c.nodes {
		for _, b := range c.nodes {
			if side[a] != side[b] {
				c.network.cut[[2]string{a.id, b.id}] = true
			}
		}
	}
}

// rolls reports whether the delay is being changed in a schedule, node by node.
func (c *testCluster) rolls() bool {
	return c.mutation.needsRoll() || c.mutation == "" && c.chores.IntN(4) == 0
}

// operate lets an operator restart a node with the new delay, or a disk be full for a while.
func (c *testCluster) operate(w world) {
	if c.mutation != "" && !c.mutation.needsRoll() && !c.mutation.needsFullDisks() {
		return
	}
	n := c.nodes[c.chores.IntN(len(c.nodes))]
	switch c.chores.IntN(6) {
	case 0, 1:
		c.roll(n, w)
	case 2:
		n.room = 1 + c.chores.IntN(3)
	}
}

// roll restarts a node that has another delay than it should have.
func (c *testCluster) roll(n *node, w world) {
	if n.config.Delay == w.delay {
		return
	}
	if n.running {
		c.kill(n)
	}
	n.config.Delay = w.delay
	c.start(n)
}

// mend ends all faults.
func (c *testCluster) mend(w world) {
	clear(c.network.cut)
	c.hearAgain()
	c.network.loss, c.network.duplicate, c.network.jitter = 0, 0, time.Millisecond
	for _, n := range c.nodes {
		n.host.CanLead, n.silent, n.diskBroken, n.room = true, false, false, 0
		if n.running && (n.resumeAt > 0 || n.hostDead) {
			c.kill(n)
		}
		c.roll(n, w)
		if !n.running {
			c.start(n)
		}
	}
	c.mended = true
	// By then all know the last word on promotions.
	c.after(3*simDelay+c.revived(), func() {
		n := c.nodes[0]
		c.step(n, election.SetPause{At: n.local(c.now)})
	})
}

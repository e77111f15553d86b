package election_test

import (
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
)

// turmoil is a contest in which operators change the voters meanwhile, hand over, and pause, a minority of the voters loses its disks, gets a copy of
// another one's, or an earlier one back, disks are full for a while, processes and machines stand still, clocks drift, the delay is changed node by
// node, and some messages come once more much later. In half of all nobody may lead without what the mirrors have committed.
// Afterwards they do what the status says, and all voters have to vote.
func turmoil(seed uint64, logf func(string, ...any)) []string {
	c := newCluster(seed)
	c.traceTo(logf)
	c.oneGate = true
	w := world{members: 3 + c.random.IntN(3)}
	c.mirrors.on = c.chores.IntN(2) == 0
	for i := range w.members + c.random.IntN(3) {
		n := c.add(string(rune('a'+i)), election.Config{
			Delay: simDelay, Retries: simRetries, Priority: c.random.IntN(3), Members: w.members, Drift: 0.05, Unclean: !c.mirrors.on,
		})
		n.ppm = c.random.Int64N(100_000) - 50_000
		n.mirror.onDisk = c.mirrors.on && c.chores.IntN(2) == 0
		c.after(time.Duration(i/w.members)*4*simDelay, func() { c.start(n) })
	}
	c.network.jitter = time.Duration(1 + c.random.Int64N(int64(10*time.Millisecond)))
	c.mirrorRuns()
	c.run(6 * simDelay)
	c.network.late = 0.1 * c.random.Float64()
	for range 5 {
		c.varyLeases(seed)
		c.scatter()
		c.run(time.Duration(c.random.Int64N(int64(2 * simRetries * simDelay))))
		clear(c.network.cut)
		c.varyLeases(seed)
		for range 30 {
			c.meddle(w)
		}
	}
	clear(c.network.cut)
	c.network.late = 0
	for _, n := range c.nodes {
		if n.resumeAt > 0 || n.config.Delay != simDelay {
			c.kill(n)
			n.config.Delay = simDelay
			c.start(n)
		}
	}
	for _, n := range c.nodes {
		n.diskBroken, n.room = false, 0
	}
	c.run(3 * simDelay)
	c.step(c.nodes[0], election.SetPause{At: c.nodes[0].local(c.now)})
	c.run((4*simRetries + 8) * simDelay)
	if len(c.faults) == 0 && c.alive(w) {
		c.checkRepair()
	}
	return c.faults
}

// meddle lets an operator do one thing, or a node fail, and cuts or mends a link.
func (c *testCluster) meddle(w world) {
	n := c.nodes[c.random.IntN(len(c.nodes))]
	switch c.random.IntN(32) {
	case 0:
		c.kill(n)
		c.start(n)
	case 1:
		if c.spares(n) {
			c.kill(n)
			n.earlier.vote, n.earlier.term = n.savedVote, n.savedTerm
			c.emptyDisk(n)
			c.start(n)
		}
	case 15, 16:
		if n.earlier.term > 0 && c.spares(n) {
			c.kill(n)
			c.emptyDisk(n)
			n.savedVote, n.savedTerm, n.restored = n.earlier.vote, n.earlier.term, true
			c.start(n)
		}
	case 2, 3, 4:
		c.changeMembers(w)
	case 11, 12:
		c.pause(n, time.Duration(c.random.Int64N(int64(2*simRetries*simDelay))))
	case 13:
		c.suspend(n, time.Duration(c.random.Int64N(int64(2*simRetries*simDelay))))
	case 14:
		c.kill(n)
		n.config.Delay = simDelay / time.Duration(1+c.random.IntN(2))
		c.start(n)
	case 5:
		if n.resumeAt > 0 {
			break
		}
		c.step(n, election.SetPause{At: n.local(c.now), On: c.random.IntN(2) == 0})
	case 6:
		c.resign(n)
	case 7:
		clear(c.network.cut)
	case 8, 9:
		n.room = 1 + c.random.IntN(3)
	case 10:
		if other := c.nodes[c.random.IntN(len(c.nodes))]; other != n && c.spares(n) {
			c.kill(n)
			c.emptyDisk(n)
			n.savedVote, n.savedTerm, n.boot = other.savedVote, other.savedTerm, other.boot
			c.start(n)
		}
	}
	link := [2]string{n.id, c.nodes[c.random.IntN(len(c.nodes))].id}
	c.network.cut[link] = !c.network.cut[link]
	c.run(time.Duration(c.random.Int64N(int64(15 * time.Millisecond))))
	if c.random.IntN(6) == 0 {
		c.run(time.Duration(c.random.Int64N(int64(simDelay))))
	}
}

// spares reports whether a node's disk can be lost: by the list of voters of each node, only a minority has lost its disk then. An earlier
// disk that has come back counts as lost until it knows the last term in which a node has worked.
func (c *testCluster) spares(n *node) bool {
	for _, other := range c.nodes {
		kept := 0
		v := other.savedVote.Voters
		for _, id := range v.IDs {
			if other := c.node(id); other != n && v.Counts(id, other.savedVote.Disk) && (!other.restored || other.savedTerm >= c.worked.Number) {
				kept++
			}
		}
		if len(v.IDs) > 0 && kept < v.Majority() {
			return false
		}
	}
	return true
}

// checkRepair has the operators do what the status says until there is nothing left to do.
func (c *testCluster) checkRepair() {
	for range 2 * len(c.nodes) {
		masters := c.masters()
		if len(masters) != 1 {
			c.fault("masters %v after the network was mended", masters)
			return
		}
		master := c.node(masters[0])
		quorum, _ := master.machine.Quorum()
		underWay, _ := master.machine.Change()
		if len(quorum.Abstaining) == 0 && !underWay {
			return
		}
		for _, id := range quorum.Voters.IDs {
			switch {
			case quorum.Abstaining[id] == "":
				continue
			case id == master.id || quorum.Voters.Counts(id, c.node(id).savedVote.Disk):
				c.resign(master) // It is to hand over.
			default:
				c.step(master, election.ChangeMembers{At: master.local(c.now), Remove: id, Add: id})
				c.run(2 * simDelay)
				c.step(master, election.ChangeMembers{At: master.local(c.now), Add: id})
			}
			break
		}
		c.run(2 * simRetries * simDelay)
	}
	for _, id := range c.masters() {
		quorum, _ := c.node(id).machine.Quorum()
		underWay, refusal := c.node(id).machine.Change()
		c.fault("%s leads, without a vote are %v; a change is under way: %v, refused: %q", id, quorum.Abstaining, underWay, refusal)
	}
}

// TestTurmoil holds that two gates are never open at once, and that every voter gets its vote back.
func TestTurmoil(t *testing.T) {
	t.Parallel()
	if *simSeed != 0 {
		report(t, *simSeed, turmoil(*simSeed, t.Logf))
		return
	}
	for seed := *simFirst; seed < *simFirst+schedules()/4; seed++ {
		report(t, seed, turmoil(seed, nil))
	}
}

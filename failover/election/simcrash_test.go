package election_test

import (
	"time"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// crashOneProcess injects the faults that the rules in resign.go must survive. A crash of both processes is testCluster.crash.
func (c *testCluster) crashOneProcess(w world) {
	if w.members == 0 || c.mutation != "" && !c.mutation.needsCrashes() {
		return
	}
	n := c.nodes[c.crashes.IntN(len(c.nodes))]
	if masters := c.masters(); len(masters) > 0 && c.crashes.IntN(4) > 0 {
		n = c.node(masters[0])
	}
	stopping := time.Duration(c.crashes.Int64N(int64(simRetries*simDelay))) >> c.crashes.IntN(10)
	switch c.crashes.IntN(10) {
	case 0:
		c.crashHost(n, stopping)
	case 1:
		c.crashPlugin(n, stopping)
	case 2:
		c.clone(n)
	case 3, 4, 5:
		c.replayResignation()
	}
}

// crashHost kills a node's host. Its programs work for the time stopping; then the election plugin resigns and exits.
func (c *testCluster) crashHost(n *node, stopping time.Duration) {
	if !n.running || n.hostDead || n.resumeAt > 0 {
		return
	}
	c.note(n, word("loses its host"))
	life := n.life
	n.hostDead = true
	c.step(n, election.HostLost{At: n.local(c.now)})
	resign := func() {
		n.host.GateOpen, n.host.AtRest = false, true
		c.step(n, election.HostExited{At: n.local(c.now)})
	}
	if c.mutation == programsOutlive {
		resign()
	}
	c.after(stopping, func() {
		if n.life != life {
			return
		}
		n.working = cluster.Term{}
		c.whenAwake(n, func() {
			n.working = cluster.Term{}
			resign()
			c.kill(n)
		})
	})
}

// crashPlugin replaces a node's election plugin. The work that was running continues for the time stopping, or until the lease ends.
func (c *testCluster) crashPlugin(n *node, stopping time.Duration) {
	if !n.running || n.hostDead {
		return
	}
	working := n.working
	c.kill(n)
	c.startWhile(n, working)
	life := n.life
	c.after(stopping, func() {
		if n.life == life && !working.IsZero() && n.working == working {
			n.host.AtRest, n.working = true, cluster.Term{}
			c.hostReports(n)
		}
	})
}

// clone multicasts the first presence of an idle copy of a node, which was started just now at another site.
func (c *testCluster) clone(n *node) {
	if !n.running {
		return
	}
	c.note(n, word("is cloned"))
	c.haunted, n.twinBoot = true, max(n.boot, n.twinBoot)+1
	about := election.About{
		Role: election.Starting, AtRest: true, Uptime: time.Millisecond, Site: 1000, Disk: n.savedVote.Disk,
		Settings: election.Settings{Delay: n.config.Delay, Retries: n.config.Retries, Members: n.config.Members},
	}
	if c.mutation == cloneResigns {
		about.Site = 0
	}
	msg := &election.Message{From: n.id, Boot: n.twinBoot, Sequence: 1, About: about, Body: election.Presence{Asks: true}}
	for _, to := range c.nodes {
		if to != n || c.crashes.IntN(2) == 0 { // Without multicast the original does not receive it.
			c.after(c.network.latency, func() { c.deliver(to, msg) })
		}
	}
}

// replayResignation delivers an earlier resignation to all nodes, each after another delay. No replay window protects them here.
func (c *testCluster) replayResignation() {
	if len(c.resignations) == 0 {
		return
	}
	msg := c.resignations[c.crashes.IntN(len(c.resignations))]
	for _, to := range c.nodes {
		if to.id != msg.From {
			c.after(time.Duration(c.crashes.Int64N(int64(simDelay)))>>c.crashes.IntN(10), func() {
				if !c.mended {
					c.deliver(to, msg)
				}
			})
		}
	}
}

// applyToCurrentTerm turns a resignation into one of the term that the receiver follows.
func (c *testCluster) applyToCurrentTerm(to *node, msg *election.Message) *election.Message {
	resignation, ok := msg.Body.(election.Resignation)
	if !ok || !to.running {
		return msg
	}
	current := to.machine.State().Leader
	if current.IsZero() || current.Node == to.id {
		return msg
	}
	changed := *msg
	resignation.Term = current
	changed.From, changed.Boot, changed.Sequence, changed.Body = current.Node, c.node(current.Node).boot, 1, resignation
	return &changed
}

package elector

import (
	"context"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/failover/liveness"
)

// watchHosts prepares the watch of the master's host, if failover.evidence allows it.
func (c *campaign) watchHosts(cluster string, dial liveness.Dialer) {
	if !c.evidence {
		return
	}
	if dial == nil {
		dial = liveness.NetDialer()
	}
	c.watcher = liveness.New(liveness.Settings{Cluster: cluster, Delay: c.timing.Beat, Dial: dial, Clock: c.clock, Log: c.log, OrderlyEnd: true})
}

// watchHolderLocked turns the watcher to the host of the node that holds the role.
func (c *campaign) watchHolderLocked() {
	term, process := c.machine.HolderProcess()
	if now := (election.Watch{Term: term, Liveness: process}); c.watcher != nil && now != c.watched {
		c.watched = now
		c.watcher.Turn(now)
	}
}

// collectEvidence takes in the evidence of a master's death, until ctx ends.
func (c *campaign) collectEvidence(ctx context.Context) {
	for {
		select {
		case gone := <-c.watcher.Gone():
			c.mu.Lock()
			if c.machine.NoteDeath(gone.At, gone.Watch.Term, gone.Watch.Liveness) {
				c.log.Info("the process of the master is gone: its port refuses connections", "node", gone.Watch.Term.Node, "term", gone.Watch.Term.String())
				c.updateHostLocked()
			}
			c.mu.Unlock()
			wake(c.kick)
		case <-ctx.Done():
			return
		}
	}
}

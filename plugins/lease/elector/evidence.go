package elector

import (
	"context"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/failover/liveness"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// holderWatch looks for evidence that the process of the master's host has died.
type holderWatch struct {
	// watcher is nil with failover.evidence=false. It does not change.
	watcher *liveness.Watcher
	// target is the process that it watches; zero if there is none.
	target election.Watch
}

func (h *holderWatch) status() contract.Watched {
	if h.target.Term.IsZero() {
		return contract.Watched{}
	}
	return contract.Watched{NodeID: h.target.Term.Node, Address: h.target.Liveness.Address, Connected: h.watcher.Connected(h.target)}
}

func (c *campaign) newWatcher(cluster string, dial liveness.Dialer) *liveness.Watcher {
	if dial == nil {
		dial = liveness.NetDialer()
	}
	return liveness.New(liveness.Settings{Cluster: cluster, Delay: c.timing.Beat, Dial: dial, Clock: c.clock, Log: c.log, OrderlyEnd: true})
}

// watchHolderLocked points the watcher at the host of the current holder.
func (c *campaign) watchHolderLocked() {
	term, process := c.machine.HolderProcess()
	if target := (election.Watch{Term: term, Liveness: process}); c.holder.watcher != nil && target != c.holder.target {
		c.holder.target = target
		c.holder.watcher.Turn(target)
	}
}

// collectEvidence passes each death that the watcher finds to the machine, until ctx ends.
func (c *campaign) collectEvidence(ctx context.Context) {
	for {
		select {
		case death := <-c.holder.watcher.Gone():
			c.mu.Lock()
			if term := death.Watch.Term; c.machine.NoteDeath(death.At, term, death.Watch.Liveness) {
				c.log.Info("the process of the master is gone: its port refuses connections", "node", term.Node, "term", term.String())
			}
			c.mu.Unlock()
			wake(c.wakeLease)
		case <-ctx.Done():
			return
		}
	}
}

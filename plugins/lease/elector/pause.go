package elector

import (
	"context"
	"fmt"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// rules is this node's version of the election protocol. Version 1 added the pause and the in-sync sets; earlier nodes announce none.
// Version 2 added the roster.
const rules, pauseRules, rosterRules = 2, 1, 2

// pause stops all promotions in the cluster, or allows them again. The change holds when pause returns nil. After an error it is withdrawn, so
// that it does not take effect later.
func (c *campaign) pause(ctx context.Context, on bool) error {
	c.mu.Lock()
	if outdated := c.outdatedPeersLocked(); on && len(outdated) > 0 {
		c.mu.Unlock()
		return fmt.Errorf("%s runs an older version, which ignores a pause: upgrade it first", outdated[0].NodeID)
	}
	c.machine.SetPause(on)
	c.publishLocked()
	c.mu.Unlock()
	wake(c.wakeLease)
	err := c.await(ctx, func() bool { return !c.machine.Pausing() })
	if err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.machine.CancelPause()
	}
	return err
}

// outdatedPeersLocked lists the running nodes whose version has no pause.
func (c *campaign) outdatedPeersLocked() []contract.HeardAge {
	var outdated []contract.HeardAge
	for _, p := range c.peers.ranked() {
		if age := c.clock() - p.updated; p.Rules < pauseRules && age <= 2*c.timing.TTL {
			outdated = append(outdated, contract.HeardAge{NodeID: p.Node, Age: age})
		}
	}
	return outdated
}

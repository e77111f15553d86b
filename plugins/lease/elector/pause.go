package elector

import (
	"context"
	"fmt"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// rules is the number of the rules that a node of this version keeps: 1 has the pause and the in-sync sets. The first version does not say.
const rules = 1

// pause says to the whole cluster that nobody may be promoted, or ends that. It holds when pause returns without an error; after one it is not said
// later, when nobody expects it.
func (c *campaign) pause(ctx context.Context, on bool) error {
	c.mu.Lock()
	if older := c.outdatedPeersLocked(); on && len(older) > 0 {
		c.mu.Unlock()
		return fmt.Errorf("%s is of an older version, which takes over all the same: upgrade it first", older[0].NodeID)
	}
	c.machine.SetPause(on)
	c.mu.Unlock()
	wake(c.kick)
	err := c.await(ctx, func() bool { return !c.machine.Pausing() })
	if err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.machine.CancelPause()
	}
	return err
}

// outdatedPeersLocked are the nodes that know no pause.
func (c *campaign) outdatedPeersLocked() []contract.HeardAge {
	var older []contract.HeardAge
	for _, p := range c.peers.peers(c.clock(), nil) {
		if c.peers[p.NodeID].Rules < rules && p.Age <= 2*c.timing.TTL {
			older = append(older, contract.HeardAge{NodeID: p.NodeID, Age: p.Age})
		}
	}
	return older
}

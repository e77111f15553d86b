package host

import (
	"context"
	"fmt"
	"time"
)

// A failover plugin is looked at each electionLook. A plugin that has said nothing for two delays, and not less than minMute, is said to
// hang; after the patience of the cluster, and not less than minHang, it is killed. The next one has killPause: a supervisor gives
// up a plugin that dies five times within a minute, and the node with it.
const (
	electionLook = time.Second
	minMute      = 5 * time.Second
	minHang      = 10 * time.Second
	killPause    = 20 * time.Second
)

// watchElection has a failover plugin that hangs replaced: its node would stand by for nothing. Looks are counted, not time: when
// this process did not run itself, that is no fault of the plugin.
func (n *Node) watchElection(ctx context.Context) {
	ticker := time.NewTicker(electionLook)
	defer ticker.Stop()
	mute := max(2*n.opt.Election.Delay, minMute)
	hangs := max(n.opt.Election.Patience, mute, minHang)
	var (
		answers      uint64
		silent, next time.Duration
	)
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		_, up, _ := n.election.link.get()
		if now := n.election.answers.Load(); !up || now != answers {
			answers, silent = now, 0
			if n.election.setMute(false) && up {
				n.log.Info("the election plugin answers again")
			}
			continue
		}
		silent += electionLook
		if silent >= mute && n.election.setMute(true) {
			n.log.Error("the election plugin does not answer; this node cannot lead until it does, and the plugin is restarted if it goes on like that",
				"silent_for", silent.String())
		}
		// The lease of a master may still come back, if the plugin does.
		if silent < hangs || n.gate.State().Opened || n.opt.Clock() < next || n.opt.Election.Kill == nil {
			continue
		}
		next = n.opt.Clock() + killPause
		n.log.Error("the election plugin hangs; it is killed, and started again", "silent_for", silent.String())
		n.opt.Election.Kill(fmt.Sprintf("it has not answered for %s", silent))
	}
}

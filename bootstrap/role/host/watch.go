package host

import (
	"context"
	"fmt"
	"time"
)

// The failover plugin is checked every electionLook. It counts as hung after two heartbeat intervals without an answer (at least minMute),
// and is killed after the detection time (at least minHang). Kills are at least killPause apart, because a plugin that dies five times
// within a minute is not restarted, and the node exits.
const (
	electionLook = time.Second
	minMute      = 5 * time.Second
	minHang      = 10 * time.Second
	killPause    = 20 * time.Second
)

// watchElection restarts a hung failover plugin, without which this node could never be promoted. It counts ticks instead of measuring
// time, so that a pause of this process is not blamed on the plugin.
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
			n.log.Error("the election plugin does not answer; this node cannot lead until it does, and the plugin is restarted if it stays silent",
				"silent_for", silent.String())
		}
		// Do not kill a master's plugin while its lease can still be renewed.
		if silent < hangs || n.gate.State().Opened || n.opt.Clock() < next || n.opt.Election.Kill == nil {
			continue
		}
		next = n.opt.Clock() + killPause
		n.log.Error("the election plugin hangs; it is killed, and started again", "silent_for", silent.String())
		n.opt.Election.Kill(fmt.Sprintf("it has not answered for %s", silent))
	}
}

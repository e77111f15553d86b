package host

import (
	"context"
	"time"
)

const (
	// standstill is how long a drain may be blocked waiting for standbys before it is aborted.
	standstill = 2 * time.Second
	// standstillLook is the polling interval of endStandstill.
	standstillLook = 200 * time.Millisecond
)

// endStandstill aborts a drain that cannot make progress: the mirror blocks commits until there are more standbys (cachesync.alone=wait),
// and every message in progress is waiting for a commit. It also returns when ctx ends.
func (n *Node) endStandstill(ctx context.Context, m *masterState, end context.CancelFunc) {
	look := time.NewTicker(standstillLook)
	defer look.Stop()
	for moved := n.opt.Clock(); ; {
		select {
		case <-ctx.Done():
			return
		case <-look.C:
		}
		now := n.opt.Clock()
		if !n.standsStill(m) {
			moved = now
		}
		if now-moved >= standstill {
			n.log.Warn("the mirror waits for standbys, and all that is under way for the mirror: it is left as it is (cachesync.alone=wait)")
			end()
			return
		}
	}
}

func (n *Node) standsStill(m *masterState) bool {
	if !n.election.mirrorWaits() {
		return false
	}
	carried := uint64(0)
	for _, w := range m.workload.Status().Workflows {
		carried += w.InFlight
	}
	return carried > 0 && m.sealed.waiting.Load() >= int64(carried) //nolint:gosec // it is a number of goroutines
}

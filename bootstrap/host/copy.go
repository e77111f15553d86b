package host

import (
	"context"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// copyLook is how often a master that ends looks how far the standbys are.
const copyLook = 50 * time.Millisecond

// awaitCopy waits while this node alone has messages in its mirror, and a standby is receiving them: it may have been started a moment ago.
// Nobody else would have them when this node has gone, above all not those that are held, for which no stop of the workload waits.
func (n *Node) awaitCopy(ctx context.Context, m *mastership) {
	if m.plugin == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, m.end-n.opt.Clock())
	defer cancel()
	look := time.NewTicker(copyLook)
	defer look.Stop()
	for logged := false; n.election.mirrorAnswers(); logged = true {
		mirror, err := m.plugin.Status(ctx)
		if ctx.Err() != nil {
			n.log.Warn("no standby has received all messages in flight in time: those that only this node has are lost with it, unless its mirror is on a disk")
			return
		}
		if err != nil || mirror.Entries == 0 || !copying(mirror.Peers) {
			return
		}
		if !logged {
			n.log.Info("this node waits until a standby has all messages in flight", "count", mirror.Entries, "at_most", (m.end - n.opt.Clock()).String())
		}
		select {
		case <-look.C:
		case <-ctx.Done():
		}
	}
}

// copying reports whether a standby is receiving what a mirror has, and none has it yet.
func copying(standbys []contract.MirrorPeer) bool {
	return !slices.ContainsFunc(standbys, func(p contract.MirrorPeer) bool { return p.InSync }) &&
		slices.ContainsFunc(standbys, func(p contract.MirrorPeer) bool { return p.Connected })
}

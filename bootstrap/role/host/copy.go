package host

import (
	"context"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// copyLook is how often a master that is stepping down polls the progress of its standbys.
const copyLook = 50 * time.Millisecond

// awaitCopy waits while only this node has the mirror's messages and a standby, perhaps just started, is catching up. Otherwise the
// messages would leave with this node, especially held ones, which a drain does not wait for.
func (n *Node) awaitCopy(ctx context.Context, m *masterState) {
	if m.plugin == nil {
		return
	}
	asking, stop := context.WithTimeout(ctx, max(m.end-n.opt.Clock(), 0)+copyLook) // the drain may have used up the time
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, m.end-n.opt.Clock())
	defer cancel()
	look := time.NewTicker(copyLook)
	defer look.Stop()
	for logged := false; n.election.mirrorAnswers(); logged = true {
		mirror, err := m.plugin.Status(asking)
		if asking.Err() == nil && (err != nil || mirror.Entries == 0 || !copying(mirror.Peers)) {
			return
		}
		if ctx.Err() != nil {
			n.log.Warn("no standby has received all messages in flight in time: those that only this node has are lost with it, unless its mirror is on a disk")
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

// copying reports whether a standby is connected but none is in sync yet.
func copying(standbys []contract.MirrorPeer) bool {
	return !slices.ContainsFunc(standbys, func(p contract.MirrorPeer) bool { return p.InSync }) &&
		slices.ContainsFunc(standbys, func(p contract.MirrorPeer) bool { return p.Connected })
}

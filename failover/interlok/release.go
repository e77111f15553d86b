package interlok

import (
	"time"

	"github.com/understudy-ha/understudy/failover/interlok/packet"
	"github.com/understudy-ha/understudy/failover/interlok/rules"
)

// release is the ping format of the Java members: releases before 3.8 have shorter pings. Each release misreads the other format, so a
// cluster uses one. Our nodes read both, and send the one that they receive.
type release struct {
	old bool
	// heard is when the last ping of a Java member in that format arrived. Until the first one, this node uses the later format.
	heard time.Duration
	known bool
	// said is the last message that this node sent, and its time.
	said   packet.Ping
	saidAt time.Duration
}

// adapt switches this node to the ping format of a Java member from which it has received a ping. The error means that the other members
// use another format.
func (n *Node) adapt(id packet.ID, old bool) error {
	r, now := &n.release, n.clock()
	switch {
	case id.Ours():
		return nil
	case old != r.old && r.known && now-r.heard < n.cfg.Timeout:
		return packet.MixedError(old)
	case old != r.old:
		r.old = old
		n.log.Info("the Java members decide how pings look here", "before_3.8", old)
		// A Java member that has just started leads within two seconds of its first ping if it understands none.
		if n.sent > 0 && now-r.saidAt <= n.cfg.Interval {
			defer n.send(rules.Send{Ping: r.said, Copies: 1})
		}
	}
	r.known, r.heard = true, now
	return nil
}

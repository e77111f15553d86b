package elector

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/failover/election/insync"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// seenSet is the last in-sync set in the role's key, and when this node first saw it.
type seenSet struct {
	stamp cluster.SetStamp
	at    time.Duration
}

// wantedSetLocked returns the in-sync set to record while this node leads. A master without a mirror replaces the last set with an empty
// one, so that the old set keeps no node from leading after this term.
func (c *campaign) wantedSetLocked() cluster.InSyncSet {
	r := &c.host.report
	switch {
	case r.NoMirror && len(c.machine.InSyncSet().Members) > 0:
		return cluster.InSyncSet{Term: c.termOf(c.machine.State(c.host.reportedAt).Term), Version: 1}
	case len(r.Set.Members) == 0:
		return cluster.InSyncSet{}
	}
	return insync.Replace(c.machine.InSyncSet(), r.Set)
}

// mirrorLocked returns this node's mirror status for package insync. A mirror receives a set before it is stored in the key, but the host's
// report may lag. So the mirror counts as lacking a set only if a current report shows that, at least two beats after the set was seen.
func (c *campaign) mirrorLocked() insync.Mirror {
	m, h := insync.Mirror{Node: c.node}, &c.host
	if h.report.Set.Has(c.node) {
		m.Holds = h.report.Set.Stamp()
	}
	last := c.machine.InSyncSet().Stamp()
	if last != c.lastSet.stamp {
		c.lastSet = seenSet{stamp: last, at: c.clock()}
	}
	if delay := 2 * c.timing.Beat; h.report.MirrorKnown && h.reportedAt >= c.lastSet.at+delay && c.clock() <= h.reportedAt+delay && m.Holds.Compare(last) < 0 {
		m.Lacks = last
	}
	return m
}

// vetoLocked is why this node must not lead although its host could: it is removed, its mirror lacks messages, or another node has its id.
// Empty if it may.
func (c *campaign) vetoLocked() string {
	if c.machine.Removed(c.node) {
		return removedText
	}
	if c.yieldsLocked() {
		return twinAdvice
	}
	if ahead := c.aheadLocked(); ahead != "" && !c.unclean {
		return fmt.Sprintf("node %s has messages in flight that this node has not received from %s, and should lead; to lead without them, set failover.unclean=true",
			ahead, c.servers)
	}
	last := c.machine.InSyncSet()
	// A mirror that is in sync without an in-sync set is stored on the servers, so every node has all of it.
	if r := &c.host.report; c.unclean || last.IsZero() || r.MirrorInSync && r.Set.IsZero() {
		return ""
	}
	own := c.mirrorLocked()
	sets := insync.Sets{Last: last, Own: own, Others: c.peers.mirrorStates(c.clock(), c.peerTimeout())}
	if holder := c.machine.State(c.clock()).Holder; holder != c.node {
		sets.Master = holder
	}
	veto, members := sets.Explain(sets.Lacks(own), own), slices.Concat(last.Members, last.Before)
	if i := slices.IndexFunc(members, c.machine.Removed); i >= 0 && veto != "" && sets.Master == "" {
		veto += "; " + members[i] + " has been removed and cannot lead, but `bootstrap inflight list` there shows its messages"
	}
	return veto
}

// aheadLocked returns a running node whose server-backed mirror is ahead of this node's; empty if there is none. That happens when the
// servers have lost data: the nodes that had read the data still have it, and a new node finds nothing.
//
// Ordinary replication lag must not count. So unless this node's mirror is empty, a peer counts only if this node has still not reached its
// position a beat later, and only if it is a standby: a master's position includes changes that are not stored yet. The node with the
// greatest position is never held back.
func (c *campaign) aheadLocked() string {
	h, now := &c.host, c.clock()
	if r := &h.report; r.NoMirror || !r.Set.IsZero() || c.machine.State(now).Term != 0 {
		return ""
	}
	own := h.report.Mirror
	for _, p := range c.peers.ranked() {
		// A mirror that is in sync without an in-sync set is stored on the servers.
		if !p.recent(now, c.peerTimeout()) || !p.InSync || p.Holds != (cluster.SetStamp{}) || !own.Less(p.Mirror) {
			continue
		}
		if own.Index == 0 || p.Role != contract.RoleMaster && h.reportedAt >= p.mirrorSince+c.timing.Beat {
			return p.Node
		}
	}
	return ""
}

// mayLackLocked reports whether this node, just promoted, may lack messages of the last master.
func (c *campaign) mayLackLocked() bool {
	r := &c.host.report
	return !r.MirrorInSync && !r.NoMirror && (c.unclean || c.machine.InSyncSet().IsZero())
}

package elector

import (
	"time"

	"github.com/understudy-ha/understudy/failover/election/insync"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// wantedSetLocked is the in-sync set that this node's mirror wants recorded while it leads. One without a mirror takes back the last set of
// another: what that held keeps nobody from leading after this term.
func (c *campaign) wantedSetLocked() cluster.InSyncSet {
	switch {
	case c.report.NoMirror && len(c.machine.InSyncSet().Members) > 0:
		return cluster.InSyncSet{Term: c.termOf(c.machine.State(c.reported).Term), Version: 1}
	case len(c.report.Set.Members) == 0:
		return cluster.InSyncSet{}
	}
	return c.report.Set
}

// mirrorLocked is what this node tells of its own mirror. The mirror knows a set before the key does, but the news may need a moment.
func (c *campaign) mirrorLocked() insync.Mirror {
	m := insync.Mirror{Node: c.node}
	if c.report.Set.Has(c.node) {
		m.Holds = c.report.Set.Stamp()
	}
	last := c.machine.InSyncSet().Stamp()
	if last != c.recorded {
		c.recorded, c.recordedAt = last, c.clock()
	}
	if silence := 2 * c.timing.Beat; c.report.MirrorKnown && c.reported >= c.recordedAt+silence && c.clock() <= c.reported+silence && m.Holds.Compare(last) < 0 {
		m.Lacks = last
	}
	return m
}

// barLocked is why this node must not lead although its host could: its mirror lacks messages, or another node has its id. Empty if it may.
func (c *campaign) barLocked() string {
	if c.yieldsLocked() {
		return twinAdvice
	}
	last := c.machine.InSyncSet()
	// A mirror that is in sync, and in no set, is kept by servers: it lacks nothing, whichever node asks them.
	if c.unclean || last.IsZero() || c.report.MirrorInSync && c.report.Set.IsZero() {
		return ""
	}
	own := c.mirrorLocked()
	sets := insync.Sets{Last: last, Own: own, Others: c.peers.mirrorStates(c.clock(), c.timing.Beat*5/2)}
	return sets.Explain(sets.Lacks(own), own)
}

// mirrorStates is what the other nodes say of their mirrors, of those that have been heard within a time.
func (d directory) mirrorStates(now, within time.Duration) []insync.Mirror {
	var mirrors []insync.Mirror
	for _, p := range d {
		if p.active && now-p.updated <= within {
			mirrors = append(mirrors, insync.Mirror{Node: p.Node, Holds: p.Holds, Lacks: p.Lacks})
		}
	}
	return mirrors
}

// mayLack reports whether a node that has just been promoted may lack messages of the last master.
func (c *campaign) mayLackLocked(r contract.HostReport) bool {
	return !r.MirrorInSync && !r.NoMirror && (c.unclean || c.machine.InSyncSet().IsZero())
}

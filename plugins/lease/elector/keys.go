package elector

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/lease"
)

// The keys of a cluster, relative to its prefix. roleKey holds a lease.Record; each node has a key under nodeKeys that holds a member.
const roleKey, nodeKeys = "role", "node."

// keyOf escapes a name for use in a key: each byte that keys cannot contain becomes = and two hex digits.
func keyOf(name string) string {
	var key strings.Builder
	for _, b := range []byte(name) {
		if b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' || b >= '0' && b <= '9' || b == '-' || b == '_' {
			key.WriteByte(b)
		} else {
			fmt.Fprintf(&key, "=%02X", b)
		}
	}
	return key.String()
}

// watchKeys follows the keys of the cluster until ctx ends. A missed change of the role does no harm: the next write is refused, and a read follows.
func (c *campaign) watchKeys(ctx context.Context) {
	beat := c.timing.Beat
	var failures int
	for ctx.Err() == nil {
		sawChange := false
		// This node's own key changes once a beat, so a watch that is quiet for four is broken.
		err := c.bucket.Watch(ctx, c.prefix, 4*beat, func(e Entry) {
			sawChange = sawChange || !e.Initial
			c.keyChanged(e)
		})
		if ctx.Err() == nil {
			c.log.Debug("the watch of the bucket has ended, and begins again", "error", err)
			c.warnIfRepeated(&failures, !sawChange, "this node and its mirror receive nothing from the others: it cannot watch the keys", err)
		}
		wait.Sleep(ctx, beat/4)
	}
}

// warnIfRepeated counts the consecutive failures of a request that the election does not depend on, and logs the third, because the loss of
// one server causes one or two. Failures do not count while requests for the role's key fail too, which has its own warning.
func (c *campaign) warnIfRepeated(failures *int, failed bool, warning string, err error) {
	c.mu.Lock()
	usable := c.fault.text == ""
	c.mu.Unlock()
	if !failed || !usable {
		*failures = 0
		return
	}
	if *failures++; *failures == 3 {
		c.log.Warn(warning, "error", err)
	}
}

// keyChanged applies an entry from the watch.
func (c *campaign) keyChanged(e Entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clock()
	key := strings.TrimPrefix(e.Key, c.prefix)
	node, isNode := strings.CutPrefix(key, nodeKeys)
	switch {
	case key == roleKey:
		c.roleChangedLocked(now, e)
	case !isNode:
		return
	case node == keyOf(c.node):
		c.noteTwinLocked(now, e)
		return
	case e.Deleted:
		delete(c.peers, c.peers.find(node).Node)
	default:
		c.peerChangedLocked(now, node, e)
	}
	c.updateHostLocked()
	c.publishLocked()
	wake(c.wakeLease)
}

func (c *campaign) roleChangedLocked(now time.Duration, e Entry) {
	var r lease.Record
	if !e.Deleted {
		r = c.decode(e.Value)
	}
	c.machine.Watched(now, e.Revision, r)
	if r.Challenger != "" && r.Node == c.node && c.machine.State(now).Term != 0 {
		c.log.Warn("another node has found this one's process gone: does something between them end connections?", "node", r.Challenger)
	}
}

// peerChangedLocked applies a new value of a peer's key. node is the peer's id, escaped by keyOf.
func (c *campaign) peerChangedLocked(now time.Duration, node string, e Entry) {
	before := c.peers.find(node)
	if err := c.peers.update(now, e); err != nil {
		c.log.Warn(err.Error())
	}
	if p := c.peers.find(node); !maps.Equal(before.Settings, p.Settings) && !c.machine.Removed(p.Node) {
		for _, d := range p.differences(c.shared) {
			c.log.Warn("another node has a setting that should be the same on all: make them equal", "peer", p.Node, "setting", d.Setting, "there", d.There, "here", d.Here)
		}
	}
	for _, p := range c.peers {
		c.forms.update(p.member, p.updated)
		c.machine.LearnRoster(p.Roster)
	}
}

// announce writes this node's own key once a beat, and when it is woken. It removes the key when ctx ends.
func (c *campaign) announce(ctx context.Context) {
	key := c.prefix + nodeKeys + keyOf(c.node)
	failures, failedBefore := 0, false
	for ctx.Err() == nil {
		c.mu.Lock()
		own := c.memberLocked()
		own.Hears = c.peers.ages(c.clock())
		c.mu.Unlock()
		value, err := json.Marshal(own)
		if err != nil {
			c.log.Error("this node cannot encode its own key", "error", err)
			return
		}
		began := c.clock()
		request, cancel := context.WithTimeout(ctx, c.requestTimeout())
		err = c.bucket.Put(request, key, value)
		cancel()
		if ctx.Err() == nil {
			c.warnIfRepeated(&failures, err != nil, "the others cannot find this node or its mirror: it cannot write its own key", err)
			// Only the first failure of a series counts as a lost connection: each loss restarts a standby's wait, and the servers may be
			// refusing only this key.
			if err != nil && !failedBefore {
				c.disconnected()
			}
			failedBefore = err != nil
		}
		select {
		case <-time.After(max(c.timing.Beat-(c.clock()-began), c.timing.Beat/10)):
		case <-c.wakeAnnounce:
		case <-ctx.Done():
		}
	}
	request, cancel := context.WithTimeout(context.WithoutCancel(ctx), min(c.requestTimeout(), time.Second))
	defer cancel()
	if err := c.bucket.Remove(request, key); err != nil {
		c.log.Debug("this node's key stays in the bucket", "error", err)
	}
}

// memberLocked is the value of this node's own key.
func (c *campaign) memberLocked() member {
	s, mirror, r := c.machine.State(c.clock()), c.mirrorLocked(), &c.host.report
	return member{
		Node: c.node, Session: c.session, Priority: c.priority, Role: roleOf(s), Term: s.Term, Master: s.Holder, LatestTerm: c.machine.LatestTerm(),
		Started: c.started, Rules: rules, Roster: c.machine.Roster(), Holds: mirror.Holds, Lacks: mirror.Lacks,
		CanLead: c.host.canLead(), Obstacle: c.host.obstacle(), InSync: r.MirrorInSync || r.NoMirror, Mirror: r.Mirror,
		MirrorAddress: r.MirrorAddress, AdapterDigest: c.host.digest, Forms: r.Forms, Settings: c.shared, Handicap: r.Handicap, Fitness: r.Fitness,
	}
}

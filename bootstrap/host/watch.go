package host

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// mirrorName names the plugin of the mirror in messages.
func (n *Node) mirrorName() string {
	return "the " + cmp.Or(n.opt.MirrorPlugin, "cachesync") + " plugin"
}

// MirrorUp is called when the mirror's plugin is there and configured.
func (n *Node) MirrorUp(plugin contract.CacheSync) {
	n.mirror.set(plugin)
	n.election.set(func(h *health) { h.mirror.fault = "" })
}

// MirrorDown is called when the mirror's plugin has died. What it holds of this term is with the standbys, or on servers, so
// one of them goes on.
func (n *Node) MirrorDown(err error) {
	fault := n.mirrorName() + " has died"
	n.mirror.clear(err)
	// Before the gate is shut: a mastership that ends does not ask it any more.
	n.election.set(func(h *health) { h.mirror = mirrorHealth{fault: fault} })
	n.gate.Shut(fault)
}

// ofMirror applies news from one process of the mirror plugin, identified by its channel replaced, and reports whether that process is still the
// current one. The last report of a dead process may arrive after its end, and says nothing about its successor.
func (n *Node) ofMirror(replaced <-chan struct{}, change func(*health)) (there bool) {
	n.election.set(func(h *health) {
		if _, _, now := n.mirror.get(); now == replaced {
			there = true
			change(h)
		}
	})
	return there
}

// mirrorStalled is why a node does not lead whose mirror can write nothing and does not know for how long. The work would stand still
// while the heartbeats go on.
const mirrorStalled = "the disk of its mirror does not answer"

// watchMirror keeps the election informed of how far the mirror is, and stands down for a higher term.
func (n *Node) watchMirror(ctx context.Context) {
	for {
		plugin, replaced, err := n.mirror.wait(ctx)
		if err != nil {
			return
		}
		watching, cancel := context.WithCancel(ctx)
		var pinging sync.WaitGroup
		pinging.Go(func() { n.pingMirror(watching, plugin, replaced) })
		pinging.Go(func() { n.relayRecorded(watching, plugin) })
		pinging.Go(func() { n.answerNodes(watching, plugin) })
		pinging.Go(func() { n.relayMirrors(watching, plugin) })
		err = plugin.Watch(watching, func(s contract.MirrorState) {
			g := n.gate.State()
			refused := g.Opened && g.Term.Less(s.RefusedBy)
			there := n.ofMirror(replaced, func(h *health) {
				h.mirror.last = &s
				if refused { // The mirror needs a moment until it follows that master, and hears it.
					n.noteStranger(h, s.RefusedBy, 2*n.strangerLasts())
				}
			})
			if !there {
				return
			}
			if refused {
				n.gate.ShutTerm(g.Term, "a standby knows the higher term "+s.RefusedBy.String())
			}
			if s.Stalled {
				n.gate.Shut(mirrorStalled)
			}
			wake(n.election.recorded)
		})
		cancel()
		pinging.Wait()
		n.log.Debug("the watch of the mirror ended", "error", err)
		select {
		case <-replaced:
		case <-time.After(n.opt.Election.Delay):
		case <-ctx.Done():
			return
		}
	}
}

// pingMirror asks the plugin for a sign of life. A plugin that hangs is worse than a dead plugin: the work would
// stand still while the heartbeats go on.
//
// What it has said last is kept: a plugin that recovers reports only what has changed since.
func (n *Node) pingMirror(ctx context.Context, plugin contract.CacheSync, replaced <-chan struct{}) {
	ticker := time.NewTicker(max(n.opt.Election.Delay, minPingEvery))
	defer ticker.Stop()
	hung, mute := false, n.mirrorName()+" does not answer"
	n.mirrorSilent.Store(0)
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		began := time.Now()
		asking, cancel := context.WithTimeout(ctx, max(n.opt.Election.Patience, minPingEvery))
		status, err := plugin.Status(asking)
		late := asking.Err() != nil && ctx.Err() == nil
		cancel()
		if err == nil {
			n.lookForStranger(ctx, replaced, status)
		}
		switch {
		case err != nil && late:
			if !hung {
				// It is not killed, as an election is: it may be the only one that has what is in flight.
				n.log.Error(mute+"; this node cannot lead until it does, or is replaced by bootstrap plugins restart. "+
					"With cachesync.store=memory that drops what only this node had in flight", "error", err)
				n.mirrorSilent.Store(began.UnixNano())
			}
			hung = true
			if n.ofMirror(replaced, func(h *health) { h.mirror.fault = mute }) {
				n.gate.Shut(mute)
			}
		case err == nil && hung:
			hung = false
			n.mirrorSilent.Store(0)
			n.log.Info(n.mirrorName() + " answers again")
			n.ofMirror(replaced, func(h *health) { h.mirror.fault = "" })
		}
	}
}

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

package cachesync

import (
	"errors"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// The in-sync set, as its master keeps it.
//
// A reign has an effective record, which all its members know, and perhaps a proposed one, which they are being told.
// Commits wait for everybody in the effective record, and for standbys that are about to join. A record without a
// standby becomes effective when all that stay know it, and when that standby cannot believe to be in any more: it
// was told, or its process has ended, or it has been silent for so long that it counts itself out.

// whyLostLocked returns why the in-sync set should continue without a standby; nil if it should not.
func (k *link) whyLostLocked(now time.Time) error {
	switch {
	case k.pulse.processEnded:
		return ErrGone
	case k.progress.behind:
		return errBehind
	case k.overdueLocked(now):
		return errSilent
	case k.pulse.slow():
		return errSlow
	}
	return nil
}

// markLocked notes where the log ends if any standby lacks a part of it, at most once in every, and forgets what all have reached.
func (g *reign) markLocked(now time.Time, every time.Duration) {
	reached := g.log.last()
	for _, k := range g.links {
		if k.stream != nil || k.set.counts() {
			reached = min(reached, k.progress.has)
		}
	}
	for g.marks.len() > 0 && g.marks.all()[0].index <= reached {
		g.marks.drop(1)
	}
	last := mark{index: reached}
	if n := g.marks.len(); n > 0 {
		last = g.marks.all()[n-1]
	}
	if g.log.last() > last.index && now.Sub(last.at) >= every {
		g.marks.push(mark{now, g.log.last()})
	}
}

// paceLocked judges whether a standby that answers is behind for longer than the lag timeout, or longer if there is much to carry. It
// returns when to look again.
func (k *link) paceLocked(now time.Time) (left time.Duration) {
	g, config := k.reign, &k.r.config
	lag, limit := k.progress.lag(g.marks.all(), now), patience(config.LagTimeout, g.log.after(k.progress.has))
	recovered := k.progress.keepsUp(g.marks.all(), now, config.LagTimeout) && g.sets.proposed.Has(k.peer)
	left, becameSlow := k.pulse.judgePace(now, lag, limit, config.aloneAfter(), recovered)
	if becameSlow {
		k.set.cancelJoin()
	}
	return left
}

// overdueLocked reports whether the standby has been silent for longer than it may be.
func (k *link) overdueLocked(now time.Time) bool {
	return k.pulse.silence(now) >= k.underway.silenceLimit(k.r.config.LagTimeout)
}

// knowsToBeOutLocked reports whether a standby cannot take itself for a member any more, now that a record leaves it out.
func (k *link) knowsToBeOutLocked(record Record, now time.Time) bool {
	if k.pulse.processEnded || k.set.hasAcknowledged(record) {
		return true
	}
	informed := func(id string) bool {
		other := k.reign.links[id] // nil for this node itself, which is a master and says so
		return record.Has(id) && (other == nil || other.set.vouchesFor(record, now))
	}
	return k.overdueLocked(now) && (k.pulse.silence(now) >= k.r.config.aloneAfter() || k.set.hasWitnesses(k.peer, informed))
}

// wantedLocked returns the nodes that should be in the in-sync set; nil if that cannot be decided yet, because a standby that would be left out may
// still take itself for a member, or because too few would be left.
func (g *reign) wantedLocked(r *Replicator, now time.Time) []string {
	members := []string{r.config.NodeID}
	var silent, slow []*link
	for id, k := range g.links {
		if !k.set.counts() {
			continue
		}
		switch lost := k.whyLostLocked(now); {
		case errors.Is(lost, errSilent):
			silent = append(silent, k)
		case errors.Is(lost, errSlow):
			slow = append(slow, k)
		case lost == nil && (k.set.mayClaimMembership() || k.caughtUpLocked()):
			members = append(members, id)
		}
	}
	if len(members) == 1 {
		// Nobody is quicker, and for a while it is better to be slow than to be alone.
		for _, k := range slow {
			if k.set.mayClaimMembership() && now.Sub(k.pulse.slowFrom) < r.config.aloneAfter() {
				members = append(members, k.peer)
			}
		}
	}
	slices.Sort(members)
	stays := func(id string) bool { return slices.Contains(members, id) }
	for _, k := range silent {
		if k.set.mayClaimMembership() && !k.set.hasWitnesses(k.peer, stays) && k.pulse.silence(now) < r.config.aloneAfter() {
			return nil
		}
	}
	if len(members) < r.config.minSize() {
		return nil
	}
	return members
}

// caughtUpLocked reports whether the standby has all that is committed, and commits wait for it.
func (k *link) caughtUpLocked() bool {
	return k.set.joining && (k.progress.has >= k.reign.committed || k.r.config.Mode == Async)
}

// reviewLocked proposes another in-sync set if one is wanted, and lets the proposed one take effect if it may.
func (r *Replicator) reviewLocked(g *reign) {
	if r.reign != g || g == nil || g.stage < leading {
		return
	}
	now := time.Now()
	if wanted := g.wantedLocked(r, now); wanted != nil && !slices.Equal(wanted, g.sets.proposed.Members) {
		r.proposeLocked(g, wanted)
	}
	r.takeEffectLocked(g, now)
	r.sayWaitingLocked(g)
}

// proposeLocked makes a new record and has all nodes told of it.
func (r *Replicator) proposeLocked(g *reign, members []string) {
	g.sets.proposed = Record{
		InSyncSet:  cluster.InSyncSet{Term: g.term, Version: g.sets.proposed.Version + 1, Members: members},
		AloneAfter: r.config.aloneAfter(),
	}
	r.promise.Record = g.sets.proposed
	r.journal.promisedLocked(r.promise)
	g.sets.ticket = r.journal.queued
	for _, k := range g.links {
		k.wakeUp()
	}
	r.publishLocked()
}

// takeEffectLocked makes the proposed record the effective one, if it may.
func (r *Replicator) takeEffectLocked(g *reign, now time.Time) {
	if g.sets.effective.Version == g.sets.proposed.Version || !r.recordedLocked(g, now) {
		return
	}
	old := g.sets.effective
	g.sets.effective = g.sets.proposed
	for id, k := range g.links {
		was, is := k.set.member, g.sets.effective.Has(id)
		k.set.takeEffect(is)
		if is && (!was || old.Version == 0) {
			k.set.unaware, g.warned.alone = true, false
			r.log.Info("mirror: a standby is in sync", "peer", id, "position", k.progress.position.String())
			k.letLeadGoOnLocked()
			k.wakeUp()
		}
		why := k.whyLostLocked(now)
		if why != nil && !is {
			k.set.joining = false
		}
		if was && !is {
			r.log.Warn("mirror: a standby is out of sync, going on without it", "peer", id, "reason", why)
		}
	}
	r.journal.goLocked()
	r.warnIfAloneLocked(g)
	g.advanceLocked(r)
	r.publishLocked()
}

// letLeadGoOnLocked lets Lead continue when a standby is in the set and has the beginning of the term.
func (k *link) letLeadGoOnLocked() {
	if k.set.member && k.reign.sets.effective.Version > 0 && k.progress.has > k.reign.base.Index {
		k.first.settle()
	}
}

// membersKnowLocked reports whether the members that stay know the proposed set, and no node relies on what they have said before that.
func (g *reign) membersKnowLocked(now time.Time) bool {
	for id, k := range g.links {
		if k.set.member && g.sets.proposed.Has(id) && !k.set.vouchesFor(g.sets.proposed, now) {
			return false
		}
	}
	return true
}

// recordedLocked reports whether all members know the proposed record, and no standby that it leaves out can take itself for a member.
func (r *Replicator) recordedLocked(g *reign, now time.Time) bool {
	if !r.knownLocked(g) || !r.offeredLocked(g) {
		return false
	}
	for id, k := range g.links {
		if !g.sets.proposed.Has(id) && k.set.mayClaimMembership() && !k.knowsToBeOutLocked(g.sets.proposed, now) {
			return false
		}
	}
	return true
}

// knownLocked reports whether all members of the proposed record know it, on disk where they have one.
func (r *Replicator) knownLocked(g *reign) bool {
	if r.journal.store != nil && r.journal.written < g.sets.ticket {
		return false
	}
	for id, k := range g.links {
		if g.sets.proposed.Has(id) && !k.set.hasAcknowledged(g.sets.proposed) {
			return false
		}
	}
	return true
}

// offeredLocked has a quorum record the proposed set once all its members know it, and reports whether that is done. In this order a member
// that does not know what a quorum has recorded has lost what it had.
func (r *Replicator) offeredLocked(g *reign) bool {
	if g.sets.recorder == nil {
		return true
	}
	if g.sets.offered.Less(g.sets.proposed) {
		g.sets.offered = g.sets.proposed
		g.sets.recorder.next(g.sets.offered)
		r.publishLocked()
	}
	return g.sets.recorded >= g.sets.proposed.Version
}

// firstSetLocked is the in-sync set with which a new term begins: the last recorded one that any node that has answered knows, without its
// master unless that has answered. No member is left out without being told.
func (r *Replicator) firstSetLocked(offers []offer) (members []string, last Record) {
	last = r.promise.Record
	answered := make(map[string]bool)
	for _, o := range offers {
		answered[o.link.peer] = true
		if last.Less(o.answer.Record) {
			last = o.answer.Record
		}
	}
	members = []string{r.config.NodeID}
	for _, id := range last.Members {
		if id != r.config.NodeID && (id != last.Term.Node || answered[id]) {
			members = append(members, id)
		}
	}
	slices.Sort(members)
	return members, last
}

// beforeLocked is the set whose members have all that is committed until the offered one takes effect; nil when it has.
func (g *reign) beforeLocked() []string {
	switch g.sets.effective.Version {
	case g.sets.offered.Version:
		return nil
	case 0:
		return g.sets.inherited
	}
	return g.sets.effective.Members
}

// shortLocked reports whether there are too few members to commit anything. With cachesync.alone=wait the missing ones then stay in the
// set.
func (g *reign) shortLocked(r *Replicator) bool {
	least := r.config.minSize()
	return len(g.sets.effective.Members) < least || r.config.Alone == Wait && 1+g.members() < least
}

// durableLocked is the index of this reign up to which everything is in this node's store.
func (g *reign) durableLocked(r *Replicator) uint64 {
	if r.journal.store == nil {
		return g.log.last()
	}
	if durable := r.journal.durable; durable.Term == g.term {
		return durable.Index
	}
	return g.base.Index
}

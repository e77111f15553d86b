package cachesync

import (
	"context"
	"errors"
	"slices"
	"time"
)

// The in-sync set, as its master keeps it.
//
// A reign has an effective record, which all its members know, and perhaps a proposed one, which they are being told.
// Commits wait for everybody in the effective record, and for standbys that are about to join. A record without a
// standby becomes effective when all that stay know it, and when that standby cannot believe to be in any more: it
// was told, or its process has ended, or it has been silent for so long that it counts itself out.

// countsLocked reports whether commits wait for a standby.
func (g *reign) countsLocked(k *link) bool { return k.set.joining || k.believesLocked() }

// believesLocked reports whether a standby may take itself for a member of the in-sync set.
func (k *link) believesLocked() bool { return k.set.member || k.set.believes }

// whyLostLocked returns why the in-sync set should continue without a standby; nil if it should not.
func (k *link) whyLostLocked(now time.Time) error {
	switch {
	case k.pulse.processEnded:
		return ErrGone
	case k.progress.behind:
		return errBehind
	case k.silenceLocked(now) >= k.limitLocked():
		return errSilent
	case !k.pulse.slowFrom.IsZero():
		return errSlow
	}
	return nil
}

// mark says where the log ended at some time, to measure how far behind a standby is.
type mark struct {
	at    time.Time
	index uint64
}

// markLocked notes where the log ends if any standby lacks a part of it, at most once in every, and forgets what all have reached.
func (g *reign) markLocked(now time.Time, every time.Duration) {
	reached := g.log.last()
	for _, k := range g.links {
		if k.stream != nil || g.countsLocked(k) {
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

// lagLocked is for how long the standby has lacked something that was written, to a quarter of the lag timeout.
func (k *link) lagLocked(now time.Time) time.Duration {
	for _, m := range k.reign.marks.all() {
		if m.index > k.progress.has {
			return now.Sub(m.at)
		}
	}
	return 0
}

// keepsUpLocked reports whether the standby has what was written a quarter of the lag timeout ago.
func (k *link) keepsUpLocked(now time.Time) bool { return k.lagLocked(now) < k.r.config.LagTimeout/4 }

// paceLocked judges whether a standby that answers is behind for longer than the lag timeout, or longer if there is much to carry. It
// returns when to look again.
func (k *link) paceLocked(now time.Time) (left time.Duration) {
	limit := k.r.config.LagTimeout + time.Duration(k.reign.log.after(k.progress.has)>>20)*patiencePerMiB
	switch lag := k.lagLocked(now); {
	case !k.pulse.slowFrom.IsZero() && k.keepsUpLocked(now) && k.reign.sets.proposed.Has(k.peer):
		k.pulse.slowFrom = time.Time{}
	case !k.pulse.slowFrom.IsZero():
		return k.pulse.slowFrom.Add(k.r.config.aloneAfter()).Sub(now)
	case lag >= limit:
		k.pulse.slowFrom = now
		k.set.joining = k.set.joining && k.believesLocked() // a standby that is in no set leaves none
	default:
		return limit - lag
	}
	return 0
}

// silenceLocked is for how long the master has waited for a sign of life of the standby.
func (k *link) silenceLocked(now time.Time) time.Duration {
	if k.pulse.quietFrom.IsZero() {
		return 0
	}
	return now.Sub(k.pulse.quietFrom)
}

// limitLocked is how long the standby may be silent.
func (k *link) limitLocked() time.Duration {
	return k.r.config.LagTimeout + time.Duration(k.underway.bytes>>20)*patiencePerMiB
}

// knowsToBeOutLocked reports whether a standby cannot take itself for a member any more, now that a record leaves it out.
func (k *link) knowsToBeOutLocked(record Record, now time.Time) bool {
	if k.pulse.processEnded || k.set.acknowledged >= record.Version {
		return true
	}
	silence := k.silenceLocked(now)
	return silence >= k.limitLocked() && (silence >= k.r.config.aloneAfter() ||
		k.hasWitnessLocked(record.Members, func(other *link) bool { return other.knowsLocked(record, now) }))
}

// wantedLocked returns the nodes that should be in the in-sync set; nil if that cannot be decided yet, because a standby that would be left out may
// still take itself for a member, or because too few would be left.
func (g *reign) wantedLocked(r *Replicator, now time.Time) []string {
	members := []string{r.config.NodeID}
	var silent, slow []*link
	for id, k := range g.links {
		if !g.countsLocked(k) {
			continue
		}
		switch lost := k.whyLostLocked(now); {
		case errors.Is(lost, errSilent):
			silent = append(silent, k)
		case errors.Is(lost, errSlow):
			slow = append(slow, k)
		case lost == nil && (k.believesLocked() || k.caughtUpLocked()):
			members = append(members, id)
		}
	}
	if len(members) == 1 {
		// Nobody is quicker, and for a while it is better to be slow than to be alone.
		for _, k := range slow {
			if k.believesLocked() && now.Sub(k.pulse.slowFrom) < r.config.aloneAfter() {
				members = append(members, k.peer)
			}
		}
	}
	slices.Sort(members)
	for _, k := range silent {
		if k.believesLocked() && !k.hasWitnessLocked(members, nil) && k.silenceLocked(now) < r.config.aloneAfter() {
			return nil
		}
	}
	if len(members) < r.config.minSize() {
		return nil
	}
	return members
}

// hasWitnessLocked reports whether, for each set that the standby may go by, another member stays in the set, so that the standby can learn
// from that member's word, or from its silence, that it may have been left out. If informs is given it must be true of that member.
func (k *link) hasWitnessLocked(members []string, informs func(*link) bool) bool {
	witness := func(id string, record Record) bool {
		_, stays := slices.BinarySearch(members, id)
		if !stays || id == k.peer || id == record.Term.Node {
			return false
		}
		other := k.reign.links[id] // nil for this node itself, which is a master and says so
		return other == nil || informs == nil || informs(other)
	}
	for _, record := range k.set.knows {
		if !slices.ContainsFunc(record.Members, func(id string) bool { return witness(id, record) }) {
			return false
		}
	}
	return true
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
		Term: g.term, Version: g.sets.proposed.Version + 1, Members: members, AloneAfter: r.config.aloneAfter(),
	}
	r.promise.Record = g.sets.proposed
	r.journal.promisedLocked(r.promise)
	g.sets.ticket = r.journal.queued
	for _, k := range g.links {
		k.wakeUp()
	}
	r.publishLocked()
}

// sleep waits, and reports whether ctx lasted.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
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
		k.set.member = is
		k.set.believes = k.set.believes && is // a standby that is left out knows it, or else this would not take effect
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
		k.settleTried()
	}
}

// membersKnowLocked reports whether the members that stay know the proposed set, and no node relies on what they have said before that.
func (g *reign) membersKnowLocked(now time.Time) bool {
	for id, k := range g.links {
		if k.set.member && g.sets.proposed.Has(id) && !k.knowsLocked(g.sets.proposed, now) {
			return false
		}
	}
	return true
}

// knowsLocked reports whether the standby knows a set, and what it has said before is void.
func (k *link) knowsLocked(record Record, now time.Time) bool {
	return k.set.acknowledged >= record.Version && !now.Before(k.set.trustedFrom)
}

// recordedLocked reports whether all members know the proposed record, and no standby that it leaves out can take itself for a member.
func (r *Replicator) recordedLocked(g *reign, now time.Time) bool {
	if !r.knownLocked(g) || !r.offeredLocked(g) {
		return false
	}
	for id, k := range g.links {
		if !g.sets.proposed.Has(id) && k.believesLocked() && !k.knowsToBeOutLocked(g.sets.proposed, now) {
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
		if g.sets.proposed.Has(id) && k.set.acknowledged < g.sets.proposed.Version {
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

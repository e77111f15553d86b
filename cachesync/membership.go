package cachesync

import (
	"errors"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// The master's side of the in-sync set.
//
// A term has an effective set, which all its members have acknowledged, and possibly a proposed set, which is being sent to them. Commits
// wait for every member of the effective set, and for joining standbys. A set that excludes a standby becomes effective only when all
// remaining members have acknowledged it and the excluded standby can no longer consider itself a member: it has acknowledged the set, its
// process has exited, or it has been silent for so long that it considers itself out of sync.

// whyLostLocked returns why the standby should be removed from the in-sync set, or nil.
func (k *link) whyLostLocked(now time.Time) error {
	switch {
	case k.pulse.processEnded:
		return ErrGone
	case k.progress.behind:
		return errBehind
	case k.overdueLocked(now):
		return errSilent
	case k.pulse.slow() && !k.neededLocked(now):
		return errSlow
	case k.dragsLocked(now):
		return errDrags
	}
	return nil
}

// dragsLocked reports whether the standby should stay out of the in-sync set because the others are much faster.
func (k *link) dragsLocked(now time.Time) bool {
	return k.drag.drags(now) && !k.neededLocked(now)
}

// neededLocked reports whether the standby has one of the last copies, which are not given up for speed.
func (k *link) neededLocked(now time.Time) bool {
	if !k.r.config.ShedSlow || k.r.config.Mode != Sync {
		return false
	}
	_, enough := k.othersLocked(now)
	return !enough
}

// recallLocked makes commits wait for an excluded standby that is needed, however far it lags. The standby must have acknowledged a change
// on its current stream: one with a hung disk would otherwise block the commits after each reconnection.
func (k *link) recallLocked(now time.Time) {
	advances := k.followsLocked() && !k.stream.closing && k.drag.at.After(k.pulse.partedAt)
	if advances && !k.set.counts() && k.neededLocked(now) && k.whyLostLocked(now) == nil {
		k.joinLocked()
	}
}

// joinLocked makes commits wait for the standby, so that it cannot fall further behind.
func (k *link) joinLocked() {
	k.set.joining, k.pulse.slowFrom, k.progress.keep = true, time.Time{}, k.r.config.Backlog
}

// othersLocked returns how long the fastest of the other healthy members took for its last change, and whether there are enough of them to
// continue without this standby.
func (k *link) othersLocked(now time.Time) (took time.Duration, enough bool) {
	took, count := k.r.config.LagTimeout, 0
	for _, o := range k.masterState.links {
		if o != k && o.countedOnLocked(now) && o.promptLocked(now) && !o.pulse.slow() && !o.drag.drags(now) {
			took, count = min(took, o.drag.took), count+1
		}
	}
	return took, count >= max(1, k.r.config.MinInSync)
}

// markLocked adds a mark for the current end of the log if any standby is behind it, at most once per every. It drops the marks that all
// standbys have reached.
func (g *masterState) markLocked(now time.Time, every time.Duration) {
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

// paceLocked decides whether a responsive standby is slow: its lag has reached the lag timeout, extended by the size of what it lacks. It
// returns the time until the next check.
func (k *link) paceLocked(now time.Time) (left time.Duration) {
	g, config := k.masterState, &k.r.config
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
	return !k.promptLocked(now) && k.pulse.silence(now) >= k.extraPatienceLocked(now)
}

// promptLocked reports whether the standby answers within the lag timeout.
func (k *link) promptLocked(now time.Time) bool {
	return k.pulse.silence(now) < k.underway.silenceLimit(k.r.config.LagTimeout)
}

// maxExtraPatience bounds extraPatienceLocked, because a dead connection is not replaced before that time.
const maxExtraPatience = 10 * time.Second

// extraPatienceLocked returns how long one of the last copies may take to answer, and 0 for any other member. An excluded standby holds up
// nothing, and gets the maximum: no log is kept for it once its stream has ended, so each pause would begin its snapshot again.
func (k *link) extraPatienceLocked(now time.Time) time.Duration {
	switch {
	case !k.set.counts():
		return maxExtraPatience
	case k.neededLocked(now):
		return min(k.r.config.aloneAfter(), maxExtraPatience)
	}
	return 0
}

// knowsToBeOutLocked reports whether a standby that record excludes can no longer consider itself a member.
func (k *link) knowsToBeOutLocked(record Record, now time.Time) bool {
	if k.pulse.processEnded || k.set.hasAcknowledged(record) {
		return true
	}
	informed := func(id string) bool {
		other := k.masterState.links[id] // nil for this node, whose Word always has Attached set while it is master
		return record.Has(id) && (other == nil || other.set.vouchesFor(record, now))
	}
	return k.overdueLocked(now) && (k.pulse.silence(now) >= k.r.config.aloneAfter() || k.set.hasWitnesses(k.peer, informed))
}

// wantedLocked returns the nodes that should form the in-sync set. It returns nil if the set cannot change yet, because an excluded standby
// might still consider itself a member, or because too few members would remain.
func (g *masterState) wantedLocked(r *Replicator, now time.Time) []string {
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
		// No standby keeps up. Up to AloneAfter, prefer waiting for slow standbys to running alone.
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

// caughtUpLocked reports whether the standby is joining and has every committed entry. In async mode, joining is enough.
func (k *link) caughtUpLocked() bool {
	return k.set.joining && (k.progress.has >= k.masterState.committed || k.r.config.Mode == Async)
}

// reviewLocked proposes a new in-sync set if the wanted members have changed, and makes the proposed set effective if that is safe.
func (r *Replicator) reviewLocked(g *masterState) {
	if r.masterState != g || g == nil || g.stage < leading {
		return
	}
	now := time.Now()
	for _, k := range g.links {
		k.recallLocked(now)
	}
	if wanted := g.wantedLocked(r, now); wanted != nil && !slices.Equal(wanted, g.sets.proposed.Members) {
		r.proposeLocked(g, wanted)
	}
	r.takeEffectLocked(g, now)
	r.logWaitingLocked(g)
}

// proposeLocked creates the next in-sync set, queues it for the store, and wakes the links to send it.
func (r *Replicator) proposeLocked(g *masterState, members []string) {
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

// takeEffectLocked makes the proposed set effective if recordedLocked allows it.
func (r *Replicator) takeEffectLocked(g *masterState, now time.Time) {
	if g.sets.effective.Version == g.sets.proposed.Version || !r.recordedLocked(g, now) {
		return
	}
	old := g.sets.effective
	g.sets.effective = g.sets.proposed
	for id, k := range g.links {
		was, is := k.set.member, g.sets.effective.Has(id)
		why := k.whyLostLocked(now)
		k.set.takeEffect(is)
		if is && (!was || old.Version == 0) {
			k.set.unaware, g.warned.alone = true, false
			r.log.Info("mirror: a standby is in sync", "peer", id, "position", k.progress.position.String())
			k.letLeadGoOnLocked()
			k.wakeUp()
		}
		if why != nil && !is {
			k.set.joining = false
		}
		getsTail := old.Version == 0 && k.stream != nil && k.stream.beganWithTail
		catchesUp := getsTail && k.promptLocked(now) && (why == nil || errors.Is(why, errBehind))
		switch left := was && !is; {
		case left && catchesUp:
			r.log.Info("mirror: a standby is receiving the last entries of the previous term", "peer", id)
		case left:
			r.log.Warn("mirror: a standby is out of sync, going on without it", "peer", id, "reason", why)
		}
	}
	r.journal.goLocked()
	r.warnIfAloneLocked(g)
	g.advanceLocked(r)
	r.publishLocked()
}

// letLeadGoOnLocked unblocks Lead once the standby is in the effective set and has the first entry of the term.
func (k *link) letLeadGoOnLocked() {
	if k.set.member && k.masterState.sets.effective.Version > 0 && k.progress.has > k.masterState.base.Index {
		k.first.settle()
	}
}

// membersKnowLocked reports whether the remaining members have acknowledged the proposed set, and their earlier Words have expired.
func (g *masterState) membersKnowLocked(now time.Time) bool {
	for id, k := range g.links {
		if k.set.member && g.sets.proposed.Has(id) && !k.set.vouchesFor(g.sets.proposed, now) {
			return false
		}
	}
	return true
}

// recordedLocked reports whether the proposed set may take effect: all its members have acknowledged it, the quorum (if any) has recorded
// it, and no excluded standby can still consider itself a member.
func (r *Replicator) recordedLocked(g *masterState, now time.Time) bool {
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

// proposalStoredLocked reports whether the proposed set is in this node's store, if it has one.
func (r *Replicator) proposalStoredLocked(g *masterState) bool {
	return r.journal.store == nil || r.journal.written >= g.sets.ticket
}

// knownLocked reports whether every member of the proposed set has it, on disk if the member has a store.
func (r *Replicator) knownLocked(g *masterState) bool {
	if !r.proposalStoredLocked(g) {
		return false
	}
	for id, k := range g.links {
		if g.sets.proposed.Has(id) && !k.set.hasAcknowledged(g.sets.proposed) {
			return false
		}
	}
	return true
}

// offeredLocked asks the quorum to record the proposed set, and reports whether it has. It is called only after all members have
// acknowledged the set. This order guarantees that a member which lacks a set recorded by the quorum has lost its data.
func (r *Replicator) offeredLocked(g *masterState) bool {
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

// firstSetLocked returns the members with which a new term begins, and the set they derive from: the latest set held by this node or by a
// peer that answered. That set's master is dropped unless it answered. Any other member can be removed only by a new set.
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

// beforeLocked returns the members that have every commit until the offered set takes effect, or nil once it has.
func (g *masterState) beforeLocked() []string {
	switch g.sets.effective.Version {
	case g.sets.offered.Version:
		return nil
	case 0:
		return g.sets.inherited
	}
	return g.sets.effective.Members
}

// shortLocked reports whether there are too few members to commit. With cachesync.alone=wait the missing members then stay in the set.
func (g *masterState) shortLocked(r *Replicator) bool {
	least := r.config.minSize()
	return len(g.sets.effective.Members) < least || r.config.Alone == Wait && 1+g.members() < least
}

// durableLocked returns the index up to which this term's log is in this node's store.
func (g *masterState) durableLocked(r *Replicator) uint64 {
	if r.journal.store == nil {
		return g.log.last()
	}
	if durable := r.journal.durable; durable.Term == g.term {
		return durable.Index
	}
	return g.base.Index
}

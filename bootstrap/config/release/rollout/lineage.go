package rollout

import (
	"maps"
	"slices"
	"time"
)

// keptFailures bounds Change.Failed.
const keptFailures = 100

// Change identifies a command that has deliberately set the version of a channel: its deployment, its rollback, or a forced change of the
// whole release.
type Change struct {
	// Serial orders the changes of a channel, as Record.Serial orders records.
	Serial int64  `json:"serial"`
	By     string `json:"by,omitempty"`
	// Failed has the serials of the later changes that were undone.
	Failed []int64 `json:"failed,omitempty"`
}

// covers reports whether a release with c has deliberately kept or replaced another change of the channel.
func (c Change) covers(other Change) bool {
	return c.Serial >= other.Serial || slices.Contains(c.Failed, other.Serial)
}

// Lineage has the latest Change of each channel among all records on which a record builds. Each record passes it on, so comparing two
// records shows what one lacks, however many lie between them. An entry is never removed.
type Lineage map[string]Change

// Lineage returns the one that applies while a node has this record.
func (r Record) Lineage() Lineage {
	h := r.history()
	if r.Undone {
		for id, change := range h.Preceding {
			change.Failed = append(change.Failed[max(0, len(change.Failed)+1-keptFailures):], h.Lineage[id].Serial)
			h.Lineage[id] = change
		}
	}
	return h.Lineage
}

// WithLineage returns the record with a lineage to which it adds nothing.
func (r Record) WithLineage(l Lineage) Record {
	h := r.history()
	h.Lineage, h.Preceding = l, nil
	return r.withHistory(h)
}

// Changing returns the record of a command that builds on base, and deliberately sets the versions of some channels.
func (r Record) Changing(base Record, ids []string, by string, now time.Time) Record {
	h := r.history()
	h.Lineage, h.Preceding = base.Lineage(), Lineage{}
	for _, id := range ids {
		h.Preceding[id] = h.Lineage[id]
	}
	for id, before := range h.Preceding {
		h.Lineage[id] = Change{Serial: max(base.NextSerial(now), before.Serial+1), By: by}
	}
	return r.withHistory(h)
}

// Since returns the channels that have a later change than in another lineage.
func (l Lineage) Since(other Lineage) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l)), func(id string) bool { return other[id].covers(l[id]) })
}

// merge adds the later changes of peers, and reports whether they have any.
func (l Lineage) merge(peers []Peer) (changed bool) {
	for _, p := range peers {
		theirs := p.Record.Lineage()
		for _, id := range theirs.Since(l) {
			l[id], changed = theirs[id], true
		}
	}
	return changed
}

// Loss is the deployment of a channel that was replaced by a record whose author had not seen it. Claims cannot prevent that if the two had
// no node in common.
type Loss struct {
	Change
	// Digest is a release with the lost version.
	Digest string `json:"digest"`
	// Settled is set if the node's record has made up for the loss. The entry stays until the next record, because this one may be undone.
	Settled bool `json:"settled,omitempty"`
}

// Losses has those that a node has detected, by their channels. It is immutable.
type Losses map[string]Loss

// Open returns the channels whose losses are not settled.
func (l Losses) Open() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l)), func(id string) bool { return l[id].Settled })
}

// Needs reports whether a release has a lost version.
func (l Losses) Needs(digest string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(l)), func(loss Loss) bool { return loss.Digest == digest })
}

// With adds the deployments of channels that one record has, and another one lacks.
func (l Losses) With(has, lacks Record) Losses {
	next, lineage, channels := Losses{}, has.Lineage(), has.Channels()
	maps.Copy(next, l)
	for _, id := range lineage.Since(lacks.Lineage()) {
		if _, deployedAlone := channels[id]; deployedAlone && lineage[id].Serial >= l[id].Serial {
			next[id] = Loss{Change: lineage[id], Digest: has.Digest}
		}
	}
	return next
}

// After returns the losses of a node that goes from one record to the next. A loss is settled by a later change of its channel, or by a
// release with the lost version. differs reports whether another release has another version of a channel than that of next.
func (l Losses) After(own, next Record, differs func(id, digest string) bool) Losses {
	losses, lineage := maps.Clone(l), next.Lineage()
	maps.DeleteFunc(losses, func(_ string, loss Loss) bool { return loss.Settled && next.Serial != own.Serial })
	losses = losses.With(own, next)
	for id, loss := range losses {
		loss.Settled = lineage[id].Serial > loss.Serial || !differs(id, loss.Digest)
		losses[id] = loss
	}
	return losses
}

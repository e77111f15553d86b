package rollout

import (
	"encoding/json"
	"maps"
	"slices"
)

// ChannelVersions is how many earlier versions of a channel are kept.
const ChannelVersions = 5

// Channels has the channels that were last changed by a deployment of their own. Each has the digests of the releases with its earlier
// versions, the newest first. It travels in the Record, so a node that has missed deployments has it too. It is immutable.
type Channels map[string][]string

// Deployed returns the result of a deployment that changes one channel of a release.
func (c Channels) Deployed(id, replaced string) Channels {
	earlier := c[id]
	return c.with(id, slices.Concat([]string{replaced}, earlier[:min(len(earlier), ChannelVersions-1)]))
}

// RolledBack returns the result of a return to the previous version of a channel.
func (c Channels) RolledBack(id string) Channels { return c.with(id, c[id][min(len(c[id]), 1):]) }

func (c Channels) with(id string, earlier []string) Channels {
	next := Channels{id: append([]string{}, earlier...)} // never nil
	for other, digests := range c {
		if other != id {
			next[other] = digests
		}
	}
	return next
}

// Without returns the result of a change of the whole release that replaces these channels.
func (c Channels) Without(ids []string) Channels {
	next := maps.Clone(c)
	maps.DeleteFunc(next, func(id string, _ []string) bool { return slices.Contains(ids, id) })
	return next
}

// Needs reports whether a release has an earlier version of a channel.
func (c Channels) Needs(digest string) bool {
	for _, earlier := range c {
		if slices.Contains(earlier, digest) {
			return true
		}
	}
	return false
}

// history is the content of Record.History.
type history struct {
	Channels Channels `json:"channels,omitempty"`
	// Undo has the entries that the record has changed, as they were before. It has nil for one that was added.
	Undo    Channels `json:"undo,omitempty"`
	Lineage Lineage  `json:"lineage,omitempty"`
	// Preceding is to Lineage what Undo is to Channels.
	Preceding Lineage `json:"preceding,omitempty"`
}

func (r Record) history() history {
	h := history{Channels: Channels{}, Lineage: Lineage{}}
	if json.Unmarshal([]byte(r.History), &h) != nil || h.Channels == nil || h.Lineage == nil {
		return history{Channels: Channels{}, Lineage: Lineage{}}
	}
	return h
}

func (r Record) withHistory(h history) Record {
	if r.History = ""; len(h.Channels)+len(h.Undo)+len(h.Lineage) > 0 {
		text, _ := json.Marshal(h) //nolint:errchkjson // it has only strings and integers
		r.History = string(text)
	}
	return r
}

// Channels returns those that apply while a node has this record.
func (r Record) Channels() Channels {
	h := r.history()
	if r.Undone {
		maps.Copy(h.Channels, h.Undo)
		maps.DeleteFunc(h.Channels, func(_ string, earlier []string) bool { return earlier == nil })
	}
	return h.Channels
}

// WithChannels returns the record of a change from one state of the channels to another. Undoing it restores the first.
func (r Record) WithChannels(before, after Channels) Record {
	h := r.history()
	h.Channels, h.Undo = after, Channels{}
	for _, id := range slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after)) {
		if (before[id] == nil) != (after[id] == nil) || !slices.Equal(before[id], after[id]) {
			h.Undo[id] = before[id]
		}
	}
	return r.withHistory(h)
}

// Intervenes reports whether own, the record of a node, is a deployment that r would overwrite without having seen it. base is the record
// on which r builds. A node does not activate r then.
func Intervenes(own, base, r Record) bool {
	isSame := own.Serial == r.Serial && own.Node == r.Node
	return own.Deployed && own.After(base) && !isSame
}

// Inherit returns the node's record with the channels and the lineage of the peers that run the same release, or nil if nothing changes. A
// node that has come to that release without following a deployment lacks them.
func (v View) Inherit() *Record {
	peers := slices.DeleteFunc(slices.Clone(v.Peers), func(p Peer) bool {
		isFollowed := p.Record.Deployed && p.Record.After(v.Own)
		return p.Record.Digest != v.Own.Digest || isFollowed
	})
	next := v.Own
	if channels := inheritedChannels(v.Own, peers); !maps.EqualFunc(v.Own.Channels(), channels, slices.Equal) {
		next = next.WithChannels(channels, channels)
	}
	if lineage := v.Own.Lineage(); lineage.merge(peers) {
		next = next.WithLineage(lineage)
	}
	if next == v.Own {
		return nil
	}
	return &next
}

// inheritedChannels returns the master's or, if the node has none at all, the newest.
func inheritedChannels(own Record, peers []Peer) Channels {
	from, hasNone := own, len(own.Channels()) == 0
	for _, p := range peers {
		if len(p.Record.Channels()) == 0 {
			continue
		}
		if isAhead := own.Deployed && own.After(p.Record); p.Master && !isAhead {
			return p.Record.Channels()
		}
		if hasNone && (from == own || p.Record.After(from)) {
			from = p.Record
		}
	}
	return from.Channels()
}

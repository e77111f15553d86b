package elector

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// member is what a node tells the others of itself, once a beat, as the value of a key of its own.
type member struct {
	Node string `json:"node"`
	// Session is that of lease.Record. A node of an earlier version tells none.
	Session  string `json:"session,omitempty"`
	Priority int    `json:"priority,omitempty"`
	// Role is that of contract.Role; Term is the number of the term that the node leads in, and Master who leads, as far as it knows.
	Role   contract.Role `json:"role"`
	Term   uint64        `json:"term,omitempty"`
	Master string        `json:"master,omitempty"`
	// LatestTerm is the greatest number of a term that the node knows of. The servers may have forgotten it.
	LatestTerm uint64 `json:"latest,omitempty"`
	// CanLead: the work could start there; Obstacle is why not.
	CanLead  bool   `json:"fit"`
	Obstacle string `json:"obstacle,omitempty"`
	// InSync: its mirror lacks nothing, or it has none.
	InSync bool              `json:"in_sync"`
	Mirror contract.Position `json:"mirror"`
	// Holds and Lacks are those of insync.Mirror, Rules the number of the rules that the node keeps.
	Holds cluster.SetStamp `json:"holds,omitzero"`
	Lacks cluster.SetStamp `json:"lacks,omitzero"`
	Rules int              `json:"rules,omitempty"`
	// MirrorAddress is where the other mirrors reach that of the node, if they have to be told.
	MirrorAddress string `json:"mirror_address,omitempty"`
	AdapterDigest string `json:"adapter_digest,omitempty"`
	// Forms is that of contract.HostReport.
	Forms uint32 `json:"forms,omitempty"`
	// Settings are the values of the properties that should be the same on all nodes.
	Settings map[string]string `json:"settings,omitempty"`
	// Hears is how many milliseconds ago the node heard each of the others.
	Hears map[string]int64 `json:"hears,omitempty"`
}

// outranks reports whether m should lead rather than other, if both could.
func (m member) outranks(other member) bool {
	if m.InSync != other.InSync {
		return m.InSync
	}
	return cmp.Or(cmp.Compare(m.Priority, other.Priority), strings.Compare(m.Node, other.Node)) > 0
}

// differences lists the settings that both nodes have, with other values. A node of an earlier version tells none.
func (m member) differences(own map[string]string) (all []contract.Difference) {
	for _, key := range slices.Sorted(maps.Keys(m.Settings)) {
		if here, known := own[key]; known && here != m.Settings[key] {
			all = append(all, contract.Difference{Setting: key, There: m.Settings[key], Here: here})
		}
	}
	return all
}

// peer is another node, as this one has seen its key.
type peer struct {
	member
	revision uint64
	// updated is when its key changed last; alive: it has done so while this node watched.
	updated time.Duration
	active  bool
}

// directory is the other nodes, by their ids.
type directory map[string]peer

// update takes a change of a node's key.
func (d directory) update(now time.Duration, e Entry) error {
	var m member
	if err := json.Unmarshal(e.Value, &m); err != nil || m.Node == "" {
		return fmt.Errorf("the key %s makes no sense and is ignored: %q", e.Key, e.Value[:min(len(e.Value), 100)])
	}
	before, known := d[m.Node]
	if known && e.Revision <= before.revision && !e.Initial {
		return nil
	}
	if e.Revision == before.revision {
		return nil
	}
	d[m.Node] = peer{member: m, revision: e.Revision, updated: now, active: !e.Initial || known}
	return nil
}

// find returns the node whose id is written like this in a key; the zero peer if none is.
func (d directory) find(key string) peer {
	for id, p := range d {
		if keyOf(id) == key {
			return p
		}
	}
	return peer{}
}

// rank counts the nodes that should lead rather than own if the holder of the role is gone, of those that have been heard within a time.
func (d directory) rank(own member, holder string, now, within time.Duration) int {
	count := 0
	for _, p := range d {
		if p.active && p.Node != holder && p.CanLead && now-p.updated <= within && p.outranks(own) {
			count++
		}
	}
	return count
}

// latestTerm is the greatest number of a term that another node knows of.
func (d directory) latestTerm() (latest uint64) {
	for _, p := range d {
		latest = max(latest, p.Term, p.LatestTerm)
	}
	return latest
}

// peers lists the other nodes for the status, best first. own are this node's settings.
func (d directory) peers(now time.Duration, own map[string]string) []contract.ElectionPeer {
	var alive []peer
	for _, p := range d {
		if p.active {
			alive = append(alive, p)
		}
	}
	slices.SortFunc(alive, func(a, b peer) int {
		if a.outranks(b.member) {
			return -1
		}
		return 1
	})
	var peers []contract.ElectionPeer
	for _, p := range alive {
		listed := contract.ElectionPeer{
			NodeID: p.Node, Role: p.Role, Age: now - p.updated, Priority: p.Priority, Mirror: p.Mirror, CanLead: p.CanLead, Obstacle: p.Obstacle,
			MasterID: p.Master, AdapterDigest: p.AdapterDigest, InSync: p.InSync, Differences: p.differences(own),
		}
		for _, id := range slices.Sorted(maps.Keys(p.Hears)) {
			listed.Hears = append(listed.Hears, contract.HeardAge{NodeID: id, Age: time.Duration(p.Hears[id]) * time.Millisecond})
		}
		if p.Term != 0 {
			listed.Term = contract.Term{Number: p.Term, Node: p.Node}
		}
		peers = append(peers, listed)
	}
	return peers
}

// ages is how many milliseconds ago each of the other nodes was heard.
func (d directory) ages(now time.Duration) map[string]int64 {
	heard := map[string]int64{}
	for id, p := range d {
		if p.active {
			heard[id] = (now - p.updated).Milliseconds()
		}
	}
	return heard
}

// mirrorAddresses are the addresses of the other nodes' mirrorAddresses, sorted.
func (d directory) mirrorAddresses(now, within time.Duration) []string {
	var addresses []string
	for _, p := range d {
		if p.MirrorAddress != "" && p.active && now-p.updated <= within {
			addresses = append(addresses, p.MirrorAddress)
		}
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// keyOf writes a name as a part of a key: what a key cannot have in it becomes = and two hex digits.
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

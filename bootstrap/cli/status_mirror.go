package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/node"
	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
)

// printMirror prints the mirror of this node: its part, its position in the log, what it holds, and which nodes are in sync.
func printMirror(t *rows, m *cachesyncv1.StatusResponse) {
	state := m.GetState()
	sync := "NOT in sync"
	switch {
	case state.GetLeading() && state.GetInSync():
		sync = "all committed"
	case state.GetLeading():
		sync = "not all committed yet"
	case state.GetInSync():
		sync = "in sync"
	}
	where := fmt.Sprintf("index %d", state.GetPosition().GetIndex())
	if term := termText(state.GetPosition().GetTerm()); term != "" {
		where += " of term " + term
	}
	t.row("mirror", "%s, %s, %s", mirrorPart(m), sync, where)
	t.detail("", "%d in flight (%d bytes), %d ids remembered, at %s", m.Entries, m.Bytes, m.DedupeIds, m.Address)
	for _, workflow := range slices.Sorted(maps.Keys(m.DedupeReachNanos)) {
		t.detail("", "repeats in workflow %s are recognised for only %s: cachesync.dedupe.count is reached", workflow, time.Duration(m.DedupeReachNanos[workflow]))
	}
	if len(m.InSyncSet) > 0 {
		set := fmt.Sprintf("in-sync set %s", strings.Join(m.InSyncSet, ", "))
		if term := termText(state.GetSetTerm()); term != "" {
			set += fmt.Sprintf(" (version %d of term %s)", state.GetSetVersion(), term)
		}
		t.detail("", "%s", set)
	}
}

// mirrorPart describes the role of this node's mirror.
func mirrorPart(m *cachesyncv1.StatusResponse) string {
	state := m.GetState()
	switch {
	case state.GetLeading() && state.GetWaiting():
		return "leads, and WAITS: too few standbys are in sync"
	case state.GetLeading() && state.GetAlone():
		return "leads ALONE: no standby is in sync"
	case state.GetLeading() && m.Group == "" && m.Store != "":
		return "leads"
	case state.GetLeading():
		part := fmt.Sprintf("leads, standbys in sync: %d", state.GetInSyncStandbys())
		if state.GetInSyncStandbys() < state.GetMinInSyncStandbys() {
			part += fmt.Sprintf(", FEWER than %d (cachesync.min.insync)", state.GetMinInSyncStandbys())
		}
		if state.GetAsync() {
			part += ", not waited for (cachesync.mode=async)"
		}
		return part
	case m.MasterId == "":
		return "follows no master"
	}
	part := "follows " + m.MasterId
	if m.BehindEntries != nil {
		part += fmt.Sprintf(", %d behind", m.GetBehindEntries())
		if m.GetBehindEntries() > 0 && m.BehindNanos != nil {
			part += " for " + node.Age(m.GetBehindNanos())
		}
	}
	if m.HeardNanos != nil {
		part += ", seen " + node.Age(m.GetHeardNanos()) + " ago"
	}
	return part
}

// peerMirror describes the progress of another node's mirror.
func peerMirror(p *cachesyncv1.PeerStatus) string {
	switch {
	case p.InSync:
		return "in sync" + behind(p)
	case p.Connected && p.Acknowledged.GetIndex() > 0:
		return "NOT in sync" + behind(p)
	case p.Connected:
		return "connected"
	case p.LagEntries > 0:
		return "not connected" + behind(p)
	}
	return "not connected"
}

// behind is how far a standby is behind its master, and for how long, as far as that is known.
func behind(p *cachesyncv1.PeerStatus) string {
	switch {
	case p.LagEntries > 0 && p.LagNanos > 0:
		return fmt.Sprintf(", %d behind for %s", p.LagEntries, node.Age(p.LagNanos))
	case p.LagEntries > 0 || p.InSync:
		return fmt.Sprintf(", %d behind", p.LagEntries)
	}
	return ""
}

package cli

import (
	"bytes"
	"strings"
	"testing"
	"time"

	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
	clusterv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cluster/v1"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	failoverv1 "github.com/understudy-ha/understudy/proto/gen/understudy/failover/v1"
)

func position(number, index uint64) *clusterv1.Position {
	return &clusterv1.Position{Term: &clusterv1.Term{Number: number, NodeId: "b"}, Index: index}
}

// standbyStatus is that of a, which follows b; c stands by, too, d follows another term, and x is not connected.
func standbyStatus() *controlv1.StatusResponse {
	heard, behind := 12*ms, uint64(2)
	return &controlv1.StatusResponse{
		NodeId: "a", Role: failoverv1.Role_ROLE_STANDBY, MasterId: "b",
		Election: &failoverv1.StatusResponse{Peers: []*failoverv1.PeerStatus{
			{NodeId: "b", Role: failoverv1.Role_ROLE_MASTER}, {NodeId: "c", Role: failoverv1.Role_ROLE_STANDBY}, {NodeId: "d", Role: failoverv1.Role_ROLE_STANDBY},
		}},
		Mirror: &cachesyncv1.StatusResponse{
			State:    &cachesyncv1.MirrorState{Position: position(7, 118), InSync: true, SetTerm: position(7, 0).Term, SetVersion: 3, Recorded: true},
			MasterId: "b", Entries: 4, Bytes: 4096, DedupeIds: 9, Address: "127.0.0.1:1", HeardNanos: &heard, BehindEntries: &behind, InSyncSet: []string{"a", "b", "c"},
			Peers: []*cachesyncv1.PeerStatus{
				{NodeId: "b", Connected: true, InSync: true, Acknowledged: position(7, 120)}, {NodeId: "c", Connected: true, InSync: true, LagEntries: 20, Acknowledged: position(7, 100)},
				{NodeId: "d", Connected: true, Acknowledged: position(6, 500)}, {NodeId: "x"},
			},
		},
	}
}

func TestMirrorStatus(t *testing.T) {
	print := func(s *controlv1.StatusResponse) string {
		var out bytes.Buffer
		table := &rows{verbose: true}
		printMirror(table, s.Mirror)
		table.write(&out)
		printPeers(&out, s, true)
		return out.String()
	}
	out := print(standbyStatus())
	for _, want := range []string{
		"mirror  follows b, 2 behind, seen 12ms ago, in sync, index 118 of term 7:b\n",
		"4 in flight (4096 bytes), 9 ids remembered, at 127.0.0.1:1\n", "in-sync set a, b, c (version 3 of term 7:b)\n",
		"leads", "in sync, 20 behind", "not connected",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	for want, state := range map[string]*cachesyncv1.MirrorState{
		"leads, standbys in sync: 2, all committed, index 5 of term 7:b":                   {Leading: true, InSync: true, InSyncStandbys: 2, Position: position(7, 5)},
		"leads ALONE: no standby is in sync, all committed, index 0\n":                     {Leading: true, Alone: true, InSync: true},
		"leads, and WAITS: too few standbys are in sync, not all committed yet, index 0":   {Leading: true, Alone: true, Waiting: true},
		"leads, standbys in sync: 1, FEWER than 2 (cachesync.min.insync), all committed":   {Leading: true, InSync: true, InSyncStandbys: 1, MinInSyncStandbys: 2},
		"leads, standbys in sync: 1, not waited for (cachesync.mode=async), all committed": {Leading: true, InSync: true, InSyncStandbys: 1, MinInSyncStandbys: 1, Async: true},
		"follows no master, NOT in sync, index 0":                                          {},
	} {
		if out := print(&controlv1.StatusResponse{Mirror: &cachesyncv1.StatusResponse{State: state}}); !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	for want, p := range map[string]*cachesyncv1.PeerStatus{
		"in sync, 3 behind for 40ms": {InSync: true, LagEntries: 3, LagNanos: 40 * ms, Connected: true},
		"in sync, 0 behind":          {InSync: true, Connected: true},
		"NOT in sync, 7 behind":      {Connected: true, LagEntries: 7, Acknowledged: position(7, 1)},
		"NOT in sync":                {Connected: true, Acknowledged: position(6, 500)},
		"connected":                  {Connected: true},
		"not connected":              {},

		"not connected, 9 behind for 3s": {LagEntries: 9, LagNanos: 3000 * ms, Acknowledged: position(7, 1)},
	} {
		if got := peerMirror(p); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// A mirror on servers knows no other mirrors, so the election has to say what they do.
func TestMirrorsWithoutPeers(t *testing.T) {
	s := standbyStatus()
	s.Mirror.Peers = nil
	for _, p := range s.Election.Peers {
		p.MirrorInSync = true
	}
	if mirrors := peerMirrors(s); mirrors["b"] != "leads" || mirrors["c"] != "in sync" {
		t.Errorf("%v", mirrors)
	}
}

// A standby whose master is silent does not know yet whether it was left behind. That is not the same as knowing that it was.
func TestOwnMirrorWhileTheMasterIsSilent(t *testing.T) {
	heard := int64(2 * time.Second)
	for want, members := range map[string][]string{"NOT SURE, master silent": {"a", "b"}, "NOT in sync": {"b"}} {
		mirror := &cachesyncv1.StatusResponse{HeardNanos: &heard, State: &cachesyncv1.MirrorState{SetMembers: members}}
		if got := ownMirror(&controlv1.StatusResponse{NodeId: "a", Mirror: mirror}); got != want {
			t.Errorf("in-sync set %v: %q, want %q", members, got, want)
		}
	}
}

// While the master is silent, a standby shows what the other standby says of itself, and says whose workflows it lists.
func TestStatusWhileTheMasterIsSilent(t *testing.T) {
	heard := int64(2 * time.Second)
	unsure := &cachesyncv1.MirrorState{SetMembers: []string{"a", "b", "c"}}
	s := &controlv1.StatusResponse{
		NodeId: "a", MasterId: "c", Workflows: []*controlv1.WorkflowStatus{{Channel: "files", Id: "w"}},
		Election: &failoverv1.StatusResponse{Peers: []*failoverv1.PeerStatus{{NodeId: "b"}}},
		Mirror: &cachesyncv1.StatusResponse{
			HeardNanos: &heard, State: unsure, Peers: []*cachesyncv1.PeerStatus{{NodeId: "b", Connected: true, Acknowledged: position(1, 7)}},
		},
	}
	s.Others = append(s.Others, &controlv1.NodeStatus{
		NodeId: "b", Status: &controlv1.StatusResponse{NodeId: "b", Mirror: &cachesyncv1.StatusResponse{HeardNanos: &heard, State: unsure}},
	})
	for _, row := range nodeRows(s, time.Time{}) {
		if row.mirror != "NOT SURE, master silent" {
			t.Errorf("the mirror of %s: %q", row.id, row.mirror)
		}
	}
	var out strings.Builder
	if err := printWork(&out, s); err != nil || !strings.Contains(out.String(), "on this node, which is not the master") {
		t.Errorf("%v\n%s", err, &out)
	}
}

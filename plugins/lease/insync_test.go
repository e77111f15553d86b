package lease_test

import (
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/lease"
)

// x has failed before its set without d took effect. The key names d until a set of the next master has.
func TestSetsWithoutEffectForgetNoNode(t *testing.T) {
	now, m := start, candidate("a")
	last := cluster.InSyncSet{Term: cluster.Term{Number: 5, Node: "x"}, Version: 2, Members: []string{"a", "x"}, Before: []string{"a", "d", "x"}}
	m.Found(now, 7, lease.Record{Node: "x", Session: "session of x", Claim: 5, Write: 1, Set: last})
	m.Watched(now, 8, lease.Record{})
	now += 2 * timing.TTL
	revision := uint64(8)
	write := func(reported cluster.InSyncSet, want []string) {
		t.Helper()
		m.SetHost(lease.Host{At: now, CanLead: true, Set: reported})
		if s := m.Next(now); s.Action != lease.Write || !slices.Equal(s.Record.Set.Before, want) {
			t.Fatalf("%+v, want a write with the earlier members %v", s, want)
		}
		revision++
		m.Wrote(now, revision)
	}
	write(cluster.InSyncSet{}, last.Before)
	next := cluster.InSyncSet{Term: cluster.Term{Number: m.State(now).Term, Node: "a"}, Version: 1, Members: []string{"a"}, Before: last.Members}
	write(next, []string{"a", "x", "d"})
	if s := m.Next(now); s.Action != lease.Wait {
		t.Errorf("%+v, although the set is recorded", s)
	}
	next.Before = nil
	write(next, nil)
}

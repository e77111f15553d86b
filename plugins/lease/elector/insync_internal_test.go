package elector

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/lease"
)

// x has failed before its set without d took effect. The key names d until a set of the next master has.
func TestSetsWithoutEffectForgetNoNode(t *testing.T) {
	c := campaign{machine: lease.New(lease.NewTiming(time.Second, 5, 0), "a", "session of a")}
	last := cluster.InSyncSet{Term: cluster.Term{Number: 5, Node: "x"}, Version: 2, Members: []string{"a", "x"}, Before: []string{"a", "d", "x"}}
	c.machine.Found(time.Hour, 7, lease.Record{Node: "x", Session: "session of x", Claim: 5, Write: 1, Set: last})

	c.host.report.Set = cluster.InSyncSet{Term: cluster.Term{Number: 8, Node: "a"}, Version: 1, Members: []string{"a"}, Before: last.Members}
	if got, want := c.wantedSetLocked().Before, []string{"a", "x", "d"}; !slices.Equal(got, want) {
		t.Errorf("the earlier members are %v, want %v", got, want)
	}
	c.host.report.Set.Before = nil
	if got := c.wantedSetLocked().Before; len(got) > 0 {
		t.Errorf("the set has taken effect, but still names %v", got)
	}
}

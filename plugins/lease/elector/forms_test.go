package elector

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/contract/contracttest"
	"github.com/understudy-ha/understudy/plugins/lease"
)

// upgradedCampaign returns the node a with the format 5, at the time 0.
func upgradedCampaign() *campaign {
	c := newCampaign(contract.Premain{NodeID: "a"}, Engine{}, settings{timing: lease.NewTiming(time.Second, 5, 0)}, quietly(), func() time.Duration { return 0 })
	c.host.report.Forms = 5
	return c
}

// The forms of data are those that all nodes understand; one that has left counts for an hour, one whose host has not reported does not count.
func TestForms(t *testing.T) {
	t.Parallel()
	c := upgradedCampaign()
	u := c.forms
	c.host.report.Forms = 3
	check := func(now time.Duration, want uint32) {
		t.Helper()
		c.clock = func() time.Duration { return now }
		if got := c.commonFormatLocked(); got != want {
			t.Errorf("at %v: %d, want %d", now, got, want)
		}
	}
	u.update(member{Node: "b"}, time.Minute)
	check(time.Minute, 3)
	u.update(member{Node: "b", Forms: 2}, time.Minute)
	u.update(member{Node: "c", Forms: 4}, time.Minute)
	u.update(member{Node: "b"}, 2*time.Minute) // it starts again
	check(time.Hour, 2)
	check(time.Hour+time.Minute, 3)
}

func TestFormatBeforeThePeersKeysAreRead(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		record lease.Record
		want   uint32
	}{
		"new cluster":             {lease.Record{}, 5},
		"another program":         {lease.Record{Node: "x", Session: lease.ForeignSession}, 5},
		"only node":               {lease.Record{Node: "a"}, 5},
		"old master":              {lease.Record{Node: "b"}, 4},
		"standby of old master":   {lease.Record{Node: "a", Set: cluster.InSyncSet{Members: []string{"a", "b"}}}, 4},
		"old standby":             {lease.Record{Node: "c", Formats: lease.Formats{"b": 3, "c": 5}}, 3},
		"last node that upgrades": {lease.Record{Node: "b", Formats: lease.Formats{"a": 4, "b": 5}}, 5},
	} {
		c := upgradedCampaign()
		c.machine.Found(0, 1, test.record)
		if r, _ := c.role(); r.Forms != test.want {
			t.Errorf("%s: %d, want %d", name, r.Forms, test.want)
		}
		c.clock = func() time.Duration { return formsMemory }
		if r, _ := c.role(); r.Forms != 5 {
			t.Errorf("%s: %d after an hour", name, r.Forms)
		}
	}
}

func TestAStoppedOldNodeLimitsTheFormatAcrossRestarts(t *testing.T) {
	for _, end := range []string{"upgrade", "removal"} {
		synctest.Test(t, func(t *testing.T) {
			m := newMemory()
			start := func(id string, forms uint32) *contracttest.Candidate {
				n := startNode(t, m, id, 1)
				n.Say(func(r *contract.HostReport) { r.Forms = forms })
				time.Sleep(10 * time.Second)
				return n
			}
			a := start("a", 5)
			checkWithRestarts := func(want uint32) {
				t.Helper()
				time.Sleep(3 * time.Second)
				for restarts := range 3 {
					if got := a.Role().Forms; got != want {
						t.Errorf("%s, after %d restarts: %d, want %d", end, restarts, got, want)
					}
					a.Stop()
					a = start("a", 5)
				}
			}
			start("b", 4).Stop()
			checkWithRestarts(4)
			if end == "upgrade" {
				start("b", 5).Stop()
			} else if _, err := a.Failover.ChangeMembers(t.Context(), contract.MembersChange{Remove: "b"}); err != nil {
				t.Error(err)
			}
			checkWithRestarts(5)
			a.Stop()
		})
	}
}

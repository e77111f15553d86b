package elector

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/contract/contracttest"
)

// TestServersLostTheMirror: a node that still has what the servers have lost leads, whatever the priorities are. If it cannot, the others wait
// for it unless the operator accepts the loss.
func TestServersLostTheMirror(t *testing.T) {
	at := func(index uint64) contract.Position {
		return contract.Position{Term: contract.Term{Number: 7, Node: "old"}, Index: index}
	}
	for _, tt := range []struct {
		name          string
		fresh         contract.Position
		unfit         bool
		unclean, want string
	}{
		{name: "emptied", unclean: "false", want: "keeper"},
		{name: "restored from a backup", fresh: at(3), unclean: "false", want: "keeper"},
		{name: "nothing lost", fresh: at(9), unclean: "false", want: "fresh"},
		{name: "the keeper cannot lead", unfit: true, unclean: "false"},
		{name: "the loss is accepted", unfit: true, unclean: "true", want: "fresh"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMemory()
				fresh, keeper := startNode(t, m, "fresh", 1, "failover.priority=9", "failover.unclean="+tt.unclean), startNode(t, m, "keeper", 1)
				defer fresh.Stop()
				defer keeper.Stop()
				fresh.Say(func(r *contract.HostReport) { r.MirrorKnown, r.MirrorInSync, r.Mirror = true, true, tt.fresh })
				keeper.Say(func(r *contract.HostReport) {
					r.MirrorKnown, r.MirrorInSync, r.Mirror, r.CanLead = true, true, at(9), !tt.unfit
				})
				time.Sleep(20 * time.Second)
				got := ""
				if works := contracttest.Working(t, fresh, keeper); works != nil {
					got = works.ID
				}
				if reason := fresh.Role().Reason; got != tt.want || got == "" && !strings.Contains(reason, "node keeper has messages") {
					t.Errorf("%q leads, want %q: %s", got, tt.want, reason)
				}
			})
		})
	}
}

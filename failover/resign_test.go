package failover_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/failover/memnet"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// TestLateResignation: a host that has not waited for the answer to a resignation may work in a later term when that is heard. Of the
// later one it says nothing, also if the host is about to give that up.
func TestLateResignation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		network.SetFaults(memnet.Faults{Delay: time.Millisecond})
		members := map[string]*member{}
		for _, id := range []string{"a", "b", "c"} {
			store := &memoryStore{saved: failover.Saved{Term: 7}}
			members[id] = joinSet(t, network, id, store, &lines{}, nil, quorumOf(3))
		}
		pass(3 * delay)
		c := members["c"]
		c.setHost(cluster.HostReport{GateOpen: true, MirrorInSync: true, Reason: "its check fails"})
		pass(delay)
		term := mustState(c).Term
		if term.Node != "c" {
			t.Fatalf("c: %+v", mustState(c))
		}
		if err := c.Resign(t.Context(), cluster.Term{Number: 7, Node: "c"}, ""); err != nil {
			t.Fatal(err)
		}
		pass(delay)
		if state := mustState(c); state.Term != term {
			t.Errorf("c works in term %v, and %v leads", term, state.Leader)
		}
	})
}

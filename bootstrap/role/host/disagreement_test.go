package host_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// follows is the status of a mirror that follows a master, and heard it just now.
func follows(term contract.Term) *contract.MirrorStatus {
	var now time.Duration
	return &contract.MirrorStatus{MasterID: term.Node, Heard: &now, State: contract.MirrorState{SetTerm: term}}
}

// TestNodeStandsByForAMasterOfTheMirror: nodes whose elections do not hear each other must not take the role from each other through the
// mirror that they share.
func TestNodeStandsByForAMasterOfTheMirror(t *testing.T) {
	term8 := contract.Term{Number: 8, Node: "b"}
	stands := func(s *stage) (bool, string) {
		_, report, _ := s.failover.now()
		return report.CanLead, report.Reason
	}
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		s.mirror.master.Store(follows(term8))
		time.Sleep(10 * time.Second)
		if can, why := stands(s); can || !strings.Contains(why, "its mirror reports that b leads (term 8:b), but its election receives nothing from that node") {
			t.Errorf("it stands: %v, %s", can, why)
		}
		s.mirror.master.Store(nil) // That node is gone.
		time.Sleep(20 * time.Second)
		if can, why := stands(s); !can {
			t.Errorf("without that master it does not stand: %s", why)
		}
		s.end(t)
	})
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		s.failover.promote(term7)
		synctest.Wait()
		s.mirror.state <- contract.MirrorState{RefusedBy: term8}
		time.Sleep(100 * time.Millisecond)
		if can, why := stands(s); can || !strings.Contains(why, "term 8:b") {
			t.Errorf("refused by a master that nobody hears, it stands: %v, %s", can, why)
		}
		// What the election has from this host alone does not say that it hears the other node.
		s.failover.become(contract.RoleReport{Role: contract.RoleStandby, MasterID: "b", MasterTerm: term8})
		time.Sleep(100 * time.Millisecond)
		if can, _ := stands(s); can {
			t.Error("it takes its own word for that of the election")
		}
		s.failover.know(contract.ElectionPeer{NodeID: "b"})
		time.Sleep(2 * time.Second)
		if can, why := stands(s); !can {
			t.Errorf("the election hears that master, and the node does not stand: %s", why)
		}
		s.end(t)
	})
}

package host_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/fitness"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
)

type waitingBackup struct{ pendingRestore }

func (waitingBackup) Position() contract.Position { return contract.Position{Term: term7, Index: 1} }

func peerWithBackup() contract.ElectionPeer {
	report := fitness.Report{HasBackup: true}
	return contract.ElectionPeer{NodeID: "b", Fitness: report.Encode()}
}

func TestEmptyNodeWaitsForTheNodeWithABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setStage(t, true, nil, func(s *stage, _ *host.Options) { s.mirror.empty = true })
		synctest.Wait() // so that the promotion comes before the next periodic check
		s.failover.know(peerWithBackup())
		s.failover.promote(term7)
		time.Sleep(time.Minute)
		for _, event := range s.take() { // It either resigns, or declines the term in its report.
			if event != "resign 7:a" {
				t.Errorf("after the promotion: %s", event)
			}
		}
		s.failover.become(contract.RoleReport{Role: contract.RoleStandby})
		if _, r, _ := s.failover.now(); r.CanLead || !strings.Contains(r.Reason, "a backup was restored on b") {
			t.Errorf("can lead: %t, with the reason %q", r.CanLead, r.Reason)
		}
		s.mirror.state <- contract.MirrorState{Position: contract.Position{Term: term7, Index: 1}, InSync: true}
		time.Sleep(time.Minute)
		if _, r, _ := s.failover.now(); !r.CanLead {
			t.Errorf("with a mirror it still cannot lead: %s", r.Reason)
		}
		departed := peerWithBackup()
		departed.Left = true
		s.failover.know(departed)
		s.mirror.state <- contract.MirrorState{}
		time.Sleep(time.Minute)
		if _, r, _ := s.failover.now(); strings.Contains(r.Reason, "backup") {
			t.Errorf("after the restore it waits for a node that has left: %s", r.Reason)
		}
		s.end(t)
	})
}

func TestRestoredNodesDoNotWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setStage(t, true, nil, func(s *stage, o *host.Options) { o.Restorer, s.mirror.empty = waitingBackup{}, true })
		s.failover.know(peerWithBackup())
		time.Sleep(time.Minute)
		if _, r, _ := s.failover.now(); !r.CanLead || !fitness.Decode(r.Fitness).HasBackup {
			t.Errorf("it reports %+v", r)
		}
		s.end(t)
	})
}

package host_test

import (
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// TestWorkloadHearsWhetherItsMirrorIsShared: a source that has nothing left of a message may be told that it is safe only
// while another node has it, too.
func TestWorkloadHearsWhetherItsMirrorIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		synctest.Wait()
		s.mirror.state <- contract.MirrorState{InSync: true} // as a standby
		s.failover.promote(term7)
		synctest.Wait()
		shared := s.workload.run.Shared
		if shared() {
			t.Error("before the mirror has said that it leads")
		}
		for _, test := range []struct {
			state contract.MirrorState
			want  bool
		}{
			{contract.MirrorState{Leading: true, InSyncStandbys: 1}, true},
			{contract.MirrorState{Leading: true, Alone: true}, false},
			{contract.MirrorState{Leading: true, InSyncStandbys: 2}, true},
			{contract.MirrorState{Leading: true, InSyncStandbys: 2, Async: true}, false}, // committed before any of them has it
		} {
			s.mirror.state <- test.state
			synctest.Wait()
			if got := shared(); got != test.want {
				t.Errorf("%+v: %v", test.state, got)
			}
		}
		s.end(t)
	})
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, false)
		synctest.Wait()
		if run := s.workload.run; run.Mirror == nil || run.Shared != nil {
			t.Errorf("without a mirror: %+v", run)
		}
		s.end(t)
	})
}

// TestStopMemosAreNoMessages: what operators have stopped comes with the messages in flight, and is not counted as one.
func TestStopMemosAreNoMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		s.mirror.more = []contract.Entry{{MessageID: "understudy/stopped/w", WorkflowID: "w", State: contract.EntryHeld}}
		s.failover.promote(term7)
		synctest.Wait()
		if in := s.workload.run.InFlight; len(in) != 2 {
			t.Errorf("the workload gets %+v", in)
		}
		for _, c := range s.reported() {
			if p := c.Promoted; p != nil && (p.InFlight != 1 || p.Held != 0) {
				t.Errorf("the report counts %+v", p)
			}
		}
		mirror := s.workload.run.Mirror
		if err := ports.Commit(t.Context(), mirror, ports.Change(cluster.OpReceived, "understudy/stopped/v")).Err; err != nil {
			t.Error(err)
		}
		if err := ports.Commit(t.Context(), mirror, ports.Change(cluster.OpDone, "m1")).Err; err != nil {
			t.Error(err)
		}
		s.end(t)
		for _, c := range s.reported() {
			if c.Ended != nil && c.Ended.UnfinishedCount != 0 {
				t.Errorf("left: %+v", c.Ended)
			}
		}
	})
}

var term7 = contract.Term{Number: 7, Node: "a"}

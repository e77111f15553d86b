package host_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
)

func TestNodeThatCannotStartGivesTheRoleUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		s.workload.startErr = errors.New("no such directory")
		s.failover.promote(term7)
		s.expect(t, "lead 7:a", "start term=7:a in-flight=1", "stop gate-open=true", "follow", "resign 7:a")
		_, report, _ := s.failover.now()
		if report.CanLead || !strings.Contains(report.Reason, "no such directory") {
			t.Errorf("the election heard can-lead=%v because %q", report.CanLead, report.Reason)
		}
		if st := s.node.Status(); st.Phase != host.PhaseUnable || !strings.Contains(st.Fault, "no such directory") {
			t.Errorf("phase %q, fault %q", st.Phase, st.Fault)
		}
		changes := s.reported()
		if len(changes) != 2 || changes[0].What != host.Promotion || !strings.Contains(changes[0].Promoted.Failed, "no such directory") || changes[1].What != host.Demotion {
			t.Errorf("reports %+v", changes)
		}
		s.workload.startErr = nil
		time.Sleep(time.Minute)
		synctest.Wait()
		if _, report, _ := s.failover.now(); !report.CanLead {
			t.Errorf("never stood for election again: %q", report.Reason)
		}
		s.end(t)
	})
}

// A node that is preferred, and whose workload does not start, must not have the work of a sound master interrupted again and
// again. Where nobody else leads it goes on trying.
func TestNodeThatCannotStartYieldsToOneThatCan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setStage(t, true, nil, func(_ *stage, opt *host.Options) { opt.Election.Preempt = true })
		stands := func() bool {
			synctest.Wait()
			_, report, _ := s.failover.now()
			return report.CanLead
		}
		number := uint64(7)
		// lead gives the role to this node until b has it again, and returns after how long the node would take it from b.
		lead := func(work time.Duration) time.Duration {
			t.Helper()
			s.failover.resigned = leadsOfB
			s.failover.promote(contract.Term{Number: number, Node: "a"})
			number++
			synctest.Wait()
			if work > 0 {
				time.Sleep(work)
				s.failover.become(leadsOfB)
			}
			ended := time.Now()
			for !stands() {
				if time.Since(ended) > 2*time.Hour {
					t.Fatal("it never stands again")
				}
				time.Sleep(time.Second)
			}
			return time.Since(ended).Round(time.Minute)
		}
		s.workload.startErr = errors.New("no such directory")
		for i, want := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60} {
			if got := lead(0); got != want*time.Minute {
				t.Errorf("after failure %d it stands again after %v, want %v min", i+1, got, int(want))
			}
		}
		s.failover.promote(contract.Term{Number: number, Node: "a"})
		time.Sleep(2 * time.Minute) // the pause before another attempt is a minute at most
		if _, report, _ := s.failover.now(); stands() || !strings.Contains(report.Reason, "no such directory; it stands for election again in 58m") {
			t.Errorf("can lead %v, %q", report.CanLead, report.Reason)
		}
		s.failover.become(contract.RoleReport{Role: contract.RoleStandby, Reason: "b is silent"})
		if !stands() {
			t.Error("nobody leads, and it does not stand")
		}
		s.workload.startErr = nil
		number++
		lead(time.Hour)
		s.workload.startErr = errors.New("no such directory")
		if got := lead(0); got != time.Minute {
			t.Errorf("after an hour of work, and a failure, it stands again after %v", got)
		}
		s.end(t)
	})
}

// Work that does not stop may still be writing: the others must not be told to begin.
func TestNodeWhoseWorkDoesNotStopEndsWithoutResigning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		s.workload.stopErr = errors.New("workflow w is stuck")
		s.failover.promote(term7)
		s.expect(t, "lead 7:a", "start term=7:a in-flight=1")
		s.failover.become(contract.RoleReport{Role: contract.RoleStandby, MasterID: "b"})
		if err := <-s.ended; err == nil || !strings.Contains(err.Error(), "workflow w is stuck") {
			t.Errorf("the node ended with %v", err)
		}
		s.expect(t, "stop gate-open=false")
		changes := s.reported()
		if len(changes) != 2 || changes[1].What != host.Demotion || !strings.Contains(changes[1].Ended.Fate, "workflow w is stuck") {
			t.Errorf("reports %+v", changes)
		}
	})
}

// What was repaired starts at once after a reload, however often it had failed before, and failures of long ago do not make the next pause
// longer.
func TestNodeTriesAgainAfterAReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		number := uint64(7)
		stands := func() bool {
			synctest.Wait()
			_, report, _ := s.failover.now()
			return report.CanLead
		}
		promote := func() {
			s.failover.promote(contract.Term{Number: number, Node: "a"})
			number++
		}
		// fail has a start fail, and returns how long the node does not stand for election then.
		fail := func() time.Duration {
			t.Helper()
			s.workload.startErr = errors.New("no such directory")
			promote()
			began := time.Now()
			for synctest.Wait(); !stands(); {
				time.Sleep(100 * time.Millisecond)
			}
			return time.Since(began)
		}
		first := fail()
		last := first
		for range 7 {
			last = fail()
		}
		if last < 4*first { // the pauses are random within a half
			t.Errorf("the pauses do not grow: %s, then %s", first, last)
		}
		promote()
		if stands() {
			t.Fatal("it stands although it cannot start")
		}
		s.workload.startErr = nil
		s.node.Reloaded("repaired")
		if !stands() {
			t.Error("it waits although it was repaired")
		}
		for range 7 {
			fail()
		}
		time.Sleep(2 * time.Minute) // another node leads
		if next := fail(); next > last/4 {
			t.Errorf("the pause after failures of long ago is %s, and was %s then", next, last)
		}
		s.end(t)
	})
}

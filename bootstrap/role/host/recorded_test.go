package host_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// Recorded implements contract.SetRecorder. It fails when it is called for the first time.
func (m *fakeMirror) Recorded(_ context.Context, term contract.Term, version uint64) error {
	m.diary.note("recorded %s/%d", term, version)
	if version == 1 && m.recorded.Add(1) == 1 {
		return errors.New("busy")
	}
	return nil
}

// TestInSyncSetsGoToTheElectionAndBack: the election hears which set the mirror wants recorded, and the mirror hears what
// the voters have recorded; of its own term only, and as long as it leads.
func TestInSyncSetsGoToTheElectionAndBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		synctest.Wait()
		if _, report, _ := s.failover.now(); report.MirrorKnown || !report.Set.Term.IsZero() {
			t.Errorf("before the mirror has said anything the election hears %+v", report)
		}
		role := contract.RoleReport{Role: contract.RoleMaster, Term: term7, Valid: 5 * time.Second, Records: true}
		s.failover.become(role)
		synctest.Wait()
		s.take()

		set := contract.MirrorState{
			Leading: true, SetTerm: term7, SetVersion: 1, SetMembers: []string{"a"}, SetBefore: []string{"a", "b"}, Recorded: true,
		}
		s.mirror.state <- set
		s.expect(t)
		_, report, _ := s.failover.now()
		if got := report.Set; !report.MirrorKnown || got.Term != term7 || got.Version != 1 || !slices.Equal(got.Members, []string{"a"}) ||
			!slices.Equal(got.Before, []string{"a", "b"}) {
			t.Errorf("the election hears %+v", report)
		}
		role.Recorded = 1
		s.failover.become(role)
		s.expect(t, "recorded 7:a/1")
		time.Sleep(time.Second) // it has failed
		s.expect(t, "recorded 7:a/1")

		set.SetVersion, set.SetMembers, set.SetBefore = 2, []string{"a", "b"}, nil
		s.mirror.state <- set
		s.expect(t)
		role.Recorded = 2
		s.failover.become(role)
		s.expect(t, "recorded 7:a/2")

		// An election that keeps no sets has nobody to wait for.
		role.Records, role.Recorded = false, 0
		set.SetVersion = 3
		s.failover.become(role)
		s.mirror.state <- set
		s.expect(t, "recorded 7:a/3")

		set.Leading = false
		set.SetVersion = 4
		s.mirror.state <- set
		s.expect(t)
		s.end(t)
	})
}

// A mirror stops leading before its node resigns. The election must not take what it reports then for a set that is in effect.
func TestSteppingDownConfirmsNoSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		s.failover.become(contract.RoleReport{Role: contract.RoleMaster, Term: term7, Valid: 5 * time.Second, Records: true})
		synctest.Wait()
		members, before := []string{"a", "b"}, []string{"a", "b", "c"}
		for _, state := range []contract.MirrorState{
			{Leading: true, SetTerm: term7, SetVersion: 1, SetMembers: members, SetBefore: before},
			{SetTerm: term7, SetVersion: 1, SetMembers: members},
			{SetTerm: term7, SetVersion: 2, SetMembers: before},
		} {
			s.mirror.state <- state
			time.Sleep(time.Second)
			if _, report, _ := s.failover.now(); report.Set.Version != 1 || !slices.Equal(report.Set.Before, before) {
				t.Errorf("after %+v the election hears %#v", state, report.Set)
			}
		}
		s.failover.become(contract.RoleReport{Role: contract.RoleStandby})
		time.Sleep(time.Second)
		if _, report, _ := s.failover.now(); report.Set.Version != 2 {
			t.Errorf("the standby reports %v, want the set that its mirror holds", report.Set)
		}
		s.end(t)
	})
}

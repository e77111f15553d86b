package host_test

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// TestTakeoversAreCounted: the engine hears how many masters have had a message since there was news of it, and have not survived it.
func TestTakeoversAreCounted(t *testing.T) {
	at := func(number uint64) contract.Position {
		return contract.Position{Term: contract.Term{Number: number, Node: "b"}}
	}
	messages := []contract.Entry{
		{MessageID: "last", WorkflowID: "w", Position: at(6)}, {MessageID: "before", WorkflowID: "w", Position: at(4)},
		{MessageID: "between", WorkflowID: "w", Position: at(5)}, {MessageID: "now", WorkflowID: "w", Position: at(7)},
	}
	for name, test := range map[string]struct {
		inOrder, reported string
		want              map[string]int
	}{
		"all have died":         {"", "", map[string]int{"m1": 4, "last": 1, "before": 2, "between": 1, "now": 0}}, // m1 is older than all of them
		"the last was in order": {"6:b", "", map[string]int{"m1": 3, "last": 0, "before": 1, "between": 0, "now": 0}},
		"others were in order":  {"2:b\n4:b", "", map[string]int{"m1": 2, "last": 1, "before": 1, "between": 1, "now": 0}},
		"it is another node's":  {"4:c\n6:a", "", map[string]int{"m1": 4, "last": 1, "before": 2, "between": 1, "now": 0}},
		"the node was cut off":  {"", `{"survived":[2,4]}`, map[string]int{"m1": 2, "last": 1, "before": 1, "between": 1, "now": 0}},
		"each of them was so":   {"1:b\n2:b\n4:b\n6:b", "", map[string]int{"m1": 0, "last": 0, "before": 0, "between": 0, "now": 0}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t, true)
				for _, number := range []uint64{1, 2, 4, 6} {
					s.mirror.ended = append(s.mirror.ended, at(number).Term)
				}
				s.failover.know(contract.ElectionPeer{NodeID: "b", Fitness: test.reported})
				s.mirror.more = append(slices.Clone(messages), contract.Entry{MessageID: ports.SurvivedMemo, Payload: []byte(test.inOrder)})
				synctest.Wait()
				s.failover.promote(term7)
				synctest.Wait()
				got := map[string]int{}
				for _, e := range s.workload.run.InFlight {
					if !ports.IsMemo(e.MessageID) {
						got[e.MessageID] = e.Takeovers
					}
				}
				if !maps.Equal(got, test.want) {
					t.Errorf("%v, want %v", got, test.want)
				}
				s.end(t)
			})
		})
	}
}

// TestSurvivalIsNoted: a master that ends in good order, and leaves messages, says that they have not ended it; one whose gate is shut may not.
func TestSurvivalIsNoted(t *testing.T) {
	for name, test := range map[string]struct {
		end  func(s *stage, t *testing.T)
		old  string
		want any
	}{
		"messages are left":           {end: (*stage).end, want: term7.String()},
		"messages are left once more": {end: (*stage).end, old: "3:b\n5:a", want: "3:b\n5:a\n" + term7.String()},
		"nothing is left": {end: func(s *stage, t *testing.T) {
			if err := ports.Commit(t.Context(), s.workload.run.Mirror, ports.Change(cluster.OpDone, "m1")).Err; err != nil {
				t.Error(err)
			}
			s.end(t)
		}},
		"another node leads": {end: func(s *stage, t *testing.T) {
			s.failover.become(contract.RoleReport{Role: contract.RoleStandby, MasterID: "b"})
			synctest.Wait()
			s.end(t)
		}},
		"the mirror waits for standbys": {end: func(s *stage, t *testing.T) {
			s.mirror.state <- contract.MirrorState{Leading: true, Waiting: true}
			synctest.Wait()
			s.end(t)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t, true)
				if test.old != "" {
					s.mirror.more = []contract.Entry{{MessageID: ports.SurvivedMemo, Payload: []byte(test.old)}}
				}
				synctest.Wait()
				s.failover.promote(term7)
				synctest.Wait()
				test.end(s, t)
				if got := s.mirror.survived.Load(); got != test.want {
					t.Errorf("%q is said, want %q", got, test.want)
				}
			})
		})
	}
}

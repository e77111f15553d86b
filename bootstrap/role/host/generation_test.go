package host_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/role/fitness"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/internal/cluster/generation"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/contract"
)

func termAfter(cause generation.Cause, node string) contract.Term {
	return contract.Term{Number: generation.After(1<<45, time.Now(), cause) + 1, Node: node}
}

func TestOldClusterDoesNotOutbidARestoredOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, restored := leading(t), termAfter(generation.Restored, "b")
		fenced := func(context.Context) error { return component.Fenced(component.Term(restored)) }
		producer, _ := s.node.Guard(fakeFactory{producer: fakeProducer{produce: fenced}}).Producer(ports.Spec{})
		if err := producer.Produce(t.Context(), fakeBatch{}); !errors.Is(err, component.ErrFenced) {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if _, r, _ := s.failover.now(); r.CanLead || !s.failover.laterAtResign().IsZero() || fitness.Decode(r.Fitness).SupersededBy == 0 {
			t.Errorf("the old master reports %+v", r)
		}
		err := s.node.Generations().Reclaim()
		synctest.Wait()
		if _, r, _ := s.failover.now(); err != nil || !r.CanLead || generation.Of(r.Mirror.Term.Number) <= generation.Of(restored.Number) {
			t.Errorf("after accept-loss it reports %+v, %v", r, err)
		}
		s.end(t)
	})
}

func TestWhoWorksInALaterGeneration(t *testing.T) {
	for _, c := range []struct {
		cause                        generation.Cause
		hasData, voter, works, marks bool
	}{
		{cause: generation.Recovered, hasData: true, voter: true, works: true, marks: true}, {cause: generation.Recovered, hasData: true},
		{cause: generation.Restored, hasData: true, voter: true}, {cause: generation.Restored, works: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := setStage(t, true, nil, func(s *stage, o *host.Options) {
				o.Lineage.Record.HasData, s.failover.status.Quorum = c.hasData, &contract.Quorum{Voter: c.voter}
			})
			s.failover.promote(termAfter(c.cause, "a"))
			synctest.Wait()
			if run := s.workload.run; (run.Gate != nil) != c.works || run.RepeatsUntil.After(time.Now()) != c.marks || s.node.Generations().Record().Superseded() == c.works {
				t.Errorf("%+v: %q, marks until %v", c, s.take(), run.RepeatsUntil)
			}
			s.end(t)
		})
	}
}

type pendingRestore struct{ host.Restorer }

func (pendingRestore) Position() contract.Position { return contract.Position{} }
func (pendingRestore) Supersedes() bool            { return true }
func (pendingRestore) Created() time.Time          { return time.Date(2026, 3, 2, 2, 0, 0, 0, time.UTC) }

func TestRestoredNodesWithoutReportsBeginOneGeneration(t *testing.T) {
	created := pendingRestore{}.Created()
	for _, age := range []time.Duration{time.Hour, 2 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(created.Add(age)))
			s := setStage(t, true, nil, func(_ *stage, o *host.Options) { o.Restorer, o.Election.Unnamed = pendingRestore{}, true })
			s.failover.promote(term7)
			time.Sleep(time.Minute)
			s.expect(t, "resign 7:a")
			want := generation.After(term7.Number, created, generation.Restored)
			if _, r, _ := s.failover.now(); r.Mirror.Term.Number != want {
				t.Errorf("%v after the backup it continues above %v, want %d", age, r.Mirror.Term, want)
			}
			s.end(t)
		})
	}
}

func TestRestoredNodesBeginOneGeneration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setStage(t, true, nil, func(_ *stage, o *host.Options) { o.Restorer = pendingRestore{} })
		begun := fitness.Report{Begins: termAfter(generation.Restored, "b").Number}
		s.failover.know(contract.ElectionPeer{NodeID: "b", Fitness: begun.Encode()})
		s.failover.promote(term7)
		time.Sleep(time.Minute)
		s.expect(t, "resign 7:a")
		if _, r, _ := s.failover.now(); r.Mirror.Term.Number != begun.Begins {
			t.Errorf("it continues above %v, want %d", r.Mirror.Term, begun.Begins)
		}
		s.end(t)
	})
}

func (pendingRestore) Apply(context.Context, contract.CacheSync, contract.Term, *ports.Run) error {
	return nil
}

func TestRestoredMasterMissesOnlyAPredecessorThatHasWorked(t *testing.T) {
	for _, worked := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := setStage(t, true, nil, func(s *stage, o *host.Options) { o.Restorer, s.mirror.empty = pendingRestore{}, true })
			first, before := termAfter(generation.Restored, "b"), term7
			if worked {
				before = first
			}
			begun, term := fitness.Report{Begins: first.Number}, contract.Term{Number: first.Number + 1, Node: "a"}
			s.failover.know(contract.ElectionPeer{NodeID: "b", Fitness: begun.Encode()})
			s.failover.become(contract.RoleReport{Role: contract.RoleMaster, Term: term, Valid: 5 * time.Second, Takeover: &contract.Takeover{After: before}})
			synctest.Wait()
			if gap := s.node.Mirror().Gap(term); (gap != "") != worked {
				t.Errorf("after term %s the gap is %q", before, gap)
			}
			s.end(t)
		})
	}
}

func TestRecordFollowsMembership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setStage(t, true, nil, func(s *stage, _ *host.Options) { s.failover.status.Excluded = "it has been removed" })
		for _, want := range []bool{true, false} {
			time.Sleep(2 * time.Second)
			if got := s.node.Generations().Record().Excluded; got != want {
				t.Errorf("excluded is %v, want %v", got, want)
			}
			s.failover.know()
		}
		s.end(t)
	})
}

func TestRemovalHoldsUntilTheServersAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setStage(t, true, nil, func(s *stage, o *host.Options) {
			o.Lineage.Record.Excluded, s.failover.status = true, contract.ElectionStatus{Role: contract.RoleStarting, Servers: "the servers"}
		})
		if time.Sleep(2 * time.Second); !s.node.Generations().Record().Excluded {
			t.Error("the node is a member again")
		}
		s.end(t)
	})
}

func TestRefusalForTheMasterOfAnotherCluster(t *testing.T) {
	for node, want := range map[string]bool{"a": false, "b": false, "x": true} {
		synctest.Test(t, func(t *testing.T) {
			s := leading(t)
			s.failover.know(contract.ElectionPeer{NodeID: "b"})
			fenced := func(context.Context) error { return component.Fenced(component.Term{Number: 9, Node: node}) }
			producer, _ := s.node.Guard(fakeFactory{producer: fakeProducer{produce: fenced}}).Producer(ports.Spec{})
			err := producer.Produce(t.Context(), fakeBatch{})
			synctest.Wait()
			term, foreign := s.node.Generations().Refusal(t.Context(), contract.Term{})
			if _, again := s.node.Generations().Refusal(t.Context(), term); foreign != want || again {
				t.Errorf("%v: term %v is foreign: %v, and again: %v", err, term, foreign, again)
			}
			s.end(t)
		})
	}
}

package host_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/internal/cluster/reunion"
	"github.com/understudy-ha/understudy/plugins/contract"
)

func masterIn(term, after contract.Term) contract.RoleReport {
	return contract.RoleReport{Role: contract.RoleMaster, Term: term, Valid: time.Hour, Takeover: &contract.Takeover{After: after}}
}

func TestOutrankedMasterHandsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		term := contract.Term{Number: 2, Node: "a"}
		synctest.Wait()
		s.failover.become(masterIn(term, contract.Term{}))
		synctest.Wait()
		s.take()
		s.mirror.master.Store(&contract.MirrorStatus{OutrankedBy: "b", State: contract.MirrorState{Position: contract.Position{Term: term}}})
		time.Sleep(2 * time.Second)
		if happened := strings.Join(s.take(), "\n"); !strings.Contains(happened, "resign 2:a to b") {
			t.Errorf("happened:\n%s", happened)
		}
		s.end(t)
	})
}

func TestEvidenceEndsTheReportOfAGap(t *testing.T) {
	own, other, term := contract.Term{Number: 1, Node: "a"}, contract.Term{Number: 2, Node: "b"}, contract.Term{Number: 3, Node: "a"}
	reunited := []contract.Entry{{MessageID: reunion.Memo, Payload: reunion.Evidence{Term: term.String(), Through: 2}.Payload()}}
	tooOld := []contract.Entry{{MessageID: reunion.Memo, Payload: reunion.Evidence{Term: term.String(), Through: 1}.Payload()}}
	for name, test := range map[string]struct {
		after, sealed, drained contract.Term
		outranked              []contract.Term
		entries                []contract.Entry
		// reported is for the operator. incomplete and missing are for the counters.
		reported, incomplete bool
		missing              uint64
	}{
		"a missing term":              {after: other, sealed: own, reported: true, incomplete: true, missing: 2},
		"a term that was outranked":   {after: other, sealed: own, outranked: []contract.Term{other}},
		"a mirror out of sync":        {after: other, sealed: other, reported: true, incomplete: true},
		"its master has returned":     {after: other, sealed: other, entries: reunited, incomplete: true},
		"the missing one has too":     {after: other, sealed: own, entries: reunited, incomplete: true, missing: 2},
		"only an earlier one has":     {after: other, sealed: own, entries: tooOld, reported: true, incomplete: true, missing: 2},
		"an empty mirror":             {after: own, reported: true, incomplete: true, missing: 1},
		"after a clean stop":          {after: own, drained: own, incomplete: true, missing: 1},
		"a master has led since that": {after: other, drained: own, reported: true, incomplete: true, missing: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := setStage(t, true, nil, func(s *stage, opt *host.Options) {
					opt.Election.Unclean, opt.History.Drained = true, test.drained
					s.mirror.sealed = &contract.Lead{Sealed: contract.Position{Term: test.sealed}, Entries: test.entries}
					s.mirror.master.Store(&contract.MirrorStatus{Outranked: test.outranked})
				})
				synctest.Wait()
				s.failover.become(masterIn(term, test.after))
				synctest.Wait()
				gap, run := s.node.Mirror().Gap(term), s.workload.run
				if run.Gate == nil || (gap != "") != test.reported || run.Incomplete != test.incomplete || run.MissingTerm != test.missing {
					t.Errorf("the gap is %q, incomplete %t, the missing term %d", gap, run.Incomplete, run.MissingTerm)
				}
				s.end(t)
			})
		})
	}
}

func TestNewNodeWaitsBesideAnotherKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		for _, step := range []struct {
			isNew    bool
			otherKey []string
			canLead  bool
		}{{true, []string{"b"}, false}, {false, []string{"b"}, true}, {true, nil, true}} {
			synctest.Wait()
			s.failover.become(contract.RoleReport{Role: contract.RoleStarting, New: step.isNew})
			s.mirror.master.Store(&contract.MirrorStatus{OtherKey: step.otherKey})
			time.Sleep(2 * time.Second)
			if status := s.node.Status(); status.CanLead != step.canLead {
				t.Errorf("%+v: got %t, %q", step, status.CanLead, status.CannotLead)
			}
		}
		s.end(t)
	})
}

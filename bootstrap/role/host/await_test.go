package host_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

// startHook is an agent that hooks the adapter's start, and agrees unless before says otherwise.
type startHook struct {
	*diary
	before func(ctx context.Context) error
}

func (h *startHook) Before(ctx context.Context, at profiler.Joinpoint) error {
	h.note("before %s", at.Transition)
	if h.before != nil {
		return h.before(ctx)
	}
	return nil
}

func (h *startHook) After(_ context.Context, at profiler.Joinpoint, failure error) {
	h.note("after %s, ok=%v", at.Transition, failure == nil)
}

func withAgent(t *testing.T, failover bool, before func(ctx context.Context) error) *stage {
	t.Helper()
	return setStage(t, failover, nil, func(s *stage, opt *host.Options) {
		opt.Election.Preempt, opt.Workload.Hook = true, &startHook{diary: s.diary, before: before}
	})
}

// An agent is asked before the node stands for election, and again when it has been promoted: the answer may be days old.
func TestAgentsAreAskedBeforeAndAfterTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withAgent(t, true, nil)
		s.expect(t, "before start")
		s.failover.promote(term7)
		s.expect(t, "before start", "lead 7:a", "start term=7:a in-flight=1", "after start, ok=true")
		s.end(t)
		s.expect(t, "stop gate-open=true", "follow", "resign 7:a")
	})
	synctest.Test(t, func(t *testing.T) { // one that is never promoted tells so
		s := withAgent(t, true, nil)
		synctest.Wait()
		s.end(t)
		s.expect(t, "before start", "after start, ok=false")
	})
	synctest.Test(t, func(t *testing.T) { // a lone node does not wait
		s := withAgent(t, false, nil)
		s.expect(t, "before start", "start term= in-flight=0", "after start, ok=true")
		s.end(t)
	})
}

// Who is told to stop while an agent takes its time does not begin to work first.
func TestNodeStopsWhileAnAgentIsAsked(t *testing.T) {
	for _, failover := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := withAgent(t, failover, func(ctx context.Context) error { <-ctx.Done(); return nil })
			synctest.Wait()
			s.end(t)
			s.expect(t, "before start", "after start, ok=false")
		})
	}
}

// Whoever does not answer must not be waited for by an elected master, so the node does not stand before.
func TestNodeDoesNotStandBeforeItsAgentsHaveAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer := make(chan struct{})
		s := withAgent(t, true, func(context.Context) error { <-answer; return nil })
		time.Sleep(time.Minute)
		synctest.Wait()
		if _, report, _ := s.failover.now(); report.CanLead || !report.AtRest {
			t.Errorf("the election heard %+v", report)
		}
		close(answer)
		synctest.Wait()
		if _, report, _ := s.failover.now(); !report.CanLead {
			t.Errorf("the election heard %+v", report)
		}
		s.end(t)
	})
}

// A veto that comes while the node stands by is heard when it has been promoted: it opens no gate and gives the role up, with the
// reason, and leaves it to whoever leads then for a while.
func TestVetoAfterThePromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		held := false
		s := withAgent(t, true, func(context.Context) error {
			if held {
				return &contract.VetoError{Reason: "the disk is being replaced"}
			}
			return nil
		})
		s.expect(t, "before start")
		held = true
		s.failover.promote(term7)
		s.expect(t, "before start")
		if _, report, _ := s.failover.now(); report.CanLead || !report.AtRest || report.GateOpen || !strings.Contains(report.Reason, "the disk is being replaced") {
			t.Errorf("the election heard %+v", report)
		}
		if c := s.reported(); len(c) != 1 || c[0].What != host.Promotion || c[0].Term != term7.String() || !strings.Contains(c[0].Promoted.Failed, "the disk is being replaced") {
			t.Errorf("the takeover reports are %+v", c)
		}
		held = false
		s.failover.become(leadsOfB)
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if _, report, _ := s.failover.now(); report.CanLead || !strings.HasSuffix(report.Reason, "or when no node leads") {
			t.Errorf("the election heard %+v", report)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if _, report, _ := s.failover.now(); !report.CanLead {
			t.Errorf("the election heard %+v", report)
		}
		s.end(t)
	})
}

// An agent that hangs just then costs the cluster two seconds, not ten.
func TestAgentThatHangsAfterThePromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hangs := false
		link := host.NewAgentLink("slow", nil, slog.New(slog.DiscardHandler))
		link.Up(beforeAgent{before: func(ctx context.Context, _ profiler.Joinpoint) error {
			if !hangs {
				return nil
			}
			<-ctx.Done()
			return ctx.Err()
		}})
		s := setStage(t, true, nil, func(_ *stage, opt *host.Options) { opt.Workload.Hook = link })
		synctest.Wait()
		hangs = true
		began := time.Now()
		s.workload.starting = func(context.Context) {
			if waited := time.Since(began); waited != 2*time.Second {
				t.Errorf("the work began after %v", waited)
			}
		}
		s.failover.promote(term7)
		time.Sleep(time.Minute)
		s.expect(t, "lead 7:a", "start term=7:a in-flight=1")
		s.end(t)
	})
}

// A failover plugin that wants to be asked about the start, as those of the first release do, is asked once the session has told of the
// promotion, after the other agents, and may refuse.
func TestFailoverPluginIsAskedWhenPromoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refusal error
		s := setStage(t, true, nil, func(s *stage, opt *host.Options) {
			opt.Workload.Hook = &startHook{diary: s.diary}
			opt.Election.Hook = &startHook{diary: s.diary, before: func(context.Context) error { s.note("the election plugin is asked"); return refusal }}
		})
		refusal = &contract.VetoError{Reason: "not here"}
		s.expect(t, "before start")
		s.failover.promote(term7)
		s.expect(t, "before start", "before start", "the election plugin is asked", "after start, ok=false")
		if _, report, _ := s.failover.now(); report.CanLead || !strings.Contains(report.Reason, "not here") {
			t.Errorf("the election heard %+v", report)
		}
		s.end(t)
	})
}

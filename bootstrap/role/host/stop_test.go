package host_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// staleMaster is the report of an election that has promoted this node, but does not vouch for it.
var staleMaster = contract.RoleReport{Role: contract.RoleMaster, Term: term7}

func TestStopBetweenPromotionAndOpeningResigns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		synctest.Wait()
		s.failover.become(staleMaster)
		synctest.Wait()
		s.end(t)
		s.expect(t, "resign 7:a")
	})
}

type slowStart struct{ *fakeWorkload }

func (slowStart) Start(ctx context.Context, _ ports.Run) error {
	<-ctx.Done()
	return ctx.Err()
}

func (slowStart) Stop(context.Context) error { return nil }

func TestStopDuringAStartThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStageWith(t, true, func(w *fakeWorkload) (host.Workload, error) { return slowStart{w}, nil })
		s.failover.promote(term7)
		s.expect(t, "lead 7:a")
		s.end(t)
		s.expect(t, "follow", "resign 7:a")
	})
}

type badClose struct{ *fakeWorkload }

func (badClose) Close(context.Context) error { return errors.New("its server is away") }

// What does not close properly costs neither the next mastership nor a clean end.
func TestBadCloseIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStageWith(t, true, func(w *fakeWorkload) (host.Workload, error) { return badClose{w}, nil })
		s.failover.promote(term7)
		synctest.Wait()
		s.failover.become(contract.RoleReport{Role: contract.RoleStandby})
		synctest.Wait()
		s.take()
		if phase := s.node.Status().Phase; phase != host.PhaseStandby {
			t.Errorf("phase %q", phase)
		}
		s.end(t)
	})
}

// slowClose is a workload that takes a second to close.
type slowClose struct{ *fakeWorkload }

func (slowClose) Close(context.Context) error {
	time.Sleep(time.Second)
	return nil
}

// A standby whose start was vetoed exits cleanly, also if the stop comes while it discards its workload.
func TestStopAfterAVetoIsClean(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		build := func(w *fakeWorkload) (host.Workload, error) { return slowClose{w}, nil }
		s := setStage(t, true, build, func(s *stage, opt *host.Options) {
			opt.Workload.Hook = &startHook{diary: s.diary, before: func(context.Context) error {
				return &contract.VetoError{Reason: "the disk is being replaced"}
			}}
		})
		synctest.Wait()
		s.end(t)
	})
}

func TestUnableDoesNotStand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		built := false
		s := newStageWith(t, true, func(w *fakeWorkload) (host.Workload, error) {
			if built {
				return nil, errors.New("cannot be built again")
			}
			built = true
			return w, nil
		})
		synctest.Wait()
		s.failover.become(staleMaster)
		time.Sleep(time.Minute) // a lease may come as long as the election keeps the role
		s.failover.become(contract.RoleReport{Role: contract.RoleStandby})
		time.Sleep(time.Millisecond)
		synctest.Wait()
		if phase := s.node.Status().Phase; phase != host.PhaseUnable {
			t.Errorf("phase %q", phase)
		}
		if _, report, _ := s.failover.now(); report.CanLead {
			t.Error("unable, and stands for election")
		}
		s.stop()
		if err := <-s.ended; err != nil {
			t.Errorf("stopped with %v", err)
		}
	})
}

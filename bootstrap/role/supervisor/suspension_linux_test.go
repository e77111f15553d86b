package supervisor_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
)

func reaches(t *testing.T, status func() supervisor.Status, state supervisor.State) {
	t.Helper()
	eventually(t, "the program is "+string(state), func() bool { return status().State == state })
}

func TestSuspensionIsNoFailureAndEndsWithTheTerm(t *testing.T) {
	r := newRig(t, "slow", func(o *supervisor.Options) { o.Config.Restart = supervisor.RestartNever })
	l := newLease(time.Hour)
	r.start(t, l)
	for run := 1; run <= 3; run++ {
		r.Resume()
		r.log.await(t, `msg="up `, run)
		r.Suspend(patience)
		reaches(t, r.Status, supervisor.StateSuspended)
		l.renew(time.Hour)
		r.log.await(t, "msg=goodbye", run)
		mustBeGone(t, r.tag)
	}
	if len(r.Failed()) > 0 || r.Status().Restarts != 0 {
		t.Errorf("it counts as a failure: %+v", r.Status())
	}
	mustStop(t, r, patience)
	check(t, r.Start(t.Context(), r.mastership(newLease(time.Hour))))
	r.log.await(t, `msg="up `, 4)
	mustStop(t, r, patience)
}

func TestSuspendedWarmProgramIsPromotedUnlessItHasLostData(t *testing.T) {
	t.Parallel()
	r := newWarmRig(t, func(c *supervisor.Config) { c.Warm.Position = sh("cat position") })
	setPosition := func(text string) { check(t, os.WriteFile(filepath.Join(r.dir, "position"), []byte(text), 0o600)) }
	setPosition("5")
	check(t, r.promote(t, newLease(time.Hour)))
	for i, position := range []string{"5", "4"} {
		r.log.await(t, "msg=promoted", i+1)
		reaches(t, r.Status, supervisor.StatePromoted)
		pid := r.Status().PID
		r.Suspend(patience)
		reaches(t, r.Status, supervisor.StateSuspended)
		if exists(pid) || r.active() != "" || len(r.Failed()) > 0 {
			t.Fatalf("it was not demoted and stopped: %+v", r.Status())
		}
		setPosition(position)
		r.Resume()
	}
	if err := <-r.Failed(); !strings.Contains(err.Error(), "position 4 after its restart, and was at 5") || r.active() != "" {
		t.Errorf("%v; active: %q", err, r.active())
	}
}

func TestWarmProgramStaysSuspendedAfterTheTerm(t *testing.T) {
	t.Parallel()
	r := newWarmRig(t, nil)
	check(t, r.promote(t, newLease(time.Hour)))
	r.Suspend(patience)
	reaches(t, r.Status, supervisor.StateSuspended)
	check(t, r.Stop(t.Context()))
	if err := r.promote(t, newLease(time.Hour)); err == nil || !strings.Contains(r.unready.Load().(string), "program start") {
		t.Errorf("promotion: %v; reason: %s", err, r.unready.Load())
	}
}

package host_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// hangable is a stage whose failover plugin can be killed. What for, and how long after the start, goes into the diary.
func hangable(t *testing.T) *stage {
	t.Helper()
	start := time.Now()
	return setStage(t, true, nil, func(s *stage, opt *host.Options) {
		opt.Election.Kill = func(why string) { s.note("killed after %s: %s", time.Since(start), why) }
	})
}

func (s *stage) sleep(d time.Duration) host.Status {
	time.Sleep(d)
	synctest.Wait()
	return s.node.Status()
}

// A standby whose election hangs would not take over, and looks like any other.
func TestFailoverPluginThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := hangable(t)
		s.sleep(time.Minute + time.Second/2)
		s.failover.hung.Store(true)
		if st := s.sleep(3 * time.Second); st.Mute || !st.CanLead {
			t.Errorf("what is only busy is said to hang: %+v", st)
		}
		if st := s.sleep(3 * time.Second); !st.Mute || st.CanLead || st.CannotLead != "the election plugin does not answer" {
			t.Errorf("nobody is told: %+v", st)
		}
		if _, report, _ := s.failover.now(); !report.CanLead {
			t.Errorf("the plugin is told that the host cannot lead: %q", report.Reason)
		}
		s.expect(t)
		s.sleep(10 * time.Second)
		s.expect(t, "killed after 1m11s: it has not answered for 10s")
		s.sleep(20 * time.Second) // the next one gets its time
		s.expect(t, "killed after 1m31s: it has not answered for 30s")
		s.failover.hung.Store(false)
		if st := s.sleep(2 * time.Second); st.Mute || !st.CanLead {
			t.Errorf("it answers again, and is said to hang: %+v", st)
		}
		s.sleep(time.Minute)
		s.expect(t)
		s.end(t)
	})
}

// The lease of a master may come back if its plugin does, so that is left alone until the gate is shut for good.
func TestFailoverPluginOfAMasterThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := hangable(t)
		s.failover.become(contract.RoleReport{Role: contract.RoleMaster, Term: term7, Valid: 20 * time.Second})
		s.expect(t, "lead 7:a", "start term=7:a in-flight=1")
		s.sleep(time.Second / 2)
		s.failover.hung.Store(true)
		s.sleep(24 * time.Second)
		s.expect(t)
		s.failover.hung.Store(false)
		if st := s.sleep(time.Second); !st.GateOpen || st.Mute {
			t.Errorf("the lease has not come back: %+v", st)
		}
		s.failover.hung.Store(true)
		s.sleep(27 * time.Second)
		s.expect(t, "stop gate-open=false", "follow", "resign 7:a", "killed after 51s: it has not answered for 25s")
		s.failover.hung.Store(false)
		s.end(t)
	})
}

// What the process of a mirror has said last may be heard when its end is known. The next one may have nothing.
func TestLastWordOfAMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		synctest.Wait()
		inSync := contract.MirrorState{InSync: true, Position: contract.Position{Term: term7, Index: 5}}
		s.mirror.state <- inSync
		synctest.Wait()
		if _, report, _ := s.failover.now(); !report.MirrorKnown || !report.MirrorInSync {
			t.Errorf("of a mirror in sync the election hears %+v", report)
		}
		s.node.MirrorDown(errors.New("killed"))
		s.mirror.state <- inSync
		s.node.MirrorUp(&fakeMirror{diary: s.diary, state: make(chan contract.MirrorState)})
		synctest.Wait()
		if _, report, _ := s.failover.now(); !report.CanLead || report.MirrorKnown || report.MirrorInSync || report.Mirror.Index > 0 {
			t.Errorf("of a new mirror that has said nothing yet the election hears %+v", report)
		}
		s.end(t)
	})
}

// A mirror that hangs is replaced, and its last ping given up when the next one is there: that answers.
func TestLastPingOfAMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		s.mirror.hung.Store(true)
		time.Sleep(2 * time.Second) // The ping has gone out.
		s.node.MirrorDown(errors.New("killed"))
		s.node.MirrorUp(&fakeMirror{diary: s.diary, state: make(chan contract.MirrorState)})
		if st := s.sleep(time.Minute); !st.CanLead {
			t.Errorf("the node cannot lead: %s", st.CannotLead)
		}
		s.end(t)
	})
}

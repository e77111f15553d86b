package host_test

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
)

// journal is a log that can be read while it is written.
type journal struct {
	mu   sync.Mutex
	text bytes.Buffer // guarded by mu
}

func (j *journal) Write(line []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(line)
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

// logged is a stage whose log can be read.
func logged(t *testing.T, set func(*stage, *host.Options)) (*stage, *journal) {
	t.Helper()
	text := &journal{}
	return setStage(t, true, nil, func(s *stage, opt *host.Options) {
		opt.Log = slog.New(slog.NewTextHandler(text, nil))
		set(s, opt)
	}), text
}

// The log of a standby says for whom it waits; while nobody leads it says why, loudly, but not all the time.
func TestLogSaysWhoLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, text := logged(t, func(*stage, *host.Options) {})
		says := func(after time.Duration, want string, times int) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if got := strings.Count(text.String(), want); got != times {
				t.Errorf("%d times %q, want %d, in\n%s", got, want, times, text)
			}
		}
		says(time.Second, `msg="listening for a master" at_most=5s`, 1)
		says(0, "nobody leads", 0)
		says(10*time.Second, `level=WARN msg="nobody leads"`, 1)
		says(time.Hour, "nobody leads", 9)
		s.failover.become(leadsOfB)
		says(time.Hour, `msg="another node leads" master=b master_term=8:b`, 1)
		says(0, "nobody leads", 9)
		s.end(t)
	})
}

// A workload that does not start is one error in the log, and status knows it after the next attempt has begun.
func TestSetbackIsToldOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, text := logged(t, func(s *stage, _ *host.Options) { s.workload.startErr = errors.New("no such directory") })
		s.failover.promote(term7)
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if got := strings.Count(text.String(), "level=ERROR"); got != 1 {
			t.Errorf("%d errors in\n%s", got, text)
		}
		if st := s.node.Status(); st.Phase != host.PhaseStandby || !strings.Contains(st.Setback, "no such directory") || st.SetbackAge != 5*time.Second {
			t.Errorf("phase %q, setback %q %s ago", st.Phase, st.Setback, st.SetbackAge)
		}
		s.end(t)
	})
}

// An operator who restarts the failover plugin of a standby has done nothing wrong, and the node stands for election as soon as the next one
// is there, however often that happens.
func TestPluginOfAStandbyIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, text := logged(t, func(*stage, *host.Options) {})
		synctest.Wait()
		for range 20 {
			time.Sleep(5 * time.Minute)
			s.node.FailoverDown(errors.New("replaced"))
			synctest.Wait()
			s.failover = newFakeFailover(s.diary)
			s.failover.gateOpen = func() bool { return s.node.Status().GateOpen }
			s.node.FailoverUp(s.failover)
			synctest.Wait()
			if _, report, _ := s.failover.now(); !report.CanLead {
				t.Fatalf("the new plugin heard %+v", report)
			}
		}
		s.failover.promote(term7)
		s.expect(t, "lead 7:a", "start term=7:a in-flight=1")
		if log := text.String(); strings.Contains(log, "level=ERROR") {
			t.Error(log)
		}
		s.end(t)
	})
}

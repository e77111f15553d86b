package host_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// Learn implements contract.PeerLearner. It fails when it hears of a node called busy.
func (m *fakeMirror) Learn(_ context.Context, addresses []string) error {
	m.diary.note("learn %s", strings.Join(addresses, " "))
	if addresses[0] == "busy" {
		return errors.New("busy")
	}
	return nil
}

// TestMirrorsAreIntroduced: the election hears where this mirror is, and the mirror hears where the others are, each time that
// changes; not that they have gone, because an election that was started anew says that, too.
func TestMirrorsAreIntroduced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, true)
		s.mirror.state <- contract.MirrorState{Address: "192.0.2.1:4711"}
		synctest.Wait()
		if _, report, _ := s.failover.now(); report.MirrorAddress != "192.0.2.1:4711" {
			t.Errorf("the election hears %+v", report)
		}
		s.take()
		for _, step := range []struct {
			mirrors []string
			want    []string
		}{
			{[]string{"192.0.2.2:4711"}, []string{"learn 192.0.2.2:4711"}},
			{[]string{"192.0.2.2:4711"}, nil},
			{nil, nil},
			{[]string{"192.0.2.2:4711"}, nil},
			{[]string{"192.0.2.2:4712", "192.0.2.3:4711"}, []string{"learn 192.0.2.2:4712 192.0.2.3:4711"}},
			{[]string{"busy"}, []string{"learn busy"}},
		} {
			s.failover.become(contract.RoleReport{Role: contract.RoleStandby, Mirrors: step.mirrors})
			s.expect(t, step.want...)
		}
		time.Sleep(300 * time.Millisecond) // until it is told again
		s.expect(t, "learn busy")
		s.end(t)
	})
}

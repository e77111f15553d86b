package host_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// TestStopWaitsForACopy: a standby that was started a moment ago is still receiving the messages that only the master has. The master waits for it,
// and not for longer than a stop may take; without such a standby it ends at once.
func TestStopWaitsForACopy(t *testing.T) {
	connected, inSync := contract.MirrorPeer{NodeID: "b", Connected: true}, contract.MirrorPeer{NodeID: "c", Connected: true, InSync: true}
	for name, test := range map[string]struct {
		messages uint64
		standbys []contract.MirrorPeer
		// copied is after how long b has everything; 0: never.
		copied, took time.Duration
	}{
		"a standby receives them":       {1, []contract.MirrorPeer{connected}, 3 * time.Second, 3 * time.Second},
		"a standby that hangs":          {1, []contract.MirrorPeer{connected}, 0, time.Minute},
		"another standby has them":      {1, []contract.MirrorPeer{connected, inSync}, 0, 0},
		"there is no standby":           {1, []contract.MirrorPeer{{NodeID: "b"}}, 0, 0},
		"there is nothing to be copied": {0, []contract.MirrorPeer{connected}, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t, true)
				synctest.Wait()
				s.failover.promote(term7)
				synctest.Wait()
				s.mirror.master.Store(&contract.MirrorStatus{Entries: test.messages, Peers: test.standbys})
				if test.copied > 0 {
					time.AfterFunc(test.copied, func() {
						s.mirror.master.Store(&contract.MirrorStatus{Entries: test.messages, Peers: []contract.MirrorPeer{inSync}})
					})
				}
				began := time.Now()
				s.end(t)
				if took := time.Since(began); took < test.took || took > test.took+100*time.Millisecond {
					t.Errorf("the stop took %s, want %s", took, test.took)
				}
			})
		})
	}
}

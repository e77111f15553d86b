package control

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// pausedElection is paused. The other node confirms the pause at the time from.
type pausedElection struct {
	contract.Failover
	from time.Time
}

func (e pausedElection) Status(context.Context) (contract.ElectionStatus, error) {
	if time.Now().Before(e.from) {
		return contract.ElectionStatus{Paused: true, Unconfirmed: []contract.HeardAge{{NodeID: "b"}}}, nil
	}
	return contract.ElectionStatus{Paused: true}, nil
}

// A pause waits for all confirmations, but not for an unreachable node.
func TestPauseIsConfirmed(t *testing.T) {
	for after, want := range map[time.Duration]int{0: 0, 300 * time.Millisecond: 0, time.Hour: 1} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			s, err := waitUntilConfirmed(t.Context(), pausedElection{from: began.Add(after)}, time.Second)
			if err != nil || !s.Paused || len(s.Unconfirmed) != want {
				t.Errorf("confirmed after %v: %+v, %v", after, s, err)
			}
			if took, most := time.Since(began), min(after, 2*time.Second); took != most {
				t.Errorf("confirmed after %v: it has waited %v, want %v", after, took, most)
			}
		})
	}
}

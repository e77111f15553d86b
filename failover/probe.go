package failover

import (
	"context"
	"sync"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/failover/liveness"
)

// prober carries out election.Probe in the background.
type prober struct {
	dial    liveness.Dialer
	clock   Clock
	reached chan election.Reached // capacity 1
	running sync.WaitGroup
}

// probe connects to the election's port of the master. A refusal counts as no answer, because that process has exited.
//
//nolint:contextcheck // a probe outlives the event that caused it
func (p *prober) probe(address string, probe election.Probe) {
	if _, err := ParseAddress(address); err != nil {
		return
	}
	p.running.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), probe.Timeout)
		defer cancel()
		conn, err := p.dial(ctx, address)
		if err != nil {
			return
		}
		_ = conn.Close()
		select {
		case p.reached <- election.Reached{At: p.clock(), Term: probe.Term}:
		default: // an earlier answer is still unread
		}
	})
}

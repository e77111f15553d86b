package failover

import (
	"context"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
)

func TestOnlyAnAcceptedProbeCounts(t *testing.T) {
	t.Parallel()
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		switch address {
		case "127.0.0.1:2":
			return nil, syscall.ECONNREFUSED
		case "127.0.0.1:3":
			<-ctx.Done()
			return nil, ctx.Err()
		}
		silent, _ := net.Pipe()
		return silent, nil
	}
	for address, want := range map[string]int{"127.0.0.1:1": 1, "127.0.0.1:2": 0, "127.0.0.1:3": 0, "name:1": 0, "": 0} {
		p := prober{dial: dial, clock: SystemClock(), reached: make(chan election.Reached, 1)}
		p.probe(address, election.Probe{Timeout: time.Millisecond})
		if p.running.Wait(); len(p.reached) != want {
			t.Errorf("%q: %d answers, want %d", address, len(p.reached), want)
		}
	}
}

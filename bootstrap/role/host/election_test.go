package host_test

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// counting counts the reports that an election gets.
type counting struct {
	*fakeFailover
	reports atomic.Int64
}

func (c *counting) Session(ctx context.Context, reports <-chan contract.HostReport, send func(contract.RoleReport) error) error {
	ctx, cancel := context.WithCancel(ctx)
	counted := make(chan contract.HostReport)
	var passing sync.WaitGroup
	defer passing.Wait()
	defer cancel()
	passing.Go(func() {
		for {
			select {
			case r := <-reports:
				c.reports.Add(1)
				select {
				case counted <- r:
				case <-ctx.Done():
					return
				}
			case <-ctx.Done():
				return
			}
		}
	})
	return c.fakeFailover.Session(ctx, counted, send)
}

// TestReports: a master has a lease to renew and reports four times per delay, a standby once, both a thirty-second of the delay early;
// with a delay of some milliseconds both report each 10 ms.
func TestReports(t *testing.T) {
	for delay, want := range map[time.Duration][2]int64{time.Second: {103, 413}, 20 * time.Millisecond: {200, 200}} {
		synctest.Test(t, func(t *testing.T) {
			w := &fakeWorkload{diary: &diary{}}
			f := &counting{fakeFailover: newFakeFailover(w.diary)}
			start := time.Now()
			node := host.New(host.Options{
				NodeID: "a", Cluster: "c", Part: host.Candidate, Log: slog.New(slog.DiscardHandler), Now: time.Now,
				Clock:    func() time.Duration { return time.Since(start) },
				Election: host.ElectionOptions{Delay: delay},
				Workload: host.WorkloadOptions{ID: "orders", StopTimeout: time.Minute, Build: func() (host.Workload, error) { return w, nil }},
			})
			f.gateOpen = func() bool { return node.Status().GateOpen }
			node.FailoverUp(f)
			ctx, cancel := context.WithCancel(t.Context())
			ran := make(chan error, 1)
			go func() { ran <- node.Run(ctx) }()
			for i, role := range []string{"standby", "master"} {
				if role == "master" {
					f.promote(term7)
				}
				time.Sleep(5 * delay) // in the bubble
				before := f.reports.Load()
				time.Sleep(100 * delay)
				if n := f.reports.Load() - before; n < want[i]-1 || n > want[i]+1 {
					t.Errorf("delay %v: a %s reports %d times in 100 delays, want %d", delay, role, n, want[i])
				}
			}
			cancel()
			if err := <-ran; err != nil {
				t.Error(err)
			}
		})
	}
}

package mirror

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"

	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// followAddress keeps the mirror's port at this machine's address until ctx ends. advertised is empty if cachesync.listen fixes the address.
func (r *running) followAddress(ctx context.Context, config Config, advertised string, log *slog.Logger) {
	address, err := netip.ParseAddr(advertised)
	if err != nil {
		return
	}
	failover.AddressFollower{
		Address: address, Log: log.With("listener", "mirror"),
		Locate: func() (netip.Addr, error) { //nolint:contextcheck // name lookups have their own timeout
			_, advertised, err := config.place()
			return advertised, err
		},
		Move: func(to netip.Addr) error {
			if err := r.hub.Move(to); err != nil {
				return err
			}
			next := make(chan struct{})
			close(*r.moved.Swap(&next))
			return nil
		},
	}.Run(ctx)
}

// watch reports each change of the replicator's state, and repeats the last state when the address in it has changed.
func (r *running) watch(ctx context.Context, changed func(contract.MirrorState)) error {
	var (
		mu        sync.Mutex // guards last, and serialises the calls of changed
		last      *cluster.MirrorState
		repeating sync.WaitGroup
	)
	ctx, cancel := context.WithCancel(ctx)
	defer repeating.Wait()
	defer cancel()
	moved := r.moved.Load()
	repeating.Go(func() {
		for {
			select {
			case <-*moved:
			case <-ctx.Done():
				return
			}
			moved = r.moved.Load()
			mu.Lock()
			if last != nil {
				changed(r.state(*last))
			}
			mu.Unlock()
		}
	})
	return r.replicator.Watch(ctx, func(s cluster.MirrorState) {
		mu.Lock()
		defer mu.Unlock()
		last = &s
		changed(r.state(s))
	})
}

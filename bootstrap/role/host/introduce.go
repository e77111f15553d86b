package host

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// Without multicast the mirrors cannot discover each other, so the election distributes their addresses. The host sends its mirror's
// address in each host report, receives the other addresses in the role reports, and relays them to its mirror.

// relayAddresses sends the mirror the addresses of the other mirrors, until ctx ends.
func (l *MirrorLink) relayAddresses(ctx context.Context, plugin contract.CacheSync) {
	learner, serves := plugin.(contract.PeerLearner)
	if !serves {
		return
	}
	for {
		addresses, changed := l.election.mirrors.get()
		if len(addresses) > 0 {
			if err := learner.Learn(ctx, addresses); err != nil {
				if errors.Is(err, contract.ErrNotServed) || !l.pauseRelay(ctx, err) {
					return
				}
				continue
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// mirrorAddresses are those of the other nodes' mirrors.
type mirrorAddresses struct {
	mu      sync.Mutex
	known   []string
	changed chan struct{}
}

// get returns the addresses, and a channel that is closed when they change.
func (m *mirrorAddresses) get() ([]string, <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.known, m.changed
}

// learn records the peer addresses that the election reports. A restarted election plugin reports none at first, so the earlier addresses
// are kept.
func (m *mirrorAddresses) learn(addresses []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(addresses) == 0 || slices.Equal(addresses, m.known) {
		return
	}
	m.known = addresses
	close(m.changed)
	m.changed = make(chan struct{})
}

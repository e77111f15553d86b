package host

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// Where there is no multicast the mirrors of the nodes do not find each other. The election knows every node, so the address of
// this one's mirror goes to it with the reports; those of the others come back with the roles, and go on to the mirror here.

// relayAddresses tells the mirror where the others are, until ctx ends.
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

// learn takes the addresses that the election knows. An election plugin that was just restarted knows none yet, so the earlier addresses stay.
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

package bridgetest

import (
	"context"
	"sync"

	"github.com/understudy-ha/understudy/plugins/component"
)

// StateHost is a host whose saved state outlasts a consumer. Like a node's host, it is safe for concurrent use.
type StateHost struct {
	component.Standalone
	mu    sync.Mutex
	state string
}

// LoadState returns what was saved last.
func (h *StateHost) LoadState(context.Context) (string, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.state, nil
}

// SaveState replaces the state.
func (h *StateHost) SaveState(_ context.Context, state string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.state = state
	return nil
}

// Package opening limits how long components wait for their servers while they open.
//
// A component tries its server in Open, so that a refused login fails the start. Components open one after another, and no workflow
// receives before all are open. So a server that does not answer must delay a takeover once, not once for each of its components.
package opening

import (
	"context"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// skipFor is how long no component waits for a server after it has not answered in time.
const skipFor = 30 * time.Second

// timeouts has, by server, the time when a component last waited for it in vain.
type timeouts struct {
	mu   sync.Mutex
	last map[string]time.Time
}

// Attempt returns the context for a component's first attempt to reach a server. It ends after limit, or at once if the server has just
// timed out for another component in the scope. The component then connects in the background. Call done when the attempt is over.
func Attempt(ctx context.Context, scope *component.Scope, server string, limit time.Duration) (_ context.Context, done func()) {
	t := component.Shared(scope, func() *timeouts { return &timeouts{last: map[string]time.Time{}} })
	t.mu.Lock()
	last, timedOut := t.last[server]
	t.mu.Unlock()
	if timedOut && time.Since(last) < skipFor {
		return context.WithTimeout(ctx, 0)
	}
	deadline := time.Now().Add(limit)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	return ctx, func() {
		cancel()
		if now := time.Now(); !now.Before(deadline) { // a socket can report the timeout before the context does
			t.mu.Lock()
			defer t.mu.Unlock()
			t.last[server] = now
		}
	}
}

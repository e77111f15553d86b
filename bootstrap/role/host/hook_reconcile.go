package host

import (
	"context"
	"errors"
	"time"
)

// errSuperseded cancels the run of a hook whose role is no longer the current one.
var errSuperseded = errors.New("the role has changed")

// reconcile runs the hook for the latest event: at once when there is a new one, and otherwise HookConfig.Reconcile after the last run began. It
// returns after the run for the end of the node.
func (h *hooks) reconcile(ctx context.Context) {
	for {
		running, cancel := context.WithCancelCause(ctx)
		h.mu.Lock()
		select {
		case <-h.wakeUp: // The signal is for the event that is read below.
		default:
		}
		event, ended := h.last, h.ended
		h.queue, h.supersede = nil, cancel
		h.mu.Unlock()

		again := time.After(h.cfg.Reconcile)
		h.exec(running, event)
		cancel(nil)
		if ended {
			return
		}
		select {
		case <-again:
		case <-h.wakeUp:
		}
	}
}

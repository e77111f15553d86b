//go:build unix

package supervisor

import (
	"context"
	"errors"

	"github.com/understudy-ha/understudy/bootstrap/role/floating"
	"github.com/understudy-ha/understudy/internal/boottime"
)

// serveRole is the shim that gives up the role for a host that is frozen or has crashed: it removes the floating addresses, and runs the
// role hook.
func serveRole(s *shim) error {
	var plan cleanup
	for deadline := forever; ; {
		if err := s.alarm.set(deadline); err != nil {
			return err
		}
		select {
		case o, ok := <-s.orders:
			switch {
			case !ok:
				err := floating.Remove(plan.Addresses)
				s.release() // the next master need not wait for the hook
				return errors.Join(err, plan.Crashed.run())
			case o.Op == opEnd:
				return nil
			case o.Op == opLimit && o.Cleanup != nil:
				plan, deadline = *o.Cleanup, before(o.Until, s.setup.Margin/2)
			}
		case <-s.alarm.ring:
			if boottime.Now() < deadline {
				continue // it rang for an earlier deadline
			}
			deadline = forever
			expired := event{Ev: evExpired}
			if err := errors.Join(floating.Remove(plan.Addresses), plan.Expired.run()); err != nil {
				expired.Text = err.Error()
			}
			s.report(expired)
		}
	}
}

// run does nothing if h is nil.
func (h *Hook) run() error {
	if h == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), h.Timeout)
	defer cancel()
	return runCommand(ctx, h.Command, "", h.Env, nil)
}

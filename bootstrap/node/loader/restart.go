package loader

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// ErrReplaced is passed to Hooks.Down for a plugin that Restart replaces.
var ErrReplaced = errors.New("restarted by an operator")

// replaceGrace is how long a plugin that is replaced may take to finish what it has under way.
const replaceGrace = 10 * time.Second

// request is an order to restart; the zero value is none.
type request struct{ done chan error }

// answer reports the outcome to the caller that ordered the restart.
func (r request) answer(err error) {
	if r.done != nil {
		r.done <- err
	}
}

// Restart upgrades a plugin: Run replaces it with a new process of the file that is now in the lib folder. The new process is verified and
// started first, so a file that cannot run leaves the old one running. Then the old one is shut down, and Hooks.Down and Hooks.Up are
// called. A plugin that is down or suspended is started at once, with a new restart budget. Restart returns when the plugin works or has
// failed to start. ctx limits only the wait, not the restart.
func (s *Supervisor) Restart(ctx context.Context) error {
	order := request{done: make(chan error, 1)}
	select {
	case s.requests <- order:
	case <-s.ended:
		return fmt.Errorf("plugin %s: it is no longer supervised", s.name)
	case <-ctx.Done():
		return fmt.Errorf("plugin %s: it is being started just now, and was not restarted: %w", s.name, context.Cause(ctx))
	}
	select {
	case err := <-order.done:
		return err
	case <-s.ended:
		select {
		case err := <-order.done:
			return err
		default:
			return fmt.Errorf("plugin %s: the node was stopped meanwhile", s.name)
		}
	case <-ctx.Done():
		return fmt.Errorf("plugin %s: the restart has begun, and continues: %w", s.name, context.Cause(ctx))
	}
}

// replace implements Restart. An error means that no plugin is running now.
func (s *Supervisor) replace(ctx context.Context, order request, old *Plugin) error {
	next, err := s.launch(ctx)
	if err == nil {
		if err = next.canReplace(old); err == nil && s.hooks.Accept != nil {
			err = s.hooks.Accept(ctx, next)
		}
		if err != nil {
			next.discard()
		}
	}
	if err != nil {
		order.answer(fmt.Errorf("%w\nthe running plugin continues", err))
		return nil
	}
	s.down(nil)
	s.hooks.Down(ErrReplaced)
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), replaceGrace)
	stopped := old.Stop(ending)
	cancel()
	if err := s.hooks.Up(ctx, next); err != nil {
		next.discard()
		err = fmt.Errorf("plugin %s: started, but it cannot be used: %w", s.name, err)
		s.failed(err)
		order.answer(err)
		return err
	}
	s.up(next)
	if stopped != nil {
		// The new process works. The old one's unclean exit is only for the caller's log.
		next.process.logger.Warn("the replaced process did not end in order", "error", stopped)
	}
	order.answer(nil)
	return nil
}

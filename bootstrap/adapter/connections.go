package adapter

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/internal/redact"
)

// Connector is a Consumer or a Producer that connects by itself, and makes its callers wait until it is connected. It is found by
// assertion: other components fail while they have no connection.
type Connector interface {
	// Unconnected returns why there is no connection; nil if there is one, or before the first attempt. It may be called at any time.
	Unconnected() error
}

// MissingConnection returns Unconnected of a component that is a Connector, and nil for any other. Wrappers of components use it.
func MissingConnection(component any) error {
	if c, ok := component.(Connector); ok {
		return c.Unconnected()
	}
	return nil
}

// ErrNotSent is what Producer.Produce returns if it has waited for its receiver until Stopping ended, and another produce of the
// same message does no harm: nothing of it was sent, or the receiver recognises a repeat.
var ErrNotSent = errors.New("nothing was sent before the workflow stopped")

// stoppingKey is the key of Stopping in the context of a produce.
type stoppingKey struct{}

// Stopping returns a context for a Producer that waits for a connection. It ends when the workflow begins to stop, so that the next
// master can have the message at once. ctx ends later, since a stop waits for what has been sent. Stopping never ends if no other node
// would get the message.
func Stopping(ctx context.Context) context.Context {
	if stopping, ok := ctx.Value(stoppingKey{}).(context.Context); ok {
		return stopping
	}
	return context.Background()
}

// watchEvery is how often connections are checked. A connection that is missing for longer is logged.
const watchEvery = time.Second

// connection is a component of a workflow that connects by itself.
type connection struct {
	Connector
	at string
	// since is when it was found missing, zero if it is there.
	since  time.Time
	logged bool
}

// connections returns the Connectors among a workflow's own components.
func (w *workflow) connections() []*connection {
	var found []*connection
	add := func(component any, at string) {
		if c, ok := component.(Connector); ok {
			found = append(found, &connection{Connector: c, at: at})
		}
	}
	add(w.consumer, w.cfg.Consumer.ID)
	add(w.producer.Producer, w.cfg.Producer.ID)
	if w.cfg.OnError.hasProducer() {
		add(w.errorPolicy.handlers[0].producer.Producer, w.cfg.OnError.Spec.ID)
	}
	return found
}

// watchConnections reports missing connections, in the status and in the log, until ctx ends.
func (l *loop) watchConnections(ctx context.Context) {
	connections := l.workflow.connections()
	if len(connections) == 0 {
		return
	}
	c := l.workflow.counters
	defer c.unconnected.Store(nil)
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		var missing *Unconnected
		for _, part := range connections {
			if u := l.checkConnection(part); u != nil && missing == nil {
				missing = u
			}
		}
		c.unconnected.Store(missing)
	}
}

func (l *loop) checkConnection(c *connection) *Unconnected {
	err := c.Unconnected()
	switch {
	case err == nil && c.logged:
		l.workflow.log.Info("connected again", "step", c.at, "after", time.Since(c.since).Round(time.Second))
		fallthrough
	case err == nil:
		c.since, c.logged = time.Time{}, false
		return nil
	case c.since.IsZero():
		c.since = time.Now()
	case !c.logged:
		c.logged = true
		l.workflow.log.Warn("there is no connection; the workflow waits for it", "step", c.at, "since", c.since.Format(time.RFC3339), "error", err)
	}
	return &Unconnected{Step: c.at, Since: c.since, Error: redact.ErrorText(err)}
}

// outOfTime is the failure of a produce that has taken longer than retry.timeout.
func outOfTime(p Producer, limit time.Duration) error {
	err := fmt.Errorf("not produced within %s, which is retry.timeout", limit)
	if why := MissingConnection(p); why != nil {
		err = fmt.Errorf("%w: no connection: %w", err, why)
	}
	return err
}

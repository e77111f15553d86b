package adapter

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Connector is a Consumer or a Producer that connects by itself, and lets whoever uses it wait until it has. It is found by
// assertion: others fail while they have no connection.
type Connector interface {
	// Unconnected returns why there is no connection, nil if there is one or nobody has tried yet. It may be called at any time.
	Unconnected() error
}

// MissingConnection asks a component that may be a Connector, for whoever wraps it.
func MissingConnection(component any) error {
	if c, ok := component.(Connector); ok {
		return c.Unconnected()
	}
	return nil
}

// ErrNotSent is what Producer.Produce returns if it has waited for its receiver until Stopping ended, and another produce of the
// same message does no harm: nothing of it was sent, or the receiver recognises a repeat.
var ErrNotSent = errors.New("nothing was sent before the workflow stopped")

// stoppingKey is that of Stopping in the context of a produce.
type stoppingKey struct{}

// Stopping is for a Producer that waits for a connection: it ends when the workflow stops, which is earlier than ctx, as what
// has been sent is waited for. Whoever leads next may then have the message at once. It never ends if nobody else would have it.
func Stopping(ctx context.Context) context.Context {
	if stopping, ok := ctx.Value(stoppingKey{}).(context.Context); ok {
		return stopping
	}
	return context.Background()
}

// watchEvery is how often connections are looked at. One that is missing for longer is worth a line in the log.
const watchEvery = time.Second

// connection is a component of a workflow that connects by itself.
type connection struct {
	Connector
	at string
	// since is when it was found missing, zero if it is there.
	since  time.Time
	logged bool
}

// connections are those of a workflow's own components.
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

// watchConnections says which of them are missing, in the status and in the log, until ctx ends.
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
	return &Unconnected{Step: c.at, Since: c.since, Error: err.Error()}
}

// outOfTime is the failure of a produce that has taken longer than retry.timeout.
func outOfTime(p Producer, limit time.Duration) error {
	err := fmt.Errorf("not produced within %s, which is retry.timeout", limit)
	if why := MissingConnection(p); why != nil {
		err = fmt.Errorf("%w: no connection: %w", err, why)
	}
	return err
}

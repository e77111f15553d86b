package worker

import (
	"context"
	"log/slog"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/internal/redact"
)

// watchEvery is how often connections are checked. A connection that is missing for longer is logged.
const watchEvery = time.Second

// connection is a component of a workflow that connects by itself.
type connection struct {
	ports.Connector
	at string
	// since is when it was found missing, zero if it is there.
	since  time.Time
	logged bool
}

// connections returns the Connectors among a workflow's own components.
func (w *Workflow) connections() []*connection {
	var found []*connection
	add := func(component any, at string) {
		if c, ok := component.(ports.Connector); ok {
			found = append(found, &connection{Connector: c, at: at})
		}
	}
	add(w.Consumer, w.Policy.Consumer)
	add(w.Producer.Producer, w.Producer.ID)
	if w.Config.OnError.HasProducer() {
		add(w.OnErrors[0].Producer, w.OnErrors[0].ID)
	}
	return found
}

// watchConnections reports missing connections, in the status and in the log, until ctx ends.
func watchConnections(ctx context.Context, w *Workflow) {
	connections := w.connections()
	if len(connections) == 0 {
		return
	}
	defer w.Stats.SetUnconnected(nil)
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		var missing *stats.Unconnected
		for _, part := range connections {
			if u := part.check(w.Log); u != nil && missing == nil {
				missing = u
			}
		}
		w.Stats.SetUnconnected(missing)
	}
}

func (c *connection) check(log *slog.Logger) *stats.Unconnected {
	err := c.Unconnected()
	switch {
	case err == nil && c.logged:
		log.Info("connected again", "step", c.at, "after", time.Since(c.since).Round(time.Second))
		fallthrough
	case err == nil:
		c.since, c.logged = time.Time{}, false
		return nil
	case c.since.IsZero():
		c.since = time.Now()
	case !c.logged:
		c.logged = true
		log.Warn("there is no connection; the workflow waits for it", "step", c.at, "since", c.since.Format(time.RFC3339), "error", err)
	}
	return &stats.Unconnected{Step: c.at, Since: c.since, Error: redact.ErrorText(err)}
}

package worker

import (
	"context"
	"log/slog"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/internal/redact"
)

// watchEvery is how often connections are checked. A connection that is missing for longer is logged.
const watchEvery = time.Second

// noticeWithin is how long a restarted component may take to find that its server is still down.
const noticeWithin = 15 * time.Second

// connection is a component of a workflow that connects by itself.
type connection struct {
	unconnected func() error
	at          string
	// since is when it was found missing, zero if it is there.
	since  time.Time
	logged bool
}

// connections returns those of a workflow's own components.
func (w *Workflow) connections() []*connection {
	found := []*connection{{unconnected: w.Consumer.Unconnected, at: w.Policy.Consumer}, {unconnected: w.Producer.Unconnected, at: w.Producer.ID}}
	if w.Config.OnError.HasProducer() {
		found = append(found, &connection{unconnected: w.OnErrors[0].Unconnected, at: w.OnErrors[0].ID})
	}
	return found
}

// watchConnections reports missing connections, in the status and in the log, until ctx ends.
func watchConnections(ctx context.Context, w *Workflow) {
	connections := w.connections()
	before, began := w.Stats.ResumeOutage(), time.Now()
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
			since := time.Now()
			if before != nil && before.Step == part.at && since.Sub(began) < noticeWithin {
				since = before.Since
			}
			if u := part.check(w.Log, since); u != nil && missing == nil {
				missing = u
			}
		}
		w.Stats.SetUnconnected(missing)
	}
}

// check takes the beginning of an outage that it finds now.
func (c *connection) check(log *slog.Logger, since time.Time) *stats.Unconnected {
	err := c.unconnected()
	switch {
	case err == nil && c.logged:
		log.Info("the step works again", "step", c.at, "after", time.Since(c.since).Round(time.Second))
		fallthrough
	case err == nil:
		c.since, c.logged = time.Time{}, false
		return nil
	case c.since.IsZero():
		c.since = since
	case !c.logged:
		c.logged = true
		log.Warn("a step is unable to work; the workflow waits for it", "step", c.at, "since", c.since.Format(time.RFC3339), "error", err)
	}
	return &stats.Unconnected{Step: c.at, Since: c.since, Error: redact.ErrorText(err)}
}

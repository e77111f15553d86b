package jetstream

import (
	"context"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// measureInterval is how often the server is asked for the backlog.
const measureInterval = 2 * time.Second

// Backlog returns how many messages the server has not delivered to the durable consumer yet. Their age is unknown: the server reports it
// only together with a message's content.
func (c *Consumer) Backlog() (component.Backlog, bool) {
	if backlog := c.backlog.Load(); backlog != nil {
		return *backlog, true
	}
	return component.Backlog{}, false
}

// measure updates the backlog until the puller ends. There is no measurement while the server does not answer.
func (c *Consumer) measure(p *puller) {
	defer c.backlog.Store(nil)
	for {
		c.backlog.Store(p.pending())
		select {
		case <-p.ended.Done():
			return
		case <-time.After(measureInterval):
		}
	}
}

func (p *puller) pending() *component.Backlog {
	if p.conn.connected() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(p.ended, p.conn.config.Timeout)
	defer cancel()
	ctx, done := p.conn.while(ctx)
	defer done()
	source, err := p.conn.current.Load().js.Consumer(ctx, p.config.Stream.Name, p.config.Durable) // p.source is not safe for concurrent use
	if err != nil {
		return nil
	}
	return &component.Backlog{Messages: int64(source.CachedInfo().NumPending)}
}

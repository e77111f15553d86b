package adapter

import (
	"context"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// Concluded is what has become of messages in flight that another node had finished.
type Concluded struct {
	// Dropped are the messages that no receiver has got from this node. Nothing more is done for them.
	Dropped []string
	// Twice are the messages that a receiver may have got from this node, too.
	Twice []string
	// Pending are the messages whose workers have not stopped yet.
	Pending []string
}

// FinishedElsewhere ends messages in flight that another node has finished before this node learnt of it. No worker begins with them, a
// worker that has one is interrupted, and each is done for the mirror and for its source. It returns when all of their workers have
// stopped, or ctx ends. An error names the messages that could not be ended; they are in none of the lists.
func (a *Adapter) FinishedElsewhere(ctx context.Context, node string, ids []string) (Concluded, error) {
	r := a.current.Load()
	if r == nil {
		return Concluded{}, ErrNotRunning
	}
	c := conclusion{adapter: a, node: node}
	// All orders come first, so that no worker begins with one message while the drop of another is awaited.
	var all []concluding
	for _, id := range ids {
		if ports.IsMark(id) {
			continue // it is no message
		}
		order, _ := r.Table.OrderDrop(id, &inflight.Drop{DropOrder: finishedBy(node)})
		all = append(all, concluding{id: id, order: order})
	}
	// Messages without a worker come next, so that a slow worker does not delay them.
	now, cancel := context.WithCancel(ctx)
	cancel()
	for _, m := range c.drop(ctx, c.drop(now, all)) {
		c.out.Pending = append(c.out.Pending, m.id)
	}
	return c.out, errors.Join(c.errs...)
}

// concluding is one such message, with the order for its worker.
type concluding struct {
	id    string
	order *inflight.Drop
}

// conclusion gathers the results of FinishedElsewhere.
type conclusion struct {
	adapter *Adapter
	node    string
	out     Concluded
	errs    []error
}

// drop drops messages, and returns those whose workers have not stopped when ctx ends.
func (c *conclusion) drop(ctx context.Context, all []concluding) (pending []concluding) {
	for _, m := range all {
		d, err := c.adapter.Drop(ctx, m.id, finishedBy(c.node))
		switch {
		case errors.Is(err, ErrNoSuchInFlight) && m.order.Result != nil:
			d = *m.order.Result // its worker has dropped it already
		case errors.Is(err, ErrNoSuchInFlight):
			c.adapter.log.Warn("a message was finished here before it was known that another node had finished it: a possible duplicate",
				"message-id", m.id, "finished-by", c.node)
			d.PossibleDuplicate = true
		case err != nil:
			c.errs = append(c.errs, fmt.Errorf("message %s, which node %s has finished: %w", m.id, c.node, err))
			continue
		}
		switch {
		case d.Pending:
			pending = append(pending, m)
		case d.PossibleDuplicate:
			c.out.Twice = append(c.out.Twice, m.id)
		default:
			c.out.Dropped = append(c.out.Dropped, m.id)
		}
	}
	return pending
}

func finishedBy(node string) DropOrder {
	return DropOrder{Force: true, Mirrored: true, FinishedBy: node}
}

package adapter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
)

// Concluded is what has become of messages in flight that another node had finished.
type Concluded struct {
	// Dropped no receiver has got from this node. Nothing more is done for them.
	Dropped []string
	// Twice a receiver may have got from this node, too.
	Twice []string
	// Pending their workers have not let go of yet.
	Pending []string
}

// FinishedElsewhere sees to messages in flight that a node has finished by itself, before this one learnt of it: who has not
// begun with one does not, a worker is interrupted, and each is done, for the mirror and for its source. It returns when
// every worker has let go, or ctx ends. An error is about those that could not be seen to; they are in none of the lists.
func (a *Adapter) FinishedElsewhere(ctx context.Context, node string, ids []string) (Concluded, error) {
	r := a.current.Load()
	if r == nil {
		return Concluded{}, ErrNotRunning
	}
	c := conclusion{adapter: a, node: node}
	// The orders first, so that nobody begins with one while others are waited for.
	var all []concluding
	for _, id := range ids {
		if IsMark(id) {
			continue // it is no message
		}
		order, _, _ := r.flights.drop(id, &dropOrder{DropOrder: finishedBy(node)})
		all = append(all, concluding{id: id, order: order})
	}
	// Those that nobody has in hand next, however long a worker takes to let go of another one.
	now, cancel := context.WithCancel(ctx)
	cancel()
	for _, m := range c.drop(ctx, c.drop(now, all)) {
		c.out.Pending = append(c.out.Pending, m.id)
	}
	return c.out, errors.Join(c.errs...)
}

// concluding is one of the messages, and the order that its worker has, if one has it.
type concluding struct {
	id    string
	order *dropOrder
}

// conclusion gathers what becomes of them.
type conclusion struct {
	adapter *Adapter
	node    string
	out     Concluded
	errs    []error
}

// drop drops messages, and returns those whose workers have not let go of them when ctx ends.
func (c *conclusion) drop(ctx context.Context, all []concluding) (pending []concluding) {
	for _, m := range all {
		d, err := c.adapter.Drop(ctx, m.id, finishedBy(c.node))
		switch {
		case errors.Is(err, ErrNoSuchInFlight) && m.order.dropped:
			d = m.order.result // its flight was over before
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

// conclude lets a message be done that the master before knew to be finished by another node.
func (a *Adapter) conclude(ctx context.Context, r *run, e Entry) error {
	a.log.Warn("a message in flight is done: another node had finished it by itself", "message-id", e.MessageID, "workflow", e.Workflow,
		"step", e.Step, "possible-duplicate", e.PossibleDuplicate)
	return r.write(ctx, a.log, e.MessageID, "done", func(ctx context.Context) error { return r.mirror.Done(ctx, e.MessageID) })
}

func finishedBy(node string) DropOrder {
	return DropOrder{Force: true, Mirrored: true, FinishedBy: node}
}

// logDrop writes a drop to the log.
func (o *DropOrder) logDrop(log *slog.Logger, id string, possibleDuplicate bool, attrs ...any) {
	attrs = append([]any{"message-id", id, "possible-duplicate", possibleDuplicate}, attrs...)
	if o.FinishedBy != "" {
		log.Warn("a message in flight is done: another node had finished it by itself", append(attrs, "finished-by", o.FinishedBy)...)
		return
	}
	log.Warn("a message in flight was dropped, as somebody has asked for", append(attrs, "by", o.Who, "why", o.Why)...)
}

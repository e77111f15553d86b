package adapter

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/logid"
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
	with := DropOrder{Force: true, Mirrored: true, FinishedBy: node}
	out, orders := Concluded{Pending: slices.DeleteFunc(slices.Clone(ids), ports.IsMemo)}, map[string]*inflight.Drop{}
	// All orders come first, so that no worker begins with one message while the drop of another is awaited.
	for _, id := range out.Pending {
		orders[id], _ = r.Table.OrderDrop(id, &inflight.Drop{DropOrder: with})
	}
	// Messages without a worker come next, so that a slow worker does not delay them.
	now, cancel := context.WithCancel(ctx)
	cancel()
	early := a.dropPending(now, &out, with, orders)
	late := a.dropPending(ctx, &out, with, orders)
	return out, errors.Join(early, late, r.queues.FinishedElsewhere(ctx, ids))
}

// dropPending drops the messages of out.Pending, and leaves those there whose workers have not stopped when ctx ends.
func (a *Adapter) dropPending(ctx context.Context, out *Concluded, with DropOrder, orders map[string]*inflight.Drop) (faults error) {
	ids := out.Pending
	out.Pending = nil
	for _, id := range ids {
		d, err := a.Drop(ctx, id, with)
		switch {
		case errors.Is(err, ErrNoSuchInFlight) && orders[id].Result != nil:
			d = *orders[id].Result // its worker has dropped it already
		case errors.Is(err, ErrNoSuchInFlight):
			a.log.Warn("a message was finished here before it was known that another node had finished it: a possible duplicate",
				"message-id", id, "finished-by", with.FinishedBy)
			d.PossibleDuplicate = true
		case err != nil:
			faults = errors.Join(faults, fmt.Errorf("message %s, which node %s has finished: %w", logid.Of(id), with.FinishedBy, err))
			continue
		}
		switch {
		case d.Pending:
			out.Pending = append(out.Pending, id)
		case d.PossibleDuplicate:
			out.Twice = append(out.Twice, id)
		default:
			out.Dropped = append(out.Dropped, id)
		}
	}
	return faults
}

package adapter

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A consumer may have read messages ahead when its workflow stops. If no source delivers them again (Traits.Transient), the workflow
// takes them, too.

// ErrNotTaken is what a source is told of a message that it has handed over and no workflow has received.
var ErrNotTaken = errors.New("this workflow is closing here: nothing was done with the message; send it again")

// notTaken is why, for a delivery that the mirror has never been offered: its sender can safely send it again.
func notTaken(why error) error { return fmt.Errorf("%w (%w)", ErrNotTaken, why) }

// ErrMirrored is wrapped in the failure that a consumer gets for a message that the next master, or this node later, continues with
// from the mirror. A transient consumer need not deliver it again. A sender that waits is told that the outcome is not known yet.
var ErrMirrored = errors.New("the mirror has the message")

type lastKey struct{}

// IsLast reports whether the context of Consumer.Receive belongs to a workflow that stops. The consumer then returns what it has read
// already, or what its source has sent, and after that an error.
func IsLast(ctx context.Context) bool { return ctx.Value(lastKey{}) != nil }

// drainTimeout is far longer than a consumer takes to return a message that it has read already.
const drainTimeout = 100 * time.Millisecond

// drainConsumer hands out the messages that the consumer has read ahead.
func (l *loop) drainConsumer(jobs chan<- job) {
	for l.halted() == nil {
		ctx, cancel := context.WithTimeout(context.WithValue(l.ctx, lastKey{}, true), drainTimeout)
		delivery, err := l.receive(ctx)
		cancel()
		if err != nil {
			return
		}
		l.dispatch(jobs, delivery)
	}
}

// dispatch counts a delivery and hands it to a worker. It returns false if no worker has taken it.
func (l *loop) dispatch(jobs chan<- job, delivery *Delivery) bool {
	l.workflow.counters.received.Add(1)
	l.workflow.counters.hour.add(time.Now())
	if l.rejectIfReused(delivery.MessageID, delivery.Digest, delivery.Settle) { // without waiting for a worker
		delivery.Memory.Release()
		return true
	}
	l.run.idle.arrive(delivery.MessageID)
	blocked := l.leftDelivery && l.workflow.cfg.Pool == 1 // this delivery must not overtake the one that was left
	if !blocked && l.handOut(jobs, job{delivery: delivery}) {
		return true
	}
	l.leftDelivery = true
	l.leaveDelivery(delivery)
	return false
}

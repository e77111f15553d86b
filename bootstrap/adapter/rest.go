package adapter

import (
	"context"
	"errors"
	"time"
)

// A consumer may have read messages ahead when its workflow stops. Where no source delivers them again (Traits.Transient) they are taken, too.

// ErrNotTaken is what a source is told of a message that it has handed over and no workflow has received.
var ErrNotTaken = errors.New("this workflow is closing here: nothing was done with the message; send it again")

// ErrMirrored is in what a consumer is told of a message that others continue with, or this node later: the mirror has it, and a transient
// consumer need not bring it again. Who waits for an answer hears that the end is not known yet.
var ErrMirrored = errors.New("the mirror has the message")

type lastKey struct{}

// IsLast reports of the context of Consumer.Receive whether the workflow stops. The consumer returns what it has read already, or what its
// source has sent, and then an error.
func IsLast(ctx context.Context) bool { return ctx.Value(lastKey{}) != nil }

// drainTimeout is far more than a message that was read takes to come.
const drainTimeout = 100 * time.Millisecond

// drainConsumer hands out what the consumer has read ahead.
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

// dispatch counts a delivery and hands it out; false if no worker has taken it.
func (l *loop) dispatch(jobs chan<- job, delivery *Delivery) bool {
	l.workflow.counters.received.Add(1)
	l.workflow.counters.hour.add(time.Now())
	l.run.idle.arrive(delivery.MessageID)
	blocked := l.leftDelivery && l.workflow.cfg.Pool == 1 // this one may not pass the one before
	if !blocked && l.handOut(jobs, job{delivery: delivery}) {
		return true
	}
	l.leftDelivery = true
	l.leaveDelivery(delivery)
	return false
}

package fs

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// A system call on a network share that hangs cannot be interrupted. The consumer leaves such a call behind, so that its node can hand over
// without exiting. If the call claims a file when the share returns, the next consumer recovers that file as it does after a frozen master.

// detachAfter is how long a call may outlast its context.
const detachAfter = 2 * time.Second

var errHung = errors.New("the folder does not answer")

// call is a function that runs in another goroutine. Its results may be read when done is closed.
type call struct {
	do       func() (*component.Delivery, error)
	done     chan struct{}
	delivery *component.Delivery
	err      error
}

// beginCall is for a function that returns no delivery.
func beginCall(do func() (*component.Delivery, error)) *call { return new(detacher).begin(do) }

func (c *call) run() {
	defer func() {
		if r := recover(); r != nil {
			c.err = fmt.Errorf("the component panicked: %v", r)
		}
	}()
	c.delivery, c.err = c.do()
}

// wait reports whether the call has returned in time.
func (c *call) wait(ctx context.Context) bool {
	select {
	case <-c.done:
		return true
	case <-ctx.Done():
	}
	select {
	case <-c.done:
		return true
	case <-time.After(detachAfter):
		return false
	}
}

// detacher calls a consumer that may hang. Like those of a consumer, its calls of receive must not overlap.
type detacher struct {
	// pending is an Open or a Receive that was left behind; nil if there is none.
	pending atomic.Pointer[call]
	// idle leads to the goroutine of the last call, if that waits for another one. Every call but a successful Receive ends the goroutine.
	// A new goroutine for each record would cost more than reading the record.
	idle atomic.Pointer[chan *call]
}

func (d *detacher) begin(do func() (*component.Delivery, error)) *call {
	c := &call{do: do, done: make(chan struct{})}
	if idle := d.idle.Swap(nil); idle != nil {
		*idle <- c
	} else {
		go d.serve(c)
	}
	return c
}

func (d *detacher) serve(c *call) {
	for next := new(make(chan *call, 1)); c != nil; c = <-*next {
		c.run()
		waits := c.delivery != nil && d.idle.CompareAndSwap(nil, next)
		if close(c.done); !waits {
			return
		}
	}
}

// openDetached returns soon after ctx has ended, even if open hangs. It then passes the call to leave.
func openDetached(ctx context.Context, open func(context.Context) error, leave func(*call)) error {
	c := beginCall(func() (*component.Delivery, error) { return nil, open(ctx) })
	if !c.wait(ctx) {
		leave(c)
		return fmt.Errorf("%w: %w", errHung, ctx.Err())
	}
	return c.err
}

// bufferedConsumer is a consumer that reads several records in one call, which saves two switches of goroutines for each.
type bufferedConsumer interface {
	component.Consumer
	FillBuffer(ctx context.Context)
	ReceiveBuffered(ctx context.Context) *component.Delivery
}

func (d *detacher) receive(ctx context.Context, from bufferedConsumer) (*component.Delivery, error) {
	if d.pending.Load() == nil {
		if delivery := from.ReceiveBuffered(ctx); delivery != nil {
			return delivery, nil
		}
	}
	for {
		c := d.pending.Swap(nil)
		resumed := c != nil
		if !resumed {
			c = d.begin(func() (*component.Delivery, error) {
				from.FillBuffer(ctx)
				return from.Receive(ctx)
			})
		}
		if !c.wait(ctx) {
			d.pending.Store(c)
			return nil, fmt.Errorf("%w: %w", errHung, ctx.Err())
		}
		if !resumed || c.err == nil { // The error of a resumed call is that of its own context.
			return c.delivery, c.err
		}
	}
}

// close closes the consumer once a pending call has returned, in the background if necessary.
func (d *detacher) close(ctx context.Context, consumer component.Consumer) error {
	pending := d.pending.Swap(nil)
	closing := d.begin(func() (*component.Delivery, error) {
		if pending != nil {
			if <-pending.done; pending.delivery != nil && pending.delivery.Reservation != nil {
				pending.delivery.Reservation.Release()
			}
		}
		if idle := d.idle.Swap(nil); idle != nil { // that of the pending Receive
			close(*idle)
		}
		return nil, consumer.Close(ctx)
	})
	if pending != nil && !pending.returned() || !closing.wait(ctx) {
		return errHung
	}
	return closing.err
}

func (c *call) returned() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

package simulation_test

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

// sourceState is what the source has recorded about its messages.
type sourceState struct {
	acknowledged, delivered map[string]bool
	// holders has the consumer of each delivery that is not settled.
	holders map[string]*consumer
	// resendAt has the time before which a sender does not repeat a message.
	resendAt map[string]time.Time
}

func newSourceState() sourceState {
	return sourceState{map[string]bool{}, map[string]bool{}, map[string]*consumer{}, map[string]time.Time{}}
}

func (s *sourceState) isEmpty(p *plan) bool {
	return !slices.ContainsFunc(p.Messages, func(m part) bool { return !s.acknowledged[m.Name] })
}

// consumer gets the first message that is neither acknowledged nor held by an open consumer. The world's lock guards it.
type consumer struct {
	master *master
	closed bool
	// revoked are its deliveries that follow a returned one. deferred are the acknowledgements that wait for a flush.
	revoked  map[string]bool
	deferred []func()
}

func (*consumer) Rescanned() <-chan struct{}         { return nil }
func (*consumer) Pending() (int64, bool)             { return 0, false }
func (*consumer) Positioner() component.Positioner   { return nil }
func (*consumer) Backlog() (component.Backlog, bool) { return component.Backlog{}, false }
func (*consumer) Unconnected() error                 { return nil }

func (c *consumer) Redelivers() bool {
	return c.master.world.Source == folder || c.master.world.Source == broker
}

func (*consumer) Open(context.Context) error { return nil }

func (c *consumer) Close(context.Context) error {
	defer c.master.world.lock()()
	c.closed = true
	return nil
}

func (c *consumer) Receive(ctx context.Context) (*ports.Delivery, error) {
	w := c.master.world
	for pause := time.Millisecond; ctx.Err() == nil && !ports.CallOf(ctx).Draining; pause = min(4*pause, 20*time.Second) {
		w.scheduler.await("receive "+c.master.Term(), c.master.ctx.Done())
		if d := c.next(ctx); d != nil {
			return d, nil
		}
		wait.Sleep(ctx, pause)
	}
	return nil, context.Canceled
}

func (c *consumer) next(ctx context.Context) *ports.Delivery {
	w := c.master.world
	defer w.lock()()
	s := &w.source
	i := slices.IndexFunc(w.Messages, func(m part) bool {
		holder := s.holders[m.Name]
		return !s.acknowledged[m.Name] && (holder == nil || holder.closed || holder.master.isDead()) && !time.Now().Before(s.resendAt[m.Name])
	})
	if i < 0 || c.master.isDead() || len(c.revoked) > 0 {
		return nil
	}
	m, response := w.Messages[i], ""
	w.logf("%s deliver %s", c.master.term, m.Name)
	d := &ports.Delivery{MessageID: m.Name, Redelivered: w.Source == broker && s.delivered[m.Name] && w.Mutation != unflagged}
	if _, inFlight := w.mirror.table.Entry(m.Name); s.delivered[m.Name] && (!inFlight || w.Source == broker) {
		w.note(startedOver, m.Name)
	}
	s.holders[m.Name], s.delivered[m.Name], s.acknowledged[m.Name] = c, true, w.Source == socket
	var respond func(component.Response)
	if c.master.waiting[m.Name] = w.Source == sender; w.Source == sender {
		respond = func(r component.Response) { response = string(r.Content) }
	}
	if w.Restamps {
		m.Sent, d.Digest = w.calls, ports.AnyContent
	}
	if w.Tracked && i%3 == 0 {
		d.Trace.Parent = fmt.Sprintf("00-%032x-%016x-01", i+1, i+1)
	}
	d.Batch = newBatch(m, respond)
	partition, inOrder := w.Groups && w.Source == folder, ports.CallOf(ctx).InOrder
	d.Settle = func(ctx context.Context, failure error) error {
		defer w.call(c.master, "settle %s: %v", m.Name, failure)()
		if c.master.isDead() {
			return errNodeGone
		}
		if response != "" {
			checker{w}.checkResponse(m.Name, response)
		}
		if partition && inOrder && failure != nil && !c.revoked[m.Name] {
			c.revokeFrom(m.Name)
		}
		if partition && ports.CallOf(ctx).Deferring {
			c.deferred = append(c.deferred, func() { c.settle(m.Name, failure) })
		} else {
			c.settle(m.Name, failure)
		}
		return nil
	}
	if partition {
		d.Flush, d.Revoked = c.flush, func() bool {
			defer w.lock()()
			return c.revoked[m.Name]
		}
	}
	return d
}

func (c *consumer) settle(id string, failure error) {
	w := c.master.world
	if failure == nil {
		w.source.acknowledged[id] = true
	} else {
		w.note(returned, id)
	}
	if w.Source == sender { // the repeat of a stored message is refused at once, so no time would pass
		w.source.resendAt[id] = time.Now().Add(5 * time.Second)
	}
	delete(c.master.waiting, id)
	delete(c.revoked, id)
	delete(w.source.holders, id)
}

// revokeFrom takes back what follows a returned message, as a partition does.
func (c *consumer) revokeFrom(returned string) {
	c.revoked = map[string]bool{}
	for id, holder := range c.master.world.source.holders {
		if holder == c && id >= returned {
			c.revoked[id] = true
		}
	}
}

func (c *consumer) flush(context.Context) error {
	defer c.master.world.call(c.master, "flush")()
	if c.master.isDead() {
		return errNodeGone
	}
	for _, settle := range c.deferred {
		settle()
	}
	c.deferred = nil
	return nil
}

package host

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// Guard returns a factory whose consumers and producers keep to the lease of this node's gate: what they do is
// cancelled when the lease lapses, and done again when it comes back in the same term. A producer or service that is fenced off
// shuts the gate, because a newer master exists, whatever the election has heard; it is told of the newer term.
func (n *Node) Guard(factory adapter.Factory) adapter.Factory {
	if n.opt.Part == Alone {
		return factory
	}
	return guardedFactory{Factory: factory, gate: n.gate, fenced: n.fenced}
}

type guardedFactory struct {
	adapter.Factory
	gate   *Gate
	fenced func(by contract.Term)
}

// Inspect passes adapter.Inspector on.
func (f guardedFactory) Inspect(spec adapter.Spec) adapter.Inspection {
	if inspector, is := f.Factory.(adapter.Inspector); is {
		return inspector.Inspect(spec)
	}
	return adapter.Inspection{}
}

// UseMemory passes adapter.MemoryUser on.
func (f guardedFactory) UseMemory(memory *adapter.Memory) {
	if user, is := f.Factory.(adapter.MemoryUser); is {
		user.UseMemory(memory)
	}
}

// fenced notes a later term that a receiver knows.
func (n *Node) fenced(by contract.Term) {
	n.election.set(func(h *health) {
		if h.fencedBy.Less(by) {
			h.fencedBy = by
		}
	})
}

func (f guardedFactory) Consumer(spec adapter.Spec) (adapter.Consumer, error) {
	c, err := f.Factory.Consumer(spec)
	if err != nil {
		return nil, err
	}
	guarded := &guardedConsumer{Consumer: c, gate: f.gate}
	if r, ok := c.(adapter.Rescanner); ok {
		return guardedRescanner{guardedConsumer: guarded, Rescanner: r}, nil
	}
	return guarded, nil
}

func (f guardedFactory) Producer(spec adapter.Spec) (adapter.Producer, error) {
	p, err := f.Factory.Producer(spec)
	if err != nil {
		return nil, err
	}
	return &guardedProducer{Producer: p, factory: f}, nil
}

func (f guardedFactory) Service(spec adapter.Spec) (adapter.Service, error) {
	s, err := f.Factory.Service(spec)
	if err != nil {
		return nil, err
	}
	return &guardedService{s, f}, nil
}

type guardedService struct {
	adapter.Service
	factory guardedFactory
}

// Process stands down if a receiver of the service knows a newer term.
func (s *guardedService) Process(ctx context.Context, batch adapter.Batch) ([]adapter.Batch, error) {
	pass := s.factory.gate.current()
	batches, err := s.Service.Process(ctx, batch)
	if pass != nil && errors.Is(err, adapter.ErrFenced) {
		s.factory.standDown(pass.term, err)
	}
	return batches, err
}

// Pure implements adapter.PureService.
func (s *guardedService) Pure() bool {
	pure, is := s.Service.(adapter.PureService)
	return is && pure.Pure()
}

// Merges implements adapter.MergingService.
func (s *guardedService) Merges() bool {
	merging, is := s.Service.(adapter.MergingService)
	return is && merging.Merges()
}

// standDown shuts the gate of a term that was fenced off.
func (f guardedFactory) standDown(term contract.Term, err error) {
	if by := (*adapter.FencedError)(nil); errors.As(err, &by) {
		f.fenced(by.By) // before the resignation, which names it
	}
	f.gate.shutTerm(term, err.Error())
}

type guardedConsumer struct {
	adapter.Consumer
	gate *Gate
}

type guardedRescanner struct {
	*guardedConsumer
	adapter.Rescanner
}

// Receive waits for the lease while it has lapsed, so that nothing is taken out of a source that another node may be
// reading.
func (c *guardedConsumer) Receive(ctx context.Context) (*adapter.Delivery, error) {
	pass := c.gate.current()
	if pass == nil {
		return c.Consumer.Receive(ctx) // the gate is shut for good, and ctx has ended with it
	}
	for {
		lease := pass.leased()
		delivery, err := c.Consumer.Receive(lease.during(ctx))
		if err == nil || !lease.lapsed() || ctx.Err() != nil {
			return delivery, err
		}
		if shut := pass.await(ctx); shut != nil {
			return nil, shut
		}
	}
}

// Unconnected implements adapter.Connector.
func (c *guardedConsumer) Unconnected() error { return adapter.MissingConnection(c.Consumer) }

type guardedProducer struct {
	adapter.Producer
	factory guardedFactory
}

// Unconnected implements adapter.Connector.
func (p *guardedProducer) Unconnected() error { return adapter.MissingConnection(p.Producer) }

// Produce is cancelled with the lease. What was cancelled so may have reached the receiver all the same.
func (p *guardedProducer) Produce(ctx context.Context, batch adapter.Batch) error {
	pass := p.factory.gate.current()
	if pass == nil {
		return p.Producer.Produce(ctx, batch)
	}
	for {
		lease := pass.leased()
		err := p.Producer.Produce(lease.during(ctx), batch)
		again := err != nil && lease.lapsed() && ctx.Err() == nil
		if errors.Is(err, adapter.ErrFenced) {
			p.factory.standDown(pass.term, err)
			return err
		}
		if !again {
			return err
		}
		if shut := pass.await(ctx); shut != nil {
			return fmt.Errorf("%w; the produce that it cut off: %w", shut, err)
		}
		if !p.Idempotent() {
			batch.SetMeta(adapter.MetaPossibleDuplicate, "true")
		}
	}
}

// lease is the time from an opening, or a reopening, to the next lapse.
type lease struct {
	// ctx ends when the lease lapses; lapse ends it.
	ctx   context.Context //nolint:containedctx // a lease is a context
	lapse context.CancelCauseFunc
	// bounded caches the contexts that during has returned, by their parent.
	bounded sync.Map
}

func newLease(pass context.Context) *lease {
	l := &lease{}
	l.ctx, l.lapse = context.WithCancelCause(pass)
	return l
}

func (l *lease) lapsed() bool { return l.ctx.Err() != nil }

// during returns a context that ends with ctx or with the lease. It is made once for each ctx and kept until that ends, because a
// worker uses one ctx for many messages.
func (l *lease) during(ctx context.Context) context.Context {
	if known, ok := l.bounded.Load(ctx); ok {
		return known.(context.Context)
	}
	bounded, cancel := context.WithCancelCause(ctx)
	if other, raced := l.bounded.LoadOrStore(ctx, bounded); raced {
		cancel(nil)
		return other.(context.Context)
	}
	stop := context.AfterFunc(l.ctx, func() { cancel(context.Cause(l.ctx)) })
	context.AfterFunc(bounded, func() {
		stop()
		l.bounded.Delete(ctx)
	})
	return bounded
}

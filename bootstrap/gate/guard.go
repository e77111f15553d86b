package gate

import (
	"context"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// Guard returns a factory whose consumers and producers obey the lease: their calls are cancelled when it lapses, and repeated when it is
// renewed in the same term. If a receiver fences a producer or a service off, a newer master exists: fenced is called with its term, and
// the pass ends.
func (g *Gate) Guard(factory adapter.Factory, fenced func(by contract.Term)) adapter.Factory {
	return guardedFactory{Factory: factory, gate: g, fenced: fenced}
}

type guardedFactory struct {
	adapter.Factory
	gate   *Gate
	fenced func(by contract.Term)
}

// Inspect implements adapter.Inspector.
func (f guardedFactory) Inspect(spec adapter.Spec) adapter.Inspection {
	if inspector, is := f.Factory.(adapter.Inspector); is {
		return inspector.Inspect(spec)
	}
	return adapter.Inspection{}
}

// UseMemory implements adapter.MemoryUser.
func (f guardedFactory) UseMemory(memory *adapter.Memory) {
	if user, is := f.Factory.(adapter.MemoryUser); is {
		user.UseMemory(memory)
	}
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

// Process ends the pass if a receiver of the service has recorded a newer term.
func (s *guardedService) Process(ctx context.Context, batch adapter.Batch) ([]adapter.Batch, error) {
	pass := s.factory.gate.current()
	batches, err := s.Service.Process(ctx, batch)
	if pass != nil && errors.Is(err, adapter.ErrFenced) {
		s.factory.fenceOff(pass.term, err)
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

// fenceOff shuts the gate of a term that was fenced off.
func (f guardedFactory) fenceOff(term contract.Term, err error) {
	if by := (*adapter.FencedError)(nil); errors.As(err, &by) {
		f.fenced(by.By) // before the resignation, which names it
	}
	f.gate.ShutTerm(term, err.Error())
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
		return c.Consumer.Receive(ctx) // the pass has ended, and so has ctx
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

// Produce is cancelled with the lease. A cancelled write may still have reached the receiver.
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
			p.factory.fenceOff(pass.term, err)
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

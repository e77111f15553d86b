package components

import (
	"context"
	"errors"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/secrets"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// These wrappers remove the adapter file's secrets from a component's errors.

type discreetConsumer struct {
	ports.Consumer
	secrets *secrets.Secrets
}

func (c *discreetConsumer) Open(ctx context.Context) error {
	return c.secrets.Error(c.Consumer.Open(ctx))
}

func (c *discreetConsumer) Receive(ctx context.Context) (*ports.Delivery, error) {
	delivery, err := c.Consumer.Receive(ctx)
	if delivery != nil {
		settle := delivery.Settle
		delivery.Fault = c.secrets.Error(delivery.Fault)
		delivery.Settle = func(ctx context.Context, failure error) error { return c.secrets.Error(settle(ctx, failure)) }
	}
	return delivery, c.secrets.Error(err)
}

func (c *discreetConsumer) Close(ctx context.Context) error {
	return c.secrets.Error(c.Consumer.Close(ctx))
}

func (c *discreetConsumer) Unconnected() error {
	return c.secrets.Error(c.Consumer.Unconnected())
}

type discreetService struct {
	ports.Service
	secrets *secrets.Secrets
}

func (s *discreetService) Process(ctx context.Context, batch ports.Batch) ([]ports.Batch, error) {
	batches, err := s.Service.Process(ctx, batch)
	for _, b := range batches {
		if own, _ := message.Own(b); own != nil {
			own.ChangeErr(s.secrets.Error)
		}
	}
	return batches, s.secrets.Error(err)
}

func (s *discreetService) Close(ctx context.Context) error {
	return s.secrets.Error(s.Service.Close(ctx))
}

type discreetProducer struct {
	ports.Producer
	secrets *secrets.Secrets
}

func (p *discreetProducer) Open(ctx context.Context) error {
	return p.secrets.Error(p.Producer.Open(ctx))
}

func (p *discreetProducer) Produce(ctx context.Context, batch ports.Batch) error {
	err := p.Producer.Produce(ctx, batch)
	if parts, named := errors.AsType[*component.PartErrors](err); named { // the engine reports each by itself
		for i, reason := range parts.Failed {
			parts.Failed[i] = p.secrets.Error(reason)
		}
	}
	return p.secrets.Error(err)
}

func (p *discreetProducer) Close(ctx context.Context) error {
	return p.secrets.Error(p.Producer.Close(ctx))
}

func (p *discreetProducer) Unconnected() error {
	return p.secrets.Error(p.Producer.Unconnected())
}

package bridge

import (
	"context"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

type producer struct {
	port
	receiver component.Producer
}

// Produce implements adapter.Producer.
func (p *producer) Produce(ctx context.Context, batch adapter.Batch) error {
	// Copies, because an expression may write to what it reads, and encoding the content changes a message.
	writes := message.WritesNowhere
	if len(p.in.expressions) > 0 {
		writes = message.WritesInside
	}
	messages, err := message.Lend(batch, writes)
	if err != nil {
		return p.failure(err)
	}
	parts := make([]*component.Message, len(messages))
	for i, m := range messages {
		key := message.PartID(messages, i, adapter.NewestForms)
		if name := p.in.Spec.KeyMetadata; name != "" {
			m.MetaSetMut(name, key)
		}
		part := p.in.export(m, i)
		part.Key, part.PossibleDuplicate = key, message.MetaText(m, adapter.MetaPossibleDuplicate) == "true"
		part.Index, part.Total = message.PlaceOf(messages, i)
		if part.Term, err = parseTerm(message.MetaText(m, adapter.MetaTerm)); err != nil {
			return p.failure(err)
		}
		parts[i] = part
	}
	p.in.evaluate(messages, parts)
	return p.produceFailure(p.receiver.Produce(p.withHost(ctx), parts), len(parts))
}

// Idempotent implements adapter.Producer.
func (p *producer) Idempotent() bool { return p.capabilities().RemovesDuplicates }

// export converts part i of a batch. The content is shared, not copied.
func (in *Instance) export(m *service.Message, i int) *component.Message {
	part := &component.Message{ID: message.MetaText(m, adapter.MetaMessageID), Origin: i, Metadata: map[string]any{}}
	if !in.Spec.IgnoresContent {
		part.Content, _ = m.AsBytes() // Benthos never returns an error
	}
	_ = m.MetaWalkMut(func(key string, value any) error { // the walk ends with the first error, and there is none
		part.Metadata[key] = value
		return nil
	})
	return part
}

func parseTerm(text string) (component.Term, error) {
	if text == "" {
		return component.Term{}, nil
	}
	term, err := adapter.ParseTerm(text)
	return component.Term(term), err
}

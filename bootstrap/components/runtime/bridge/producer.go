package bridge

import (
	"context"
	"reflect"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

type producer struct{ port }

// Produce implements ports.Producer.
func (p *producer) Produce(ctx context.Context, batch ports.Batch) error {
	// Copies, because an expression may write to what it reads, and encoding the content changes a message.
	writes := message.WritesNowhere
	if p.in.evaluates() {
		writes = message.WritesInside
	}
	messages, err := message.Lend(batch, writes)
	if err != nil {
		return p.failure(err)
	}
	return p.in.Write(ctx, messages, nil)
}

// Write calls a producer with messages that are the caller's own. adjust, if not nil, may change each part first.
func (in *Instance) Write(ctx context.Context, messages service.MessageBatch, adjust func(*component.Message)) (err error) {
	p, parts := port{in}, make([]*component.Message, len(messages))
	receiver, _ := in.Component.(component.Producer) // Build has checked the kind
	var metadata map[string]any
	for i, m := range messages {
		if metadata == nil || !hasMetadata(m, metadata) { // the parts of a large split have the same, and a producer only reads it
			metadata = metadataOf(m)
		}
		part, key := p.in.export(m, i, metadata), message.PartID(messages, i, component.FormatNewest)
		if name := p.in.Spec.KeyMetadata; name != "" {
			m.MetaSetMut(name, key)
		}
		part.Key, part.PossibleDuplicate = key, message.MetaText(m, ports.MetaPossibleDuplicate) == "true"
		part.Trace = traceOf(ctx, m)
		part.Index, part.Total = message.PlaceOf(messages, i)
		if part.Term, err = component.ParseTerm(message.MetaText(m, ports.MetaTerm)); err != nil && adjust == nil { // processors in an output may change it
			return p.failure(err)
		}
		if p.in.traits.Streams && message.IsByReference(m) { // package guard keeps such a part from other producers
			if part.Stream, err = p.in.findStream(part.ID); err != nil {
				return p.failure(err)
			}
		}
		if adjust != nil {
			adjust(part)
		}
		parts[i] = part
	}
	if workflow := ports.CallOf(ctx).Gathering; workflow.Last() != nil && p.in.traits.Gathers > 0 {
		ctx = component.WithGathering(ctx, workflow)
	}
	p.in.evaluate(messages, parts)
	err = receiver.Produce(in.newHost(ctx, messages).attach(ctx), parts)
	in.reportAnswers(ctx, messages, parts)
	return p.produceFailure(err, len(parts))
}

// Streams reports whether the producer accepts a component.Stream.
func (p *producer) Streams() bool { return p.in.traits.Streams }

// Idempotent implements ports.Producer.
func (p *producer) Idempotent() bool { return p.capabilities().RemovesDuplicates }

// export converts part i of a batch. The content is shared, not copied.
func (in *Instance) export(m *service.Message, i int, metadata map[string]any) *component.Message {
	part := &component.Message{ID: message.MetaText(m, ports.MetaMessageID), Origin: i, Metadata: metadata}
	if !in.Spec.IgnoresContent {
		part.Content, _ = m.AsBytes() // Benthos never returns an error
	}
	return part
}

func metadataOf(m *service.Message) map[string]any {
	metadata := map[string]any{}
	_ = m.MetaWalkMut(func(key string, value any) error { // the walk ends with the first error, and there is none
		metadata[key] = value
		return nil
	})
	return metadata
}

// hasMetadata reports whether a message has exactly this metadata.
func hasMetadata(m *service.Message, metadata map[string]any) bool {
	keys, same := 0, true
	_ = m.MetaWalkMut(func(key string, value any) error { // as above
		other, found := metadata[key]
		keys, same = keys+1, same && found && equal(value, other)
		return nil
	})
	return same && keys == len(metadata)
}

func equal(a, b any) bool {
	if text, is := a.(string); is {
		return b == text
	}
	return reflect.DeepEqual(a, b)
}

package bridge

import (
	"context"
	"errors"
	"reflect"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

type producer struct{ port }

// Produce implements ports.Producer.
func (p *producer) Produce(ctx context.Context, batch ports.Batch) error {
	messages, err := p.lend(batch)
	if err != nil {
		return err
	}
	return p.in.Write(ctx, messages, nil)
}

// lend returns copies, because an expression may write to what it reads, and encoding the content changes a message.
func (p *producer) lend(batch ports.Batch) (service.MessageBatch, error) {
	messages, err := message.Lend(batch, p.in.Writes)
	return messages, p.failure(err)
}

// Grouping implements ports.Producer.
func (p *producer) Grouping() ports.Grouping { return component.GroupingOf(p.in.Component) }

// Ledger implements ports.Producer.
func (p *producer) Ledger() (ledger ports.Ledger) {
	if receiver, can := p.in.Component.(interface {
		HasCommitted(ctx context.Context, key string) (bool, error)
	}); can {
		ledger.Has = receiver.HasCommitted
	}
	if receiver, can := p.in.Component.(interface{ GroupObstacle() string }); can {
		ledger.Obstacle = receiver.GroupObstacle
	}
	if receiver, can := p.in.Component.(interface{ TakesRuns() bool }); can && !p.in.External {
		ledger.TakesRuns = receiver.TakesRuns()
	}
	return ledger
}

// ProduceGroup implements ports.Producer. The group ends before a message that cannot be converted, is outdated or has to wait for another
// call. Produce deals with that message.
func (p *producer) ProduceGroup(ctx context.Context, group ports.Group) []error {
	results, writes := component.NotAttempted(len(group.Writes)), make([]component.Write, 0, len(group.Writes))
	lent, replacing := make([]service.MessageBatch, 0, len(group.Writes)), make([]replacements, len(group.Writes))
	defer func() {
		for i := range replacing {
			replacing[i].abandon()
		}
	}()
	for i, from := range group.Writes {
		messages, err := p.lend(from.Batch)
		if err != nil {
			break
		}
		write, err := p.in.convert(from.Context, messages, p.withTerm(messages, from.Term)) //nolint:contextcheck // each message has its own
		if err != nil {
			break
		}
		replacing[i], err = p.in.tryReplacing(write.Context, messages, write.Parts) //nolint:contextcheck // likewise
		if err != nil || len(replacing[i].outdated) > 0 {
			break
		}
		writes, lent = append(writes, write), append(lent, messages)
	}
	receiver, can := p.in.Component.(component.GroupProducer)
	if !can || len(writes) == 0 {
		return results
	}
	outcomes := receiver.ProduceGroup(p.in.newHost(ctx, lent[0]).attach(ctx), writes)
	for i, write := range writes {
		if len(outcomes) != len(writes) {
			results[i] = p.misuse("returned %d results for %d messages", len(outcomes), len(writes))
		} else if !errors.Is(outcomes[i], component.ErrNotAttempted) {
			replacing[i].endProduce(outcomes[i])
			results[i] = p.conclude(lent[i], write, outcomes[i])
		}
	}
	return results
}

// withTerm gives messages a ports.Write.Term, or returns the function that gives it to their parts.
func (p *producer) withTerm(messages service.MessageBatch, name string) (adjust func(*component.Message)) {
	if name == "" {
		return nil
	}
	if term, err := component.ParseTerm(name); err == nil && p.in.ignoresMetadata() {
		return func(part *component.Message) { part.Term = term }
	}
	for _, m := range messages {
		m.MetaSetMut(ports.MetaTerm, name)
	}
	return nil
}

// ignoresMetadata reports whether neither the producer nor an expression in its options reads the metadata of a part.
func (in *Instance) ignoresMetadata() bool {
	producer, can := in.Component.(interface{ IgnoresMetadata() bool })
	return can && !in.External && producer.IgnoresMetadata()
}

// ForwardGroup is ProduceGroup for a wrapper of a producer. It passes on the first n messages, and does not attempt the others.
func ForwardGroup(ctx context.Context, to ports.Producer, group ports.Group, n int) []error {
	results := component.NotAttempted(len(group.Writes))
	if n > 0 {
		group.Writes = group.Writes[:n]
		copy(results, to.ProduceGroup(ctx, group))
	}
	return results
}

// Write calls a producer with messages that are the caller's own. adjust, if not nil, may change each part first.
func (in *Instance) Write(ctx context.Context, messages service.MessageBatch, adjust func(*component.Message)) error {
	write, err := in.convert(ctx, messages, adjust)
	if err != nil {
		return err
	}
	replacing, err := in.beginReplacing(write.Context, messages, write.Parts) //nolint:contextcheck // it is derived from ctx
	if err != nil {
		return port{in}.failure(err)
	}
	receiver, _ := in.Component.(component.Producer) // Build has checked the kind
	return port{in}.conclude(messages, write, replacing.produce(write, receiver))
}

// conclude records the receiver's answers, and converts the result.
func (p port) conclude(messages service.MessageBatch, write component.Write, err error) error {
	p.in.reportAnswers(write.Context, messages, write.Parts)
	return p.produceFailure(forSender(write.Context, err), len(write.Parts))
}

// convert returns the parts of one message as a producer gets them.
func (in *Instance) convert(ctx context.Context, messages service.MessageBatch, adjust func(*component.Message)) (none component.Write, err error) {
	p, parts := port{in}, make([]*component.Message, len(messages))
	var metadata map[string]any
	late := ports.CallOf(ctx).Writes.Unanswered && ports.InDoubt.Marks(!in.forgetsKeys())
	for i, m := range messages {
		// The parts of a large split have the same metadata, and a producer only reads it.
		if !in.ignoresMetadata() && (metadata == nil || !hasMetadata(m, metadata)) {
			metadata = metadataOf(m)
		}
		part, key := p.in.export(m, i, metadata), message.PartID(messages, i, component.FormatNewest)
		if name := p.in.Spec.KeyMetadata; name != "" && in.showsPositions() {
			m.MetaSetMut(name, message.PositionalID(messages, i))
		} else if name != "" {
			m.MetaSetMut(name, key)
		}
		part.Key, part.PossibleDuplicate = key, late || isMarked(m)
		part.Trace = in.traceOf(ctx, m)
		part.Index, part.Total = message.PlaceOf(messages, i)
		if part.Term, err = component.ParseTerm(message.MetaText(m, ports.MetaTerm)); err != nil && adjust == nil { // processors in an output may change it
			return none, p.failure(err)
		}
		if p.in.traits.Streams && message.IsByReference(m) { // package guard keeps such a part from other producers
			if part.Stream, err = p.in.findStream(part.ID); err != nil {
				return none, p.failure(err)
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
	ctx = in.withFormerKeys(ctx, parts, func(i int) (ports.KeyScope, string) {
		return message.ScopeOf(messages[i]), message.PositionalID(messages, i)
	})
	p.in.evaluate(messages, parts)
	return component.Write{Context: in.newHost(ctx, messages).attach(ctx), Parts: parts}, nil
}

func isMarked(m *service.Message) bool {
	return message.MetaText(m, ports.MetaPossibleDuplicate) == "true"
}

// forgetsKeys reports whether the receiver removes duplicates only within a window that an outage can outlast. Every repeat is then marked.
func (in *Instance) forgetsKeys() bool {
	producer, can := in.Component.(interface{ ForgetsKeys() bool })
	return can && producer.ForgetsKeys()
}

// showsPositions reports whether Spec.KeyMetadata is the message.PositionalID, because users keep it in their own data.
func (in *Instance) showsPositions() bool {
	producer, can := in.Component.(interface{ ShowsPositions() bool })
	return can && producer.ShowsPositions()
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

// usualMetadata is room for the metadata of a consumer and the engine. Growing a map costs more than filling it.
const usualMetadata = 14

func metadataOf(m *service.Message) map[string]any {
	metadata := make(map[string]any, usualMetadata)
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

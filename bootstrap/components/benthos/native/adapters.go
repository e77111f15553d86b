package native

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// A component.Connector that has lost its connection is reported to Benthos as not connected. Benthos shows that in the status, and calls
// Connect until it succeeds, so such a component must accept Open while it is open.

// External marks a temporary failure, which the engine could not otherwise distinguish from that of a mapping around the component.
func External(err error) error {
	if err == nil || component.IsContent(err) {
		return err
	}
	return &message.ExternalError{Err: err}
}

// Input adapts a consumer to Benthos, which connects and reads from one goroutine.
type Input struct {
	ports.Consumer
	connected bool
}

// NewInput returns the input for a consumer that is not open.
func NewInput(consumer ports.Consumer) *Input { return &Input{Consumer: consumer} }

// Connect implements service.BatchInput.
func (i *Input) Connect(ctx context.Context) (err error) {
	if !i.connected {
		err = i.Open(ctx)
		i.connected = err == nil
	}
	return err
}

// ReadBatch implements service.BatchInput.
func (i *Input) ReadBatch(ctx context.Context) (service.MessageBatch, service.AckFunc, error) {
	delivery, err := i.Receive(ctx)
	switch {
	case errors.Is(err, component.ErrEndOfInput):
		return nil, nil, service.ErrEndOfInput
	case err != nil && i.Unconnected() != nil:
		i.connected = false
		return nil, nil, service.ErrNotConnected
	case err != nil:
		return nil, nil, err
	}
	delivery.Memory.Release() // the engine reserves what comes out of Benthos
	messages, err := message.From(delivery.Batch)
	return messages, delivery.Settle, err
}

// processor adapts a service to Benthos, one part at a time. Benthos sets a failure on the part.
type processor struct {
	*bridge.Service
	verdicts bool
}

// Process implements service.Processor.
func (p processor) Process(ctx context.Context, m *service.Message) (service.MessageBatch, error) {
	var failure error
	made, err := p.Run(ctx, service.MessageBatch{m}, []int{message.IndexOf(m)}, 1, func(err error) error {
		failure = err
		return err
	})
	if err == nil {
		err = failure
	}
	switch {
	case err == nil:
		return made, nil
	case p.verdicts && component.IsContent(failure) && ports.CallOf(ctx).RetriesServices:
		err = errors.New(err.Error())
	}
	return nil, External(err)
}

// parsedProcessor adapts a Service, which needs no conversion.
type parsedProcessor struct{ *Service }

// Process implements service.Processor.
func (p parsedProcessor) Process(ctx context.Context, m *service.Message) (service.MessageBatch, error) {
	return p.Each(ctx, m)
}

// ProcessBatch implements service.BatchProcessor.
func (p parsedProcessor) ProcessBatch(ctx context.Context, parts service.MessageBatch) ([]service.MessageBatch, error) {
	if len(parts) == 0 {
		return nil, nil
	}
	merged, err := p.Merge(ctx, parts)
	if err != nil {
		return nil, err
	}
	return []service.MessageBatch{{message.Merged(merged, parts)}}, nil
}

// output adapts a producer to Benthos, one part at a time. It keeps receipts, because the outputs around it repeat whole batches.
type output struct {
	ports.Producer
	instance *bridge.Instance
	writer   ports.Digest
}

// Connect implements service.BatchOutput.
func (o *output) Connect(ctx context.Context) error { return o.Open(ctx) }

// WriteBatch implements service.BatchOutput.
func (o *output) WriteBatch(ctx context.Context, messages service.MessageBatch) error {
	if o.Unconnected() != nil {
		return service.ErrNotConnected
	}
	return messages.WalkWithBatchedErrors(func(i int, m *service.Message) error {
		return External(message.WriteOnce(o.writer, m, func() error {
			if err := o.Unconnected(); err != nil { // on a new connection this part would overtake one that has failed
				return err
			}
			return o.instance.Write(ctx, messages[i:i+1:i+1], asItIs)
		}))
	})
}

// asItIs adjusts nothing. With it, a part is written even if a mapping has changed its metadata term.
func asItIs(*component.Message) {}

// inTurn is the port of a producer with Type.InTurn.
type inTurn struct {
	ports.Producer
	instance *bridge.Instance
	path     string
}

// partsInTurn is the most parts of one message in a call.
const partsInTurn = 256

func newInTurn(instance *bridge.Instance, path string) *inTurn {
	instance.Writes = message.WritesNowhere
	instance.Config.Walk(func(_ string, option component.Option, owner *component.Config) {
		if option.Type == component.TypeTemplate && strings.Contains(owner.String(option.Name), "${!") {
			instance.Writes = message.WritesInside
		}
	})
	return &inTurn{instance.Producer(), instance, path}
}

// Produce implements ports.Producer.
func (p *inTurn) Produce(ctx context.Context, batch ports.Batch) error {
	own, err := message.Own(batch)
	if err != nil {
		return err
	}
	var result error
	return ports.InTurn(own.Parts(), func(i int) error {
		if i%partsInTurn == 0 {
			result = p.instance.Write(ctx, own.LendRange(i, min(i+partsInTurn, own.Parts()), p.instance.Writes), asItIs)
		}
		err := result
		if parts, named := errors.AsType[*component.PartErrors](err); named {
			err = parts.Failed[i%partsInTurn]
		}
		if err != nil {
			return fmt.Errorf("%s: produce: %w", p.path, err)
		}
		return nil
	})
}

// ProduceGroup implements ports.Producer. It leaves a large message to Produce.
func (p *inTurn) ProduceGroup(ctx context.Context, group ports.Group) []error {
	n := 0
	for n < len(group.Writes) && group.Writes[n].Batch.Parts() <= partsInTurn {
		n++
	}
	return bridge.ForwardGroup(ctx, p.Producer, group, n)
}

// newLogHandler writes to the logger of a component of Benthos, which adds the component's place in the adapter file. It has no groups.
func newLogHandler(to *service.Logger) slog.Handler { return logHandler{to} }

type logHandler struct{ to *service.Logger }

// Enabled leaves the decision to that logger.
func (logHandler) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements slog.Handler.
func (h logHandler) Handle(_ context.Context, record slog.Record) error {
	to := h.to
	for attr := range record.Attrs {
		to = to.With(attr.Key, attr.Value.Any())
	}
	switch {
	case record.Level >= slog.LevelError:
		to.Errorf("%s", record.Message)
	case record.Level >= slog.LevelWarn:
		to.Warnf("%s", record.Message)
	case record.Level >= slog.LevelInfo:
		to.Infof("%s", record.Message)
	default:
		to.Debugf("%s", record.Message)
	}
	return nil
}

// WithAttrs implements slog.Handler.
func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, attr := range attrs {
		h.to = h.to.With(attr.Key, attr.Value.Any())
	}
	return h
}

// WithGroup implements slog.Handler.
func (h logHandler) WithGroup(string) slog.Handler { return h }

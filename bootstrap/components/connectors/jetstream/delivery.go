package jetstream

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

// delivery converts a fetched message for the engine, which limits the number in flight from then on.
func (p *puller) delivery(h *unsettled) *component.Delivery {
	p.free(1)
	part := component.NewMessage(h.msg.Data())
	setMetadata(part, h.msg.Headers())
	part.Metadata["jetstream_subject"] = h.msg.Subject()
	id, redelivered := "", true
	// Every JetStream message has this metadata.
	if meta, err := h.msg.Metadata(); err == nil {
		id = p.messageID(meta, h.msg.Headers().Get(jetstream.MsgIDHeader))
		redelivered = meta.NumDelivered > 1
		part.Metadata["jetstream_stream"] = meta.Stream
		part.Metadata["jetstream_consumer"] = meta.Consumer
		part.Metadata["jetstream_sequence"] = strconv.FormatUint(meta.Sequence.Stream, 10)
		part.Metadata["jetstream_delivered"] = strconv.FormatUint(meta.NumDelivered, 10)
		part.Metadata["jetstream_timestamp"] = meta.Timestamp.UTC().Format(time.RFC3339Nano)
	}
	return &component.Delivery{
		ID:    id,
		Parts: []*component.Message{part},
		// On the master, the mirror records more precisely whether a redelivered message was sent, so only nodes: all uses this flag.
		Redelivered: redelivered && p.config.AllNodes,
		Settle: func(ctx context.Context, failure error) (err error) {
			h.once.Do(func() { err = p.settle(ctx, h, failure) })
			return err
		},
		Defer: func() { p.done.Add(h) },
		Flush: func(ctx context.Context) error { return p.done.Flush(ctx, p.acknowledge) },
	}
}

// messageID is the same each time that a message is delivered. The time at which it was stored is in it, so that a stream
// that was deleted and made again does not hand out the ids of the old one; the durable's name, so that two consumers of a stream do
// not take each other's messages for their own.
func (p *puller) messageID(meta *jetstream.MsgMetadata, header string) string {
	place := meta.Stream + "/" + p.config.Durable + "/"
	if p.config.IDFrom == IDFromHeader && header != "" {
		if !utf8.ValidString(header) { // which the mirror would not take
			header = component.ShortID(header)
		}
		return place + "id:" + header
	}
	return place + strconv.FormatUint(meta.Sequence.Stream, 10) + "@" + strconv.FormatInt(meta.Timestamp.UnixNano(), 10)
}

// acknowledge waits only for the confirmation of the last message, because the server handles acknowledgements in order.
func (p *puller) acknowledge(ctx context.Context, messages []*unsettled) (first error) {
	ctx, cancel := context.WithTimeout(ctx, p.conn.config.Timeout)
	defer cancel()
	ctx, done := p.conn.while(ctx)
	defer done()
	for i, h := range messages {
		var err error
		if p.drop(h); i < len(messages)-1 {
			err = h.msg.Ack()
		} else {
			err = h.msg.DoubleAck(ctx)
		}
		if err != nil && first == nil {
			first = p.wrap(fmt.Sprintf("acknowledge message %s", place(h.msg)), orCause(ctx, err))
		}
	}
	return first
}

// settle acknowledges or requeues a message.
func (p *puller) settle(ctx context.Context, h *unsettled, failure error) error {
	if failure == nil {
		return p.acknowledge(ctx, []*unsettled{h})
	}
	p.drop(h)
	err := h.msg.NakWithDelay(p.delay(h.msg, failure))
	if err != nil {
		return p.wrap(fmt.Sprintf("requeue message %s", place(h.msg)), err)
	}
	return nil
}

// orCause returns the cause of a context's cancellation instead of the plain context error.
func orCause(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil && errors.Is(err, context.Canceled) {
		return cause
	}
	return err
}

func place(msg jetstream.Msg) string {
	if meta, err := msg.Metadata(); err == nil {
		return strconv.FormatUint(meta.Sequence.Stream, 10)
	}
	return msg.Subject()
}

// delay is the pause before a requeued message is redelivered. A message that this node may not continue with has not failed: the next
// master waits for it.
func (p *puller) delay(msg jetstream.Msg, failure error) time.Duration {
	if errors.Is(failure, component.ErrHandover) {
		return 0
	}
	earlier := 0
	if meta, err := msg.Metadata(); err == nil {
		earlier = int(meta.NumDelivered) - 1
	}
	return wait.Doubled(p.config.NakDelay, p.config.MaxNakDelay, earlier)
}

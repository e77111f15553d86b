package amqp

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/Azure/go-amqp"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// rabbitManager uses the HTTP-like management that RabbitMQ 4 offers over a pair of links.
type rabbitManager struct{ requester }

func newRabbitManager(ctx context.Context, c *connection) (*rabbitManager, error) {
	const address, name = "/management", "management"
	paired, settled, first := map[string]any{"paired": true}, amqp.SenderSettleModeSettled.Ptr(), amqp.ReceiverSettleModeFirst.Ptr()
	// The receiver is first, so that its credit is sent while the sender attaches: the broker fails a request without credit for the response.
	receiver, err := c.session.NewReceiver(ctx, address, &amqp.ReceiverOptions{
		Name: name, Properties: paired, TargetAddress: address, RequestedSenderSettleMode: settled, SettlementMode: first, Credit: 8,
	})
	if err != nil {
		return nil, managementError(err)
	}
	sender, err := c.session.NewSender(ctx, address, &amqp.SenderOptions{
		Name: name, Properties: paired, SourceAddress: address, SettlementMode: settled, RequestedReceiverSettleMode: first,
	})
	if err != nil {
		return nil, managementError(err)
	}
	return &rabbitManager{requester{sender, receiver}}, nil
}

func (m *rabbitManager) describe(ctx context.Context, queue string) (map[string]any, error) {
	response, err := m.request(ctx, &amqp.Message{Value: amqp.Null{}, Properties: &amqp.MessageProperties{
		MessageID: "1", Subject: new("GET"), To: new(rabbitMQ.address(destination{name: queue, kind: kindQueue})), ReplyTo: new("$me"),
	}})
	if err != nil {
		return nil, err
	}
	if p := response.Properties; p != nil && p.Subject != nil && *p.Subject == "404" {
		return nil, errNotFound
	}
	info, _ := response.Value.(map[string]any)
	return info, nil
}

func (m *rabbitManager) waiting(ctx context.Context, queue string) (int64, error) {
	info, err := m.describe(ctx, queue)
	if err != nil {
		return 0, err
	}
	count, err := strconv.ParseInt(fmt.Sprint(info["message_count"]), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%w: %.300v", errNoManagement, info)
	}
	return count, nil
}

func (m *rabbitManager) check(ctx context.Context, d destination) error {
	if !strings.HasPrefix(rabbitMQ.address(d), "/queues/") {
		return nil
	}
	_, err := m.waiting(ctx, d.name)
	return err
}

// refuseStream fails if the source is a stream. It asks on a separate connection, so that a refusal does not affect the messages.
func (c *config) refuseStream(ctx context.Context, at endpoint) error {
	conn, err := c.dialEndpoint(ctx, at, newContainerID())
	if err != nil {
		return err
	}
	defer conn.close(ctx)
	ctx, done := conn.bound(ctx, c.timeout)
	defer done()
	var info map[string]any
	m, err := newRabbitManager(ctx, conn)
	if err == nil {
		info, err = m.describe(ctx, c.destination.name)
	}
	switch {
	case info["type"] == "stream":
		return refusedError{errors.New("it is a stream, which records no acknowledgements, so each restart or takeover would skip messages; " +
			"bind a quorum queue to the same exchange, and consume from that")}
	case errors.Is(err, errNoManagement), errors.Is(err, errNotFound):
		return nil
	}
	return err
}

// adaptToRabbitMQ handles a body other than bytes, which RabbitMQ passes to readers of other protocols in its AMQP 1.0 encoding.
func (p *producer) adaptToRabbitMQ(message *amqp.Message) {
	if text, is := message.Value.(string); is && p.textAsData {
		message.Value, message.Data = nil, [][]byte{[]byte(text)}
	}
	if message.Data == nil && !p.warned.Swap(true) {
		p.log.Warn("readers that use AMQP 0-9-1 receive this body with extra bytes; set body: bytes, or rabbitmq-text: data for text")
	}
}

// exchangeError explains a rejection by an exchange, which has nevertheless passed the message to its other queues.
func (p *producer) exchangeError(err error) error {
	if p.failRejected {
		return ports.Inconclusive(component.Content(fmt.Errorf("%w; it is not retried, because the other queues of the exchange have it already", err)))
	}
	return ports.Inconclusive(fmt.Errorf("%w; each retry gives the other queues of the exchange a marked copy, unless you set if-exchange-rejects: fail", err))
}

package amqp

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/Azure/go-amqp"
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

func (m *rabbitManager) waiting(ctx context.Context, queue string) (int64, error) {
	response, err := m.request(ctx, &amqp.Message{Value: amqp.Null{}, Properties: &amqp.MessageProperties{
		MessageID: "1", Subject: new("GET"), To: new(rabbitMQ.address(destination{name: queue, kind: kindQueue})), ReplyTo: new("$me"),
	}})
	if err != nil {
		return 0, err
	}
	if p := response.Properties; p != nil && p.Subject != nil && *p.Subject == "404" {
		return 0, errNotFound
	}
	info, _ := response.Value.(map[string]any)
	count, err := strconv.ParseInt(fmt.Sprint(info["message_count"]), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%w: %.300v", errNoManagement, response.Value)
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

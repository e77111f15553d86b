package jetstream_test

import (
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// TestMaxPayloadLowered: the server does not announce a lower max_payload, and its error makes the library close the connection. The producer opens
// a new one, refuses the large message for its size, and continues.
func TestMaxPayloadLowered(t *testing.T) {
	b := newBroker(t)
	b.client(natsjs.StreamConfig{Name: "DONE"})
	var log logBuffer
	p := newProducer(t, &log, "url: "+b.ClientURL(), "stream: DONE", "subject: DONE.x")
	open(t, p)
	if err := p.Produce(within(t), batch("before", ports.MetaMessageID, "1")); err != nil {
		t.Fatal(err)
	}
	b.reload(func(o *server.Options) { o.MaxPayload = 4 << 10 })
	eventually(t, "the large message is refused", func() error {
		err := p.Produce(within(t), batch(strings.Repeat("x", 8<<10), ports.MetaMessageID, "2"))
		if err == nil {
			t.Fatal("the large message was accepted")
		}
		if component.IsContent(err) {
			return nil
		}
		return err
	})
	if err := p.Produce(within(t), batch("after", ports.MetaMessageID, "3")); err != nil {
		t.Fatal(err)
	}
	if stored := b.stored("DONE"); len(stored) != 2 || !strings.Contains(log.String(), "opening a new one") {
		t.Errorf("%d messages are stored, want 2\n%s", len(stored), log.String())
	}
}

// TestConsumerConnectionClosed: a consumer continues after such an error. The server sends one for each request with a lower max_control_line.
func TestConsumerConnectionClosed(t *testing.T) {
	b := newBroker(t)
	b.client(natsjs.StreamConfig{Name: "ORDERS"})
	var log logBuffer
	c := newConsumer(t, &log, "url: "+b.ClientURL(), "stream: ORDERS", "durable: "+strings.Repeat("d", 200), "create-consumer: true", "ack-wait: 1s")
	open(t, c)
	b.publish("ORDERS.x", "first")
	first := receive(t, c)
	b.reload(func(o *server.Options) { o.MaxControlLine = 150 })
	if err := first.Settle(within(t), nil); err == nil {
		t.Fatal("the acknowledgement was accepted")
	}
	b.reload(func(o *server.Options) { o.MaxControlLine = server.MAX_CONTROL_LINE_SIZE })
	eventually(t, "the message is redelivered and acknowledged", func() error {
		again, err := c.Receive(within(t))
		if err != nil {
			return err
		}
		if again.MessageID != first.MessageID {
			t.Errorf("id %s, want %s", again.MessageID, first.MessageID)
		}
		return again.Settle(within(t), nil)
	})
}

// reload changes the options of the running server.
func (b *broker) reload(change func(*server.Options)) {
	b.t.Helper()
	options := b.options
	change(&options)
	if err := b.ReloadOptions(&options); err != nil {
		b.t.Fatal(err)
	}
}

package jetstream_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/jetstream"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/component/componenttest"
)

func init() { componenttest.ServeIfPlugin(jetstream.Components()...) }

// conformanceFixture starts a server with a password and the stream ORDERS. The component reaches it through a proxy.
func conformanceFixture(t *testing.T, options string) componenttest.Fixture {
	t.Parallel()
	const password, wrong = "right-password", "wrong-password"
	b := newBroker(t, func(o *server.Options) { o.Username, o.Password = "shop", password })
	client, err := nats.Connect(b.ClientURL(), nats.UserInfo("shop", password), nats.NoReconnect())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	js, err := natsjs.New(client)
	if err != nil {
		t.Fatal(err)
	}
	stream, err := js.CreateStream(within(t), natsjs.StreamConfig{Name: "ORDERS", Subjects: []string{"orders.>"}, MaxMsgSize: 4096})
	if err != nil {
		t.Fatal(err)
	}
	proxy := componenttest.NewProxy(t, b.Addr().String())
	options = fmt.Sprintf("{url: 'nats://%s', user: shop, password: %s, stream: ORDERS, %s}", proxy.Address(), password, options)
	return componenttest.Fixture{
		Options: options, Denied: strings.Replace(options, password, wrong, 1), Secrets: []string{password, wrong},
		Outage: proxy.Outage, Stall: proxy.Stall,
		Put: func(content []byte) error {
			_, err := js.Publish(within(t), "orders.new", content)
			return err
		},
		Received: func() (contents [][]byte, err error) {
			info, err := stream.Info(within(t))
			for seq := uint64(1); err == nil && seq <= info.State.LastSeq; seq++ {
				var stored *natsjs.RawStreamMsg
				if stored, err = stream.GetMsg(within(t), seq); err == nil && stored.Subject == "orders.done" {
					contents = append(contents, stored.Data)
				}
			}
			return contents, err
		},
	}
}

func TestConsumerConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("the suite starts processes and servers")
	}
	componenttest.Run(t, jetstream.Components()[0], func(t *testing.T) componenttest.Fixture {
		return conformanceFixture(t, "durable: work, nak-delay: 10ms, ack-wait: 4s")
	})
}

func TestProducerConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("the suite starts processes and servers")
	}
	componenttest.Run(t, jetstream.Components()[1], func(t *testing.T) componenttest.Fixture {
		fixture := conformanceFixture(t, "subject: orders.done, fence: orders.term")
		fixture.Bad = make([]byte, 8192)
		fixture.Evaluate = func(*component.Message) map[string][]any { return map[string][]any{"subject": {"orders.done"}} }
		return fixture
	})
}

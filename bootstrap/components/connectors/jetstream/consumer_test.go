package jetstream_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

func TestConsume(t *testing.T) {
	b := newBroker(t)
	b.client(natsjs.StreamConfig{Name: "ORDERS"})
	b.publish("ORDERS.a", "one", "Priority", "high", "Tag", "x", "Tag", "y", natsjs.MsgIDHeader, "m-1")
	b.publish("ORDERS.b", "two")

	var log logBuffer
	c := newConsumer(t, &log, "url: "+b.ClientURL(), "stream: ORDERS", "durable: work")
	if !c.Redelivers() {
		t.Error("the server delivers again what was not acknowledged")
	}
	open(t, c)
	first := receive(t, c)
	meta := first.Batch.Meta
	for key, want := range map[string]string{
		"Priority": "high", "Tag": `["x","y"]`, "jetstream_stream": "ORDERS", "jetstream_subject": "ORDERS.a",
		"jetstream_sequence": "1", "jetstream_consumer": "work", "jetstream_delivered": "1",
	} {
		if got := meta(key); got != want {
			t.Errorf("metadata %s is %q, want %q", key, got, want)
		}
	}
	if got := content(t, first.Batch); got != "one" {
		t.Errorf("content %q", got)
	}
	stamp := b.stored("ORDERS")[0].Time.UnixNano()
	if want := "ORDERS/work/1@" + strconv.FormatInt(stamp, 10); first.MessageID != want {
		t.Errorf("id %q, want %q", first.MessageID, want)
	}
	second := receive(t, c)
	settle(t, first, nil)
	settle(t, first, errors.New("too late")) // once is all that counts
	settle(t, second, nil)
	b.acknowledged()
	if info := b.durable("ORDERS", "work"); info.NumRedelivered != 0 || info.Delivered.Consumer != 2 {
		t.Errorf("delivered %d, again %d", info.Delivered.Consumer, info.NumRedelivered)
	}
}

// A message that failed comes again under its id, later each time; a message that this node may not continue with comes at once.
func TestGivenBack(t *testing.T) {
	b := newBroker(t)
	b.client(natsjs.StreamConfig{Name: "ORDERS"})
	b.publish("ORDERS.a", "one")
	var log logBuffer
	c := newConsumer(t, &log, "url: "+b.ClientURL(), "stream: ORDERS", "durable: work", "nak-delay: 50ms", "max-nak-delay: 100ms",
		"ack-wait: 1m")
	open(t, c)
	id := ""
	for i, failure := range []error{
		errors.New("no"), errors.New("no again"), fmt.Errorf("left: %w", ports.ErrGateShut), ports.ErrStopping, nil,
	} {
		d := receive(t, c)
		if id == "" {
			id = d.MessageID
		}
		if d.MessageID != id || d.Batch.Meta("jetstream_delivered") != strconv.Itoa(i+1) {
			t.Errorf("delivery %d: id %s, delivered %s; want id %s", i+1, d.MessageID, d.Batch.Meta("jetstream_delivered"), id)
		}
		settle(t, d, failure)
	}
	b.acknowledged()
}

// What a node that has died had is delivered to the next under the same ids.
func TestTakeover(t *testing.T) {
	b := newBroker(t)
	b.client(natsjs.StreamConfig{Name: "ORDERS"})
	for i := range 10 {
		b.publish("ORDERS.a", strconv.Itoa(i))
	}
	options := []string{"url: " + b.ClientURL(), "stream: ORDERS", "durable: work", "ack-wait: 300ms"}
	var log logBuffer
	dead := newConsumer(t, &log, options...)
	if err := dead.Open(within(t)); err != nil {
		t.Fatal(err)
	}
	ids := map[string]string{}
	for range 4 {
		d := receive(t, dead)
		ids[content(t, d.Batch)] = d.MessageID
	}
	// It closes without settling: to the server that is a death. What nobody had asked for is given back at once.
	closeIt(t, dead)

	next := newConsumer(t, &log, options...)
	open(t, next)
	got := map[string]string{}
	for len(got) < 10 {
		d := receive(t, next)
		got[content(t, d.Batch)] = d.MessageID
		settle(t, d, nil)
	}
	for text, id := range ids {
		if got[text] != id {
			t.Errorf("message %s: id %s, was %s", text, got[text], id)
		}
	}
	b.acknowledged()
}

// As long as a message is being worked on the server is told so. What passes is measured in a message beside it, which is
// given back for more than twice the server's patience; that is longer than a busy machine stands still.
func TestWorkTakesLonger(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	b.client(natsjs.StreamConfig{Name: "ORDERS"})
	b.publish("ORDERS.a", "long")
	b.publish("ORDERS.a", "clock")
	var log logBuffer
	c := newConsumer(t, &log, "url: "+b.ClientURL(), "stream: ORDERS", "durable: work", "ack-wait: 4s", "nak-delay: 10s")
	open(t, c)
	long, clock := receive(t, c), receive(t, c)
	settle(t, clock, errors.New("later"))
	clock = receive(t, c)
	if got := content(t, clock.Batch); got != "clock" {
		t.Errorf("%q came again while it was being worked on", got)
	}
	settle(t, clock, nil)
	settle(t, long, nil)
	b.acknowledged()
}

// More is never fetched than there is room for, whatever waits, and what was handed over does not count: the engine may
// keep messages for an operator.
func TestPrefetch(t *testing.T) {
	b := newBroker(t)
	b.client(natsjs.StreamConfig{Name: "ORDERS"})
	for i := range 50 {
		b.publish("ORDERS.a", strconv.Itoa(i))
	}
	var log logBuffer
	c := newConsumer(t, &log, "url: "+b.ClientURL(), "stream: ORDERS", "durable: work", "prefetch: 3", "ack-wait: 1m")
	open(t, c)
	var all []*ports.Delivery
	for len(all) < 10 {
		all = append(all, receive(t, c))
	}
	eventually(t, "some are fetched ahead", func() error {
		n := b.durable("ORDERS", "work").NumAckPending
		if n > 13 {
			t.Fatalf("%d are out, with room for 3", n)
		}
		if n < 12 {
			return fmt.Errorf("%d are out", n)
		}
		return nil
	})
	for i, d := range all {
		if got := content(t, d.Batch); got != strconv.Itoa(i) {
			t.Errorf("message %d is %s", i, got)
		}
		settle(t, d, nil)
	}
}

func TestIDFromHeader(t *testing.T) {
	b := newBroker(t)
	b.client(natsjs.StreamConfig{Name: "ORDERS"})
	b.publish("ORDERS.a", "one", natsjs.MsgIDHeader, "abc")
	b.publish("ORDERS.a", "two")
	var log logBuffer
	c := newConsumer(t, &log, "url: "+b.ClientURL(), "stream: ORDERS", "durable: work", "message-id: header")
	open(t, c)
	if d := receive(t, c); d.MessageID != "ORDERS/work/id:abc" {
		t.Errorf("id %s", d.MessageID)
	}
	if d := receive(t, c); !strings.HasPrefix(d.MessageID, "ORDERS/work/2@") {
		t.Errorf("id without the header %s", d.MessageID)
	}
}

// A stream that was deleted and made again begins to count anew; its messages are others all the same.
func TestStreamMadeAgain(t *testing.T) {
	b := newBroker(t)
	js := b.client(natsjs.StreamConfig{Name: "ORDERS"})
	b.publish("ORDERS.a", "one")
	var log logBuffer
	c := newConsumer(t, &log, "url: "+b.ClientURL(), "stream: ORDERS", "durable: work", "create-stream: true", `stream-subjects: "ORDERS.>"`)
	open(t, c)
	first := receive(t, c)
	settle(t, first, nil)
	if err := js.DeleteStream(within(t), "ORDERS"); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the stream is there again", func() error {
		// The caller of Receive is told why nothing comes, and goes on.
		ctx, cancel := context.WithCancel(within(t))
		cancel()
		_, _ = c.Receive(ctx)
		_, err := js.Stream(within(t), "ORDERS")
		return err
	})
	b.publish("ORDERS.a", "one")
	var again *ports.Delivery
	eventually(t, "its message comes", func() (err error) {
		again, err = c.Receive(within(t))
		return err
	})
	if again.MessageID == first.MessageID || again.Batch.Meta("jetstream_sequence") != "1" {
		t.Errorf("id %s, as before", again.MessageID)
	}
	settle(t, again, nil)
}

// The server is away when the consumer is opened, and again later. It comes back by itself.
func TestServerComesAndGoes(t *testing.T) {
	t.Parallel()
	b := newBroker(t, alone)
	b.client(natsjs.StreamConfig{Name: "ORDERS"})
	b.publish("ORDERS.a", "one")
	b.publish("ORDERS.a", "two")
	url := b.ClientURL()
	b.stop()
	var log logBuffer
	c := newConsumer(t, &log, "url: "+url, "stream: ORDERS", "durable: work", "connect-timeout: 200ms", "ack-wait: 500ms")
	open(t, c)
	if _, err := c.Receive(within(t)); err == nil || !strings.Contains(err.Error(), url) || !strings.Contains(err.Error(), "ORDERS") ||
		!strings.Contains(err.Error(), "work") {
		t.Errorf("while there is no server: %v", err)
	}
	b.start()
	next := func() (d *ports.Delivery) {
		eventually(t, "a message comes", func() (err error) {
			d, err = c.Receive(within(t))
			return err
		})
		return d
	}
	first := next()
	b.stop()
	if err := first.Settle(within(t), nil); err == nil {
		t.Error("acknowledged without a server")
	}
	b.start()
	// The server never heard of the acknowledgement: it comes again, the mirror would know it.
	var seen []string
	for !slices.Contains(seen, first.MessageID) || len(slices.Compact(slices.Sorted(slices.Values(seen)))) < 2 {
		d := next()
		seen = append(seen, d.MessageID)
		eventually(t, "it is acknowledged", func() error { return d.Settle(within(t), nil) })
	}
}

// What Open says when the server's answer is no.
func TestOpenRefused(t *testing.T) {
	b := newBroker(t)
	js := b.client(natsjs.StreamConfig{Name: "ORDERS"})
	for name, config := range map[string]natsjs.ConsumerConfig{
		"none":   {AckPolicy: natsjs.AckNonePolicy},
		"filter": {AckPolicy: natsjs.AckExplicitPolicy, FilterSubject: "ORDERS.b"},
		"heads":  {AckPolicy: natsjs.AckExplicitPolicy, HeadersOnly: true},
	} {
		config.Durable = name
		if _, err := js.CreateConsumer(within(t), "ORDERS", config); err != nil {
			t.Fatal(err)
		}
	}
	push := natsjs.ConsumerConfig{Durable: "pushed", DeliverSubject: "somewhere", AckPolicy: natsjs.AckExplicitPolicy}
	if _, err := js.CreatePushConsumer(within(t), "ORDERS", push); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		options []string
		want    []string
	}{
		"no stream":       {[]string{"stream: NONE", "durable: work"}, []string{"no such stream", "create-stream", "NONE", "work", path}},
		"no consumer":     {[]string{"stream: ORDERS", "durable: work", "create-consumer: false"}, []string{"no such consumer", "nats consumer add ORDERS work"}},
		"no acks":         {[]string{"stream: ORDERS", "durable: none"}, []string{"ack policy AckNone", "--ack=explicit"}},
		"no content":      {[]string{"stream: ORDERS", "durable: heads"}, []string{"headers without content"}},
		"pushed":          {[]string{"stream: ORDERS", "durable: pushed"}, []string{"pushed to", "--pull"}},
		"another subject": {[]string{"stream: ORDERS", "durable: filter", "subject: ORDERS.a"}, []string{"[ORDERS.b]", "[ORDERS.a]"}},
		"not in the stream": {[]string{"stream: NEW", "durable: work", "create-stream: true", "stream-subjects: ORDERS.a"},
			[]string{"make the stream", "overlap"}},
	} {
		t.Run(name, func(t *testing.T) {
			var log logBuffer
			c := newConsumer(t, &log, append(test.options, "url: "+b.ClientURL())...)
			err := c.Open(within(t))
			for _, want := range append(test.want, b.ClientURL()) {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("%v\nhas no %q", err, want)
				}
			}
			closeIt(t, c)
		})
	}
}

func TestConsumerLife(t *testing.T) {
	b := newBroker(t)
	b.client(natsjs.StreamConfig{Name: "ORDERS"})
	var log logBuffer
	c := newConsumer(t, &log, "url: "+b.ClientURL(), "stream: ORDERS", "durable: work")
	closeIt(t, c)
	if _, err := c.Receive(within(t)); err == nil {
		t.Error("received before it was opened")
	}
	if n := b.NumClients(); n != 1 {
		t.Errorf("%d connections before it was opened, want the test's own", n)
	}
	for range 2 { // it can be opened again
		if err := c.Open(within(t)); err != nil {
			t.Fatal(err)
		}
		if err := c.Open(within(t)); err == nil {
			t.Error("opened twice")
		}
		closeIt(t, c)
		closeIt(t, c)
	}
	eventually(t, "the connections are gone", func() error {
		if n := b.NumClients(); n != 1 {
			return fmt.Errorf("%d", n)
		}
		return nil
	})
}

// With one message out at a time the next one waits for the one that failed.
func TestOrderKept(t *testing.T) {
	b := newBroker(t)
	b.client(natsjs.StreamConfig{Name: "ORDERS"})
	for i := range 3 {
		b.publish("ORDERS.a", strconv.Itoa(i))
	}
	var log logBuffer
	c := newConsumer(t, &log, "url: "+b.ClientURL(), "stream: ORDERS", "durable: work", "max-ack-pending: 1", "nak-delay: 50ms")
	open(t, c)
	var order []string
	for _, failure := range []error{errors.New("no"), nil, nil, errors.New("no"), nil} {
		d := receive(t, c)
		order = append(order, content(t, d.Batch))
		settle(t, d, failure)
	}
	if got := strings.Join(order, " "); got != "0 0 1 2 2" {
		t.Errorf("received %s", got)
	}
	b.acknowledged()
}

// An operator deletes the consumer while it is in use: it goes on where it was, not at the beginning of the stream, nor behind what has
// come meanwhile.
func TestConsumerMadeAgain(t *testing.T) {
	t.Parallel()
	for _, deliver := range []string{"all", "new"} {
		t.Run(deliver, func(t *testing.T) {
			b := newBroker(t)
			js := b.client(natsjs.StreamConfig{Name: "ORDERS"})
			var log logBuffer
			c := newConsumer(t, &log, "url: "+b.ClientURL(), "stream: ORDERS", "durable: work", "deliver: "+deliver, "prefetch: 100")
			open(t, c)
			const before = 1200 // more than may be fetched before the server is asked how far it is
			for range before {
				if _, err := js.PublishAsync("ORDERS.a", []byte("old")); err != nil {
					t.Fatal(err)
				}
			}
			<-js.PublishAsyncComplete()
			for range before {
				settle(t, receive(t, c), nil)
			}
			if err := js.DeleteConsumer(within(t), "ORDERS", "work"); err != nil {
				t.Fatal(err)
			}
			b.publish("ORDERS.a", "next")
			again, ctx := 0, within(t)
			for {
				d, err := c.Receive(ctx)
				if ctx.Err() != nil {
					t.Fatal("what came after it was deleted is lost")
				}
				if err != nil {
					continue // that it has been deleted
				}
				settle(t, d, nil)
				if content(t, d.Batch) == "next" {
					break
				}
				again++
			}
			if again >= before/2 {
				t.Errorf("%d messages came again", again)
			}
		})
	}
}

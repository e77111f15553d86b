package jetstream_test

import (
	"strconv"
	"testing"

	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// BenchmarkProduce: one message of 256 bytes at a time, acknowledged by a stream in memory; bare is the client alone.
func BenchmarkProduce(b *testing.B) {
	s := newBroker(b)
	js := s.client(natsjs.StreamConfig{Name: "DONE", Storage: natsjs.MemoryStorage, MaxMsgs: 1000})
	content := string(make([]byte, 256))
	b.Run("bare", func(b *testing.B) {
		for i := range b.N {
			msg := &nats.Msg{Subject: "DONE.x", Data: []byte(content)}
			if _, err := js.PublishMsg(b.Context(), msg, natsjs.WithMsgID("bare-"+strconv.Itoa(b.N)+"-"+strconv.Itoa(i))); err != nil {
				b.Fatal(err)
			}
		}
	})
	for name, options := range map[string][]string{"component": nil, "fenced": {"fence: DONE.term"}} {
		b.Run(name, func(b *testing.B) {
			p := newProducer(b, new(logBuffer), append(options, "url: "+s.ClientURL(), "stream: DONE", "subject: DONE.x")...)
			open(b, p)
			for i := range b.N {
				id := name + "-" + strconv.Itoa(b.N) + "-" + strconv.Itoa(i)
				if err := p.Produce(b.Context(), batch(content, ports.MetaMessageID, id, ports.MetaTerm, "1:a")); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkConsume: messages of 256 bytes that wait in a stream in memory, one at a time, each acknowledged and the answer
// waited for; bare is the client's own iterator.
func BenchmarkConsume(b *testing.B) {
	s := newBroker(b)
	js := s.client()
	content := string(make([]byte, 256))
	fill := func(b *testing.B, stream string) {
		b.Helper()
		_ = js.DeleteStream(within(b), stream)
		if _, err := js.CreateStream(within(b), natsjs.StreamConfig{Name: stream, Storage: natsjs.MemoryStorage, Subjects: []string{stream}}); err != nil {
			b.Fatal(err)
		}
		for range b.N {
			if err := s.nc.Publish(stream, []byte(content)); err != nil {
				b.Fatal(err)
			}
		}
		if err := s.nc.FlushWithContext(within(b)); err != nil {
			b.Fatal(err)
		}
		b.ResetTimer()
	}
	b.Run("bare", func(b *testing.B) {
		fill(b, "BARE")
		c, err := js.CreateConsumer(within(b), "BARE", natsjs.ConsumerConfig{Durable: "work", AckPolicy: natsjs.AckExplicitPolicy})
		if err != nil {
			b.Fatal(err)
		}
		all, err := c.Messages()
		if err != nil {
			b.Fatal(err)
		}
		defer all.Stop()
		for range b.N {
			msg, err := all.Next()
			if err == nil {
				err = msg.DoubleAck(b.Context())
			}
			if err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("component", func(b *testing.B) {
		fill(b, "OURS")
		c := newConsumer(b, new(logBuffer), "url: "+s.ClientURL(), "stream: OURS", "durable: work")
		open(b, c)
		for range b.N {
			d, err := c.Receive(b.Context())
			if err == nil {
				err = d.Settle(b.Context(), nil)
			}
			if err != nil {
				b.Fatal(err)
			}
		}
	})
}

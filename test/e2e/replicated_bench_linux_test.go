package e2e_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/testserver"
)

// relayGroup is as large as a group of Understudy.
const relayGroup = 512

// replicatedRates has a baseline of equal durability: Benthos passes the lines through a JetStream stream with three replicas, which sync
// each write.
func replicatedRates(workflow string) func(*testing.B) (ours, benthos float64) {
	const lines = 100_000
	return func(b *testing.B) (ours, benthos float64) {
		j := linesJobOn(untuned(b, workflow))
		output, file := appending(b)
		end := startRelay(b, j.write(b, lines), fmt.Sprintf("input: {relay: {}}\npipeline: {threads: 1, processors: %s}\noutput: %s", uppercase, output))
		benthos = awaitCount(b, linesIn(file), lines)
		end()
		j.feed(b, lines)
		ours = awaitCount(b, j.arrived, lines)
		checkLines(b, j, lines)
		return ours, benthos
	}
}

// replicatedCallRates posts lines one at a time. Its baseline also repeats at most one call after a crash: Benthos reads ahead from the stream
// of replicatedRates, and waits for the acknowledgement of each line before the next call.
func replicatedCallRates(b *testing.B) (ours, benthos float64) {
	const lines = 5000
	j, output, reset := receiverJob(b, 0)
	end := startRelay(b, j.write(b, lines), "input: {relay_one: {}}\noutput: "+output)
	benthos = awaitCount(b, j.arrived, lines)
	end()
	reset()
	j.feed(b, lines)
	return awaitCount(b, j.arrived, lines), benthos
}

// startRelay starts three NATS servers, a Benthos stream that publishes the lines of a file, and the stream reader.
func startRelay(b *testing.B, file, reader string) (end func()) {
	config := filepath.Join(b.TempDir(), "nats.conf")
	check(b, os.WriteFile(config, []byte("jetstream {sync_interval: always}\n"), 0o600))
	program := filepath.Join(b.TempDir(), "nats-server")
	check(b, cluster.BuildServer(b.Context(), program, "github.com/nats-io/nats-server/v2"))
	servers := testserver.StartNATS(b, program, 3, "-c", config)
	conn, err := nats.Connect(servers[0].URL)
	check(b, err)
	env := relayEnvironment(b, conn)
	const writer = `input: {batched: {child: {file: {paths: [%q]}}, policy: {count: %d, period: 100ms}}}
pipeline: {threads: 1, processors: [{mutation: meta id = counter()}]}
output: {relay: {}}`
	const quiet = "\nlogger: {level: NONE}"
	endReader := nativeStreamIn(b, env, reader+quiet)
	endWriter := nativeStreamIn(b, env, fmt.Sprintf(writer, file, relayGroup)+quiet)
	return func() {
		endWriter()
		endReader()
		conn.Close()
		for _, server := range servers {
			server.Kill()
		}
	}
}

// relayEnvironment creates the stream, and adds the inputs relay and relay_one, and the output relay. The free module of Benthos has none
// for JetStream.
func relayEnvironment(b *testing.B, conn *nats.Conn) *service.Environment {
	js, err := jetstream.New(conn)
	check(b, err)
	eventually(b, "the stream is there", func() error {
		_, err := js.CreateOrUpdateStream(b.Context(), jetstream.StreamConfig{Name: "records", Replicas: 3})
		return err
	})
	consumer, err := js.CreateOrUpdateConsumer(within(b), "records", jetstream.ConsumerConfig{
		Durable: "relay", AckPolicy: jetstream.AckAllPolicy, MaxAckPending: 4 * relayGroup, AckWait: time.Hour,
	})
	check(b, err)
	r := streamRelay{js: js, ready: make(chan jetstream.Msg, relayGroup)}
	consuming, err := consumer.Consume(func(m jetstream.Msg) { r.ready <- m }, jetstream.PullMaxMessages(2*relayGroup))
	check(b, err)
	b.Cleanup(consuming.Stop)
	env := service.NewEnvironment()
	check(b, env.RegisterBatchInput("relay", service.NewConfigSpec(),
		func(*service.ParsedConfig, *service.Resources) (service.BatchInput, error) { return r, nil }))
	check(b, env.RegisterInput("relay_one", service.NewConfigSpec(),
		func(*service.ParsedConfig, *service.Resources) (service.Input, error) {
			return serialRelay{streamRelay: r, inFlight: make(chan struct{}, 1)}, nil
		}))
	check(b, env.RegisterBatchOutput("relay", service.NewConfigSpec(),
		func(*service.ParsedConfig, *service.Resources) (service.BatchOutput, service.BatchPolicy, int, error) {
			return r, service.BatchPolicy{}, 1, nil
		}))
	return env
}

type streamRelay struct {
	js    jetstream.JetStream
	ready chan jetstream.Msg
}

func (streamRelay) Connect(context.Context) error { return nil }
func (streamRelay) Close(context.Context) error   { return nil }

// WriteBatch publishes each record under its id, and then waits for all acknowledgements.
func (r streamRelay) WriteBatch(ctx context.Context, batch service.MessageBatch) (err error) {
	acks := make([]jetstream.PubAckFuture, len(batch))
	for i, m := range batch {
		content, _ := m.AsBytes()
		id, _ := m.MetaGet("id")
		acks[i], err = r.js.PublishAsync("records", content, jetstream.WithMsgID(id))
		if err != nil {
			return err
		}
	}
	for _, ack := range acks {
		select {
		case <-ack.Ok():
		case err = <-ack.Err():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

// ReadBatch acknowledges only the last record of each batch, which is the cheapest way.
func (r streamRelay) ReadBatch(ctx context.Context) (batch service.MessageBatch, _ service.AckFunc, _ error) {
	var last jetstream.Msg
	for last == nil || len(r.ready) > 0 && len(batch) < relayGroup {
		select {
		case last = <-r.ready:
			batch = append(batch, service.NewMessage(last.Data()))
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
	return batch, func(_ context.Context, err error) error {
		if err != nil {
			return last.Nak()
		}
		return last.Ack()
	}, nil
}

// serialRelay reads the next record only when the servers have confirmed the acknowledgement of the previous one.
type serialRelay struct {
	streamRelay
	inFlight chan struct{}
}

func (r serialRelay) Read(ctx context.Context) (*service.Message, service.AckFunc, error) {
	var record jetstream.Msg
	select {
	case r.inFlight <- struct{}{}:
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	select {
	case record = <-r.ready:
	case <-ctx.Done():
		<-r.inFlight
		return nil, nil, ctx.Err()
	}
	return service.NewMessage(record.Data()), func(ctx context.Context, err error) error {
		defer func() { <-r.inFlight }()
		if err != nil {
			return record.Nak()
		}
		return record.DoubleAck(ctx)
	}, nil
}

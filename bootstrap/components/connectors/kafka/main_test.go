package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/kafka"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge/bridgetest"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/component/componenttest"
	"github.com/understudy-ha/understudy/test/testserver"
)

func init() { componenttest.ServeIfPlugin(kafka.Components()...) }

const patience = time.Minute

// TestBroker runs all tests that need a broker, because one takes seconds to start.
func TestBroker(t *testing.T) {
	server := testserver.StartKafka(t, 8, "log.cleaner.backoff.ms=200", "transaction.partition.verification.enable=false")
	b := &broker{Kafka: server, proxies: make(chan *testserver.Proxy, len(server.Proxies))}
	for _, proxy := range server.Proxies {
		b.proxies <- proxy
	}
	// The first use of a group and of a transaction creates Kafka's internal topics.
	first := b.newTopic(t, 1)
	for kind := range int8(2) {
		eventually(t, "the coordinators are ready", func() bool {
			response, err := (&kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKeys: []string{"first"}}).RequestWith(t.Context(), first.client)
			return err == nil && response.Coordinators[0].ErrorCode == 0
		})
	}
	first.transact(true, "first")

	for _, definition := range kafka.Components() {
		t.Run("conformance of the "+string(definition.Spec.Kind), func(t *testing.T) {
			t.Parallel()
			componenttest.Run(t, definition, func(t *testing.T) componenttest.Fixture { return b.fixture(t, definition.Spec.Kind) })
		})
	}
	for name, test := range map[string]func(*testing.T, *broker){
		"Java client": testJavaClient, "logins": testLogins, "refusals": testRefusals, "compression": testCompression,
		"connection test": testConnectionTest,

		"lost commit answer": testLostCommitAnswer, "shared transactions": testSharedTransactions, "late old master": testLateOldMaster,
		"late retry": testLateRetry, "refused records": testRefusedRecords, "replaced destination": testReplacedDestination,
		"foreign state topic": testForeignStateTopic, "hanging transaction": testHangingTransaction, "quota": testQuota,
		"refusal in a group": testRefusalInAGroup, "abandoned call": testAbandonedCall,

		"held record": testHeldRecord, "transactional source": testTransactionalSource, "compacted source": testCompactedSource,
		"replaced source": testReplacedSource, "added partitions": testAddedPartitions, "removed records": testRemovedRecords,
		"lost offsets": testLostOffsets, "event time": testEventTime, "busy group": testBusyGroup, "large backlog": testLargeBacklog,

		"marks on all nodes": testMarksOnAllNodes, "transactional crash": testTransactionalCrash, "transactional lost answer": testTransactionalLostAnswer,
		"backlog on all nodes": testBacklogOnAllNodes, "slow message in a rebalance": testSlowMessageInARebalance,

		"several topics": testSeveralTopics, "computed topic": testComputedTopic, "replaced while stopped": testReplacedWhileStopped,
		"OAuth": testOAuth, "lost end markers": testLostEndMarkers,
		"two clusters": testTwoClusters, "moved service": testMovedService, "changed parts": testChangedParts,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, b)
		})
	}
}

type broker struct {
	*testserver.Kafka
	proxies chan *testserver.Proxy
	topics  atomic.Int64
}

// proxy returns a proxy that no other test uses, and the options that connect through it.
func (b *broker) proxy(t *testing.T) (*testserver.Proxy, string) {
	proxy := <-b.proxies
	t.Cleanup(func() { b.proxies <- proxy })
	return proxy, fmt.Sprintf("brokers: '%s', user: shop, password: %s, sasl: plain", proxy.Address(), testserver.KafkaPassword)
}

func (b *broker) fixture(t *testing.T, kind component.Kind) componenttest.Fixture {
	t.Parallel()
	proxy, login := b.proxy(t)
	topic := b.newTopic(t, 2, "max.message.bytes", "4096")
	options := fmt.Sprintf("{%s, topic: %s, refresh: 200ms}", login, topic.name)
	if kind == component.KindConsumer {
		options = fmt.Sprintf("{%s, topic: %s, group: %[2]s, retry-delay: 10ms, session-timeout: 4s}", login, topic.name)
	}
	const wrong = "wrong-password"
	fixture := componenttest.Fixture{
		Options: options, Denied: strings.Replace(options, testserver.KafkaPassword, wrong, 1), Secrets: []string{testserver.KafkaPassword, wrong},
		Silence: proxy.Silence, Impatient: "{connect-timeout: 1s, " + strings.Replace(options[1:], proxy.Address(), proxy.Address()+","+proxy.Address(), 1),
		Outage: proxy.Outage, Stall: proxy.DropAnswers, Limit: func() func() { return topic.limitConnections(proxy) },
		Put: func(content []byte) error {
			return topic.client.ProduceSync(t.Context(), &kgo.Record{Value: content, Partition: int32(len(content) % 2)}).FirstErr()
		},
		PutHeaders: func(content []byte, headers map[string]string) error {
			r := &kgo.Record{Value: content}
			for name, value := range headers {
				r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
			}
			return topic.client.ProduceSync(t.Context(), r).FirstErr()
		},
		Headers: func() (map[string]string, error) {
			headers := map[string]string{}
			for _, h := range topic.read()[0].Headers {
				headers[h.Key] = string(h.Value)
			}
			return headers, nil
		},
		Expire: func() error {
			all := []kmsg.DeleteRecordsRequestTopicPartition{{Partition: 0, Offset: -1}, {Partition: 1, Offset: -1}}
			_, err := topic.client.Request(t.Context(), &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: topic.name, Partitions: all}}, TimeoutMillis: 60_000})
			return err
		},
		Received: func() (contents [][]byte, _ error) {
			for _, r := range topic.read() {
				contents = append(contents, r.Value)
			}
			return contents, nil
		},
	}
	forbidden := "partitions: 3"
	if kind == component.KindProducer {
		fixture.Bad, forbidden = make([]byte, 8192), "transactional-id: "+topic.name
	}
	fixture.Amend, fixture.Forbidden = fixture.Put, []string{strings.Replace(options, "{", "{"+forbidden+", ", 1)}
	fixture.Arrivals = func() (all []componenttest.Arrival, _ error) {
		for _, r := range topic.read() {
			headers := map[string]string{}
			for _, h := range r.Headers {
				headers[h.Key] = string(h.Value)
			}
			all = append(all, componenttest.Arrival{Content: r.Value, Key: headers["Understudy-Key"], Marked: headers["Understudy-Possible-Duplicate"] == "true"})
		}
		return all, nil
	}
	if kind == component.KindProducer {
		fixture.Impatient = "{timeout: 3s, " + fixture.Impatient[1:]
	}
	return fixture
}

// topic is a new topic, with a client that connects directly. Its name is also that of its group.
type topic struct {
	t          *testing.T
	broker     *broker
	name       string
	partitions int32
	client     *kgo.Client
}

func (b *broker) newTopic(t *testing.T, partitions int32, configs ...string) *topic {
	t.Helper()
	p := &topic{t: t, broker: b, name: fmt.Sprint("topic-", b.topics.Add(1)), partitions: partitions}
	p.client = p.newClient()
	p.create(configs...)
	return p
}

func (p *topic) newClient(options ...kgo.Opt) *kgo.Client {
	p.t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(p.broker.Address), kgo.DefaultProduceTopic(p.name), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(20 * time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.RequestRetries(1000),
		kgo.UnknownTopicRetries(-1), kgo.FetchMaxWait(50 * time.Millisecond),
	}, options...)...)
	must(p.t, err)
	p.t.Cleanup(client.Close)
	return client
}

// limitConnections allows one connection to the listener behind a proxy, and uses it up. The broker then leaves new ones unanswered.
func (p *topic) limitConnections(proxy *testserver.Proxy) (end func()) {
	dial := func() net.Conn {
		connection, err := new(net.Dialer).DialContext(within(p.t), "tcp", proxy.Address())
		must(p.t, err)
		return connection
	}
	set := func(limit string, answers bool) {
		change := kmsg.IncrementalAlterConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{
				Name: fmt.Sprintf("listener.name.login%d.max.connections", slices.Index(p.broker.Proxies, proxy)), Value: &limit,
			}},
		}
		response := request[*kmsg.IncrementalAlterConfigsResponse](p, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{change}})
		must(p.t, kerr.ErrorForCode(response.Resources[0].ErrorCode))
		eventually(p.t, "the broker applies the limit "+limit, func() bool {
			probe := dial()
			defer probe.Close()
			must(p.t, probe.SetDeadline(time.Now().Add(3*time.Second)))
			_, err := probe.Write(kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.ApiVersionsRequest{}, 1))
			if err == nil {
				_, err = probe.Read(make([]byte, 1))
			}
			return (err == nil) == answers
		})
	}
	only := dial()
	p.t.Cleanup(func() { _ = only.Close() })
	set("1", false)
	return func() { set("1000", true) }
}

func request[R kmsg.Response](p *topic, request kmsg.Request) R {
	p.t.Helper()
	response, err := p.client.Request(within(p.t), request)
	must(p.t, err)
	typed, _ := response.(R)
	return typed
}

func (p *topic) create(configs ...string) {
	p.t.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: p.name, NumPartitions: p.partitions, ReplicationFactor: 1}
	for pair := range slices.Chunk(configs, 2) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: pair[0], Value: &pair[1]})
	}
	response := request[*kmsg.CreateTopicsResponse](p, &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 60_000})
	must(p.t, kerr.ErrorForCode(response.Topics[0].ErrorCode))
	p.ends()
}

// replace deletes the topic and creates it again.
func (p *topic) replace() {
	p.t.Helper()
	response := request[*kmsg.DeleteTopicsResponse](p, &kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &p.name}}, TimeoutMillis: 60_000})
	must(p.t, kerr.ErrorForCode(response.Topics[0].ErrorCode))
	eventually(p.t, "the topic is deleted", func() bool {
		return request[*kmsg.MetadataResponse](p, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &p.name}}}).Topics[0].ErrorCode != 0
	})
	p.client = p.newClient()
	p.create()
}

// ends returns the end of each partition, as soon as all have a leader.
func (p *topic) ends() (ends map[int32]int64) {
	p.t.Helper()
	wanted := kmsg.ListOffsetsRequestTopic{Topic: p.name}
	for id := range p.partitions {
		wanted.Partitions = append(wanted.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: id, Timestamp: -1, CurrentLeaderEpoch: -1})
	}
	eventually(p.t, "the partitions have leaders", func() bool {
		ends = map[int32]int64{}
		response, err := (&kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{wanted}}).RequestWith(p.t.Context(), p.client)
		if err != nil {
			return false
		}
		for _, topic := range response.Topics {
			for _, partition := range topic.Partitions {
				if partition.ErrorCode == 0 {
					ends[partition.Partition] = partition.Offset
				}
			}
		}
		return len(ends) == int(p.partitions)
	})
	return ends
}

// commits returns the committed offset of each partition, or -1.
func (p *topic) commits() []int64 {
	p.t.Helper()
	offsets := slices.Repeat([]int64{-1}, int(p.partitions))
	for _, topic := range request[*kmsg.OffsetFetchResponse](p, &kmsg.OffsetFetchRequest{Group: p.name}).Topics {
		for _, partition := range topic.Partitions {
			offsets[partition.Partition] = partition.Offset
		}
	}
	return offsets
}

func (p *topic) awaitCommits(want ...int64) {
	p.t.Helper()
	eventually(p.t, fmt.Sprint("the offsets ", want, " are committed"), func() bool { return slices.Equal(p.commits(), want) })
}

func (p *topic) put(partition int32, values ...string) {
	p.t.Helper()
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Partition: partition, Value: []byte(value), Timestamp: time.UnixMilli(time.Now().Truncate(time.Hour).UnixMilli())})
	}
	must(p.t, p.client.ProduceSync(within(p.t), records...).FirstErr())
}

func (p *topic) transact(commit bool, value string) {
	p.t.Helper()
	client := p.newClient(kgo.TransactionalID(p.name + "-sender"))
	eventually(p.t, "a transaction begins", func() bool { return client.BeginTransaction() == nil })
	must(p.t, client.ProduceSync(within(p.t), kgo.StringRecord(value)).FirstErr())
	must(p.t, client.EndTransaction(within(p.t), kgo.TransactionEndTry(commit)))
}

// read returns the committed records. It waits for transactions that are open.
func (p *topic) read() (records []*kgo.Record) {
	p.t.Helper()
	client := p.newClient(kgo.ConsumeTopics(p.name), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer client.Close()
	ends, ctx := p.ends(), within(p.t)
	for slices.Max(slices.Collect(maps.Values(ends))) > 0 {
		fetches := client.PollFetches(ctx)
		must(p.t, fetches.Err())
		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
			if r.Offset+1 >= ends[r.Partition] {
				ends[r.Partition] = 0
			}
		}
	}
	return records
}

func (p *topic) expect(want ...string) {
	p.t.Helper()
	var got []string
	for _, r := range p.read() {
		got = append(got, string(r.Value))
	}
	if !slices.Equal(got, want) {
		p.t.Fatalf("the topic has %.30q, want %.30q", got, want)
	}
}

func (p *topic) direct() string { return "brokers: '" + p.broker.Address + "'" }

// node builds components as one node does.
type node struct {
	t    *testing.T
	env  component.Env
	log  logBuffer
	host bridgetest.StateHost
}

func newNode(t *testing.T, allNodes bool) *node {
	n := &node{t: t}
	n.env = component.Env{
		Path: "test/channel/workflow/step", StateDir: t.TempDir(), AllNodes: allNodes, Adapter: &component.Scope{}, Process: &component.Scope{},
		Logger: slog.New(slog.NewTextHandler(&n.log, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log:\n%s", &n.log)
		}
	})
	return n
}

func (n *node) build(kind int, options string) (component.Component, error) {
	n.t.Helper()
	parsed, err := component.ParseYAML("{" + options + "}")
	must(n.t, err)
	return kafka.Components()[kind].Build(parsed, n.env)
}

const consumerKind, producerKind = 0, 1

func (n *node) open(kind int, options string) component.Component {
	n.t.Helper()
	instance, err := n.build(kind, options)
	must(n.t, err)
	must(n.t, instance.Open(component.WithHost(within(n.t), &n.host)))
	n.t.Cleanup(func() { must(n.t, instance.Close(context.WithoutCancel(n.t.Context()))) })
	return instance
}

type reader struct {
	component.Consumer
	t *testing.T
}

// consumer opens a consumer of the topic. options must have the brokers.
func (n *node) consumer(p *topic, options string) reader {
	n.t.Helper()
	c, _ := n.open(consumerKind, fmt.Sprintf("topic: %s, group: %[1]s, refresh: 100ms, %s", p.name, options)).(component.Consumer)
	return reader{c, n.t}
}

// next waits for a delivery, which must have this content.
func (r reader) next(want string) *component.Delivery {
	r.t.Helper()
	d, err := r.Receive(within(r.t))
	must(r.t, err)
	if got := string(d.Parts[0].Content); got != want {
		r.t.Fatalf("received %.30q, want %.30q", got, want)
	}
	return d
}

// done acknowledges the next deliveries, and returns the last.
func (r reader) done(want ...string) (d *component.Delivery) {
	r.t.Helper()
	for _, content := range want {
		d = r.next(content)
		must(r.t, d.Settle(r.t.Context(), nil))
	}
	return d
}

func (r reader) close() { must(r.t, r.Close(within(r.t))) }

type sender struct {
	component.Producer
	t    *testing.T
	term component.Term
	host senderHost
}

// senderHost is a node of a cluster. With oldMessages, its messages have the format of release 0.3.0.
type senderHost struct {
	component.Standalone
	cluster     string
	oldMessages bool
}

func (h senderHost) Cluster() string { return h.cluster }

func (h senderHost) Format() component.Format {
	if h.oldMessages {
		return component.FormatRows
	}
	return component.FormatNewest
}

// producer opens a producer for the topic. Term 0 is none.
func (n *node) producer(p *topic, term uint64, options string) sender {
	n.t.Helper()
	producer, _ := n.open(producerKind, fmt.Sprintf("topic: %s, %s", p.name, options)).(component.Producer)
	s := sender{Producer: producer, t: n.t}
	if term > 0 {
		s.term = component.Term{Number: term, Node: "node"}
	}
	return s
}

// parts returns parts whose keys are their contents.
func (s sender) parts(contents ...string) (parts []*component.Message) {
	for i, content := range contents {
		part := component.NewMessage([]byte(content))
		part.ID, part.Key, part.Term, part.Index, part.Total = fmt.Sprintf("%.20s", contents[0]), fmt.Sprintf("%.20s", content), s.term, i, len(contents)
		parts = append(parts, part)
	}
	return parts
}

// try repeats a Produce as the node does, and returns the first result that the node would not retry.
func (s sender) try(parts ...*component.Message) (err error) {
	for ctx := within(s.t); ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		err = s.Produce(component.WithHost(ctx, s.host), parts)
		reasons := []error{err}
		if some, is := errors.AsType[*component.PartErrors](err); is {
			reasons = slices.Collect(maps.Values(some.Failed))
		}
		if !slices.ContainsFunc(reasons, func(err error) bool {
			return err != nil && component.ClassOf(err) == component.ClassTemporary && !errors.Is(err, component.ErrNotSent)
		}) {
			break
		}
	}
	return err
}

func (s sender) send(contents ...string) {
	s.t.Helper()
	must(s.t, s.try(s.parts(contents...)...))
}

// awaitProblem waits until a component reports a problem with this text.
func awaitProblem(t *testing.T, instance component.Component, text string) {
	t.Helper()
	connector, _ := instance.(component.Connector)
	eventually(t, "the component reports: "+text, func() bool { return strings.Contains(fmt.Sprint(connector.Unconnected()), text) })
}

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func numbered(prefix string, n int) (texts []string) {
	for i := range n {
		texts = append(texts, fmt.Sprint(prefix, i))
	}
	return texts
}

func header(r *kgo.Record, name string) string {
	if i := slices.IndexFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == name }); i >= 0 {
		return string(r.Headers[i].Value)
	}
	return ""
}

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for limit := time.Now().Add(patience); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatalf("waited %v until %s", patience, what)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

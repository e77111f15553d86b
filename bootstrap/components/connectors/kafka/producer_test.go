package kafka_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/kafka"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/kafka/ledger"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/test/testserver"
)

// afterRecords is a hook that runs once, when the broker has stored the next records and before the transaction is committed.
type afterRecords struct {
	buffered atomic.Int64
	do       atomic.Pointer[func()]
}

func (a *afterRecords) OnProduceRecordBuffered(*kgo.Record) { a.buffered.Add(1) }

func (a *afterRecords) OnProduceRecordUnbuffered(_ *kgo.Record, err error) {
	if a.buffered.Add(-1) > 0 || err != nil {
		return
	}
	if do := a.do.Swap(nil); do != nil {
		(*do)()
	}
}

func (n *node) hookedProducer(p *topic, term component.Term, options string) (sender, *afterRecords) {
	n.t.Helper()
	instance, err := n.build(producerKind, fmt.Sprintf("topic: %s, %s", p.name, options))
	must(n.t, err)
	hook := &afterRecords{}
	kafka.AddHook(instance, hook)
	must(n.t, instance.Open(within(n.t)))
	n.t.Cleanup(func() { must(n.t, instance.Close(context.WithoutCancel(n.t.Context()))) })
	producer, _ := instance.(component.Producer)
	return sender{Producer: producer, t: n.t, term: term}, hook
}

// loseCommitAnswer starts a Produce whose transaction is committed, and cuts the connections before the answer arrives. It returns the result.
func loseCommitAnswer(s sender, hook *afterRecords, proxy *testserver.Proxy, out *topic, parts []*component.Message) error {
	dropping, result := make(chan func(), 1), make(chan error, 1)
	hook.do.Store(new(func() { dropping <- proxy.DropAnswers() }))
	go func() { result <- s.try(parts...) }()
	end := <-dropping
	out.read() // returns when the transaction has ended
	end()
	return <-result
}

func testLostCommitAnswer(t *testing.T, b *broker) {
	out := b.newTopic(t, 1)
	proxy, login := b.proxy(t)
	s, hook := newNode(t, false).hookedProducer(out, component.Term{Number: 1, Node: "a"}, login)
	s.send("first")
	parts := s.parts("a", "b", "c")
	must(t, loseCommitAnswer(s, hook, proxy, out, parts))
	out.expect("first", "a", "b", "c")
	t.Logf("the repeat was answered with: %s", parts[0].Answer)
}

// whileConnecting is a hook that runs when the producer takes its transactional id.
type whileConnecting func()

func (do whileConnecting) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.InitProducerID.Int16() {
		do()
	}
}

// testAbandonedCall: an operator drops a message while the producer still connects.
func testAbandonedCall(t *testing.T, b *broker) {
	out := b.newTopic(t, 1)
	instance, err := newNode(t, false).build(producerKind, fmt.Sprintf("topic: %s, %s", out.name, out.direct()))
	must(t, err)
	ctx, abandon := context.WithCancel(within(t))
	defer abandon()
	returned := make(chan struct{})
	kafka.AddHook(instance, whileConnecting(func() {
		abandon()
		<-returned
	}))
	must(t, instance.Open(within(t)))
	t.Cleanup(func() { must(t, instance.Close(context.WithoutCancel(t.Context()))) })
	producer, _ := instance.(component.Producer)
	s := sender{Producer: producer, t: t, term: component.Term{Number: 1, Node: "a"}}

	err = s.Produce(component.WithHost(ctx, s.host), s.parts("dropped"))
	close(returned)
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("the abandoned call has returned %v", err)
	}
	s.send("next")
	out.expect("next")
}

func testSharedTransactions(t *testing.T, b *broker) {
	out := b.newTopic(t, 1)
	s := newNode(t, false).producer(out, 1, out.direct()+", linger: 200ms")
	const calls = 32
	answers := make([]string, calls)
	var workers sync.WaitGroup
	for i := range calls {
		workers.Go(func() {
			parts := s.parts(fmt.Sprint(i, "a"), fmt.Sprint(i, "b"), "common")
			if err := s.try(parts...); err != nil {
				t.Error(err)
			}
			answers[i] = parts[1].Answer
		})
	}
	workers.Wait()
	records := out.read()
	if len(records) != 2*calls+1 {
		t.Fatalf("%d records, want %d", len(records), 2*calls+1)
	}
	for i, answer := range answers {
		at := slices.IndexFunc(records, func(r *kgo.Record) bool { return string(r.Value) == fmt.Sprint(i, "b") })
		want := fmt.Sprintf("topic %s, partition 0, offset %d", out.name, records[at].Offset)
		if answer != want && answer != "written by an earlier attempt" || string(records[at-1].Value) != fmt.Sprint(i, "a") {
			t.Errorf("call %d: the answer is %q, want %q; the record before is %q", i, answer, want, records[at-1].Value)
		}
	}

	before := out.ends()[0]
	for i := range calls {
		workers.Go(func() { _ = s.try(s.parts(fmt.Sprint(i, "c"))...) })
	}
	workers.Wait()
	if transactions := out.ends()[0] - before - calls; transactions > calls/2 {
		t.Errorf("%d concurrent calls took %d transactions", calls, transactions)
	}
}

func testLateOldMaster(t *testing.T, b *broker) {
	out := b.newTopic(t, 1)
	options := out.direct() + ", transactional-id: " + out.name + "-state"
	current := newNode(t, false)
	next := current.producer(out, 8, options)
	next.send("new 1")
	state := &topic{t: t, broker: b, name: out.name + "-state", partitions: 1, client: out.client}
	state.read() // the broker confirms a commit before readers see it

	old := newNode(t, false).producer(out, 7, options)
	if fenced, is := errors.AsType[*component.FencedError](old.try(old.parts("old")...)); !is || fenced.By != next.term {
		t.Fatalf("the old master's write: %v", fenced)
	}
	next.send("new 2")
	if strings.Contains(current.log.String(), "FENCED") || strings.Contains(current.log.String(), "EPOCH") {
		t.Error("the old master has displaced the new one")
	}

	// An old master that was frozen after it had read the markers takes the id.
	_, _, err := out.newClient(kgo.TransactionalID(out.name + "-state")).ProducerID(within(t))
	must(t, err)
	next.send("new 3")
	out.expect("new 1", "new 2", "new 3")
}

// testLateRetry: a message that was in flight at a takeover waits for an operator, while far more than the window is written.
func testLateRetry(t *testing.T, b *broker) {
	out := b.newTopic(t, 1)
	options := out.direct() + ", duplicate-window: 1000"
	newNode(t, false).producer(out, 1, options).send("held")
	second := newNode(t, false).producer(out, 2, options)
	others := numbered("other ", 4000)
	for some := range slices.Chunk(others, 500) {
		second.send(some...)
	}
	second.send("held")
	out.expect(append([]string{"held"}, others...)...)
}

func testRefusedRecords(t *testing.T, b *broker) {
	out := b.newTopic(t, 1, "max.message.bytes", "2000", "cleanup.policy", "compact")
	s := newNode(t, false).producer(out, 1, out.direct()+", replicas: 1")
	// Part 1 is too large only with its framing, so it fails within a transaction.
	parts := s.parts("a", strings.Repeat("b", 1900), "c", strings.Repeat("d", 3000), "no key", "f")
	for _, i := range []int{0, 1, 2, 3, 5} {
		parts[i].Metadata["kafka_key"] = fmt.Sprint(i)
	}
	refused, _ := errors.AsType[*component.PartErrors](s.try(parts...))
	if refused == nil || len(refused.Failed) != 3 {
		t.Fatalf("the result is %v", refused)
	}
	for i, want := range map[int]string{1: "MESSAGE_TOO_LARGE", 3: "takes at most 2000", 4: "has no key"} {
		if err := refused.Failed[i]; !component.IsContent(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("part %d: %v, want a content failure with %q", i, err, want)
		}
	}
	out.expect("a", "c", "f")

	// The operator raises the limit and retries.
	change := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: out.name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "max.message.bytes", Value: new("5000")}},
	}
	response := request[*kmsg.IncrementalAlterConfigsResponse](out, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{change}})
	must(t, kerr.ErrorForCode(response.Resources[0].ErrorCode))
	eventually(t, "the larger record is taken", func() bool { return s.try(parts[3]) == nil })
	out.expect("a", "c", "f", strings.Repeat("d", 3000))
}

// After a crash, a topic with a higher limit would accept the refused message behind the later ones.
func testRefusalInAGroup(t *testing.T, b *broker) {
	for _, size := range []int{1900, 3000} { // the first is too large only with its framing
		out := b.newTopic(t, 1, "max.message.bytes", "2000")
		s := newNode(t, false).producer(out, 1, out.direct()+", replicas: 1")
		s.send("connected")
		ctx := component.WithHost(within(t), s.host)
		var group []component.Write
		for _, contents := range [][]string{{"a"}, {strings.Repeat("b", size), "same message"}, {"c", "d"}, {strings.Repeat("e", 3000)}} {
			group = append(group, component.Write{Context: ctx, Parts: s.parts(contents...)})
		}
		grouping, _ := s.Producer.(component.GroupProducer)
		got := grouping.ProduceGroup(ctx, group)
		if got[0] != nil || !component.IsContent(got[1]) || !errors.Is(got[2], component.ErrNotAttempted) || !errors.Is(got[3], component.ErrNotAttempted) {
			t.Errorf("%d bytes: the results are %v", size, got)
		}
		out.expect("connected", "a", "same message")
	}
}

func testReplacedDestination(t *testing.T, b *broker) {
	out := b.newTopic(t, 1)
	s := newNode(t, false).producer(out, 1, out.direct())
	s.send("before")
	out.replace()
	s.send("after")
	out.expect("after")
}

func testForeignStateTopic(t *testing.T, b *broker) {
	out, expiring, foreign := b.newTopic(t, 1), b.newTopic(t, 1), b.newTopic(t, 1, "cleanup.policy", "compact")
	must(t, foreign.client.ProduceSync(within(t), kgo.KeyStringRecord("order", "17")).FirstErr())
	for state, want := range map[*topic]string{expiring: "cleanup.policy=compact", foreign: "not a marker"} {
		s := newNode(t, false).producer(out, 1, out.direct()+", transactional-id: "+state.name)
		eventually(t, "the state topic is refused", func() bool { return strings.Contains(fmt.Sprint(s.Produce(within(t), s.parts("x"))), want) })
	}
	out.expect()
}

// A transaction of another id stands for one that the coordinator has forgotten: initialising the producer's id ends neither.
func testHangingTransaction(t *testing.T, b *broker) {
	out, state := b.newTopic(t, 1), b.newTopic(t, 1, "cleanup.policy", "compact")
	other := state.newClient(kgo.TransactionalID(state.name+"-other"), kgo.TransactionTimeout(5*time.Minute))
	eventually(t, "a transaction begins", func() bool { return other.BeginTransaction() == nil })
	must(t, other.ProduceSync(within(t), kgo.KeyStringRecord("key", "value")).FirstErr())

	s := newNode(t, false).producer(out, 1, out.direct()+", connect-timeout: 2s, transactional-id: "+state.name)
	eventually(t, "the error names the transaction", func() bool {
		return strings.Contains(fmt.Sprint(s.Produce(within(t), s.parts("x"))), "the transaction at offset 0 has not ended")
	})
	out.expect()
}

// putUnannounced writes a record of a transaction without informing the coordinator, which therefore writes no end marker there.
func (p *topic) putUnannounced(id int64, epoch int16, key, value []byte) {
	record, now := kmsg.Record{Key: key, Value: value}, time.Now().UnixMilli()
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	const transactional = 0x10
	batch := (&kmsg.RecordBatch{
		Magic: 2, Attributes: transactional, FirstTimestamp: now, MaxTimestamp: now, ProducerID: id, ProducerEpoch: epoch, NumRecords: 1, Records: record.AppendTo(nil),
	}).AppendTo(nil)
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	response, err := (&kmsg.ProduceRequest{TransactionID: new("any"), Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: p.name, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}}).RequestWith(within(p.t), p.newClient(kgo.MaxVersions(kversion.V3_7_0())))
	must(p.t, err)
	must(p.t, kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
}

func testLostEndMarkers(t *testing.T, b *broker) {
	scratch := b.newTopic(t, 1)
	for outcome, want := range map[string][]string{"commit": {"hanging", "next"}, "abort": {"order", "next"}, "unknown": {"hanging", "order", "next"}} {
		out, state := b.newTopic(t, 1), b.newTopic(t, 1, "cleanup.policy", "compact")
		old := scratch.newClient(kgo.TransactionalID(state.name))
		eventually(t, "a transaction begins", func() bool { return old.BeginTransaction() == nil })
		must(t, old.ProduceSync(within(t), kgo.StringRecord("x")).FirstErr())
		id, epoch, err := old.ProducerID(within(t))
		must(t, err)
		key, value := ledger.Marker{Written: []ledger.Key{ledger.KeyOf(out.name, "order")}}.Encode()
		state.putUnannounced(id, epoch, key, value)
		out.putUnannounced(id, epoch, nil, []byte("hanging"))
		must(t, old.EndTransaction(within(t), outcome != "abort"))

		options := out.direct() + ", transactional-id: " + state.name
		if outcome == "unknown" {
			_, _, err := scratch.newClient(kgo.TransactionalID(state.name)).ProducerID(within(t))
			must(t, err)
			s := newNode(t, false).producer(out, 1, options)
			eventually(t, "the error names the remedy", func() bool { return strings.Contains(fmt.Sprint(s.Produce(within(t), s.parts("order"))), "if-hanging") })
			options += ", if-hanging: repeat"
		}
		newNode(t, false).producer(out, 1, options).send("order", "next")
		out.expect(want...)
	}
}

func testComputedTopic(t *testing.T, b *broker) {
	eu, us := b.newTopic(t, 1), b.newTopic(t, 1)
	for term := range uint64(2) { // the second master repeats the message
		s := newNode(t, false).producer(&topic{name: "'${! @to }'"}, term+1, eu.direct())
		parts := s.parts(eu.name, "missing", "not valid", us.name)
		for _, part := range parts {
			part.Evaluated = map[string]component.Evaluation{"topic": {Values: []any{string(part.Content)}}}
		}
		if refused, is := errors.AsType[*component.PartErrors](s.try(parts...)); !is || len(refused.Failed) != 2 || !component.IsContent(refused) {
			t.Fatalf("the result is %v, want two content failures", refused)
		}
	}
	eu.expect(eu.name)
	us.expect(us.name)
}

func testQuota(t *testing.T, b *broker) {
	out := b.newTopic(t, 1)
	setQuota := func(remove bool) {
		entry := kmsg.AlterClientQuotasRequestEntry{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &out.name}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1000, Remove: remove}},
		}
		response := request[*kmsg.AlterClientQuotasResponse](out, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}})
		must(t, kerr.ErrorForCode(response.Entries[0].ErrorCode))
	}
	setQuota(false)
	s := newNode(t, false).producer(out, 1, out.direct()+", timeout: 3s, client-id: "+out.name)
	var sent []string
	var err error
	eventually(t, "the error names the quota", func() bool {
		if err == nil {
			sent = append(sent, fmt.Sprint(len(sent), strings.Repeat("x", 100_000)))
		}
		err = s.Produce(within(t), s.parts(sent[len(sent)-1]))
		return strings.Contains(fmt.Sprint(err), "quota of this client is used up")
	})
	setQuota(true)
	s.send(sent[len(sent)-1])
	out.expect(sent...)
}

func testCompression(t *testing.T, b *broker) {
	out := b.newTopic(t, 1)
	codecs := []string{"none", "gzip", "snappy", "lz4", "zstd"} // in the order of their numbers in the protocol
	for _, codec := range codecs {
		newNode(t, true).producer(out, 0, out.direct()+", compression: "+codec).send(strings.Repeat(codec, 1000))
	}
	c := newNode(t, false).consumer(out, out.direct())
	for i, r := range out.read() {
		if c.done(strings.Repeat(codecs[i], 1000)); int(r.Attrs.CompressionType()) != i {
			t.Errorf("%s: the record has codec %d", codecs[i], r.Attrs.CompressionType())
		}
	}
}

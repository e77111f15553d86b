package connectors_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/testserver"
)

const avroCopy = `adapter:
  id: shop
  channels:
    - workflows:
        - id: copy
          consumer: {kafka: {brokers: %[1]q, topic: avro-in, group: copy}}
          services:
            - {avro: {registry: %[2]q, key: true}, checkpoint: true}
            - mapping: 'root = if @kafka_tombstone != true { {"amount": this.amount} }'
            - format_avro: {registry: %[3]q, subject: in-value, key-subject: in-key}
          producer: {kafka: {brokers: %[1]q, topic: avro-out}}
`

// TestAvroOverATakeover kills the master while a decoded message waits for the registry. The copy of the topic must have the same bytes.
func TestAvroOverATakeover(t *testing.T) {
	t.Parallel()
	broker, registry := testserver.StartKafka(t, 0), testserver.StartApicurio(t)
	address, err := url.Parse(registry.URL)
	must(t, err)
	var up atomic.Bool
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if !up.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		httputil.NewSingleHostReverseProxy(address).ServeHTTP(w, request)
	}))
	t.Cleanup(gateway.Close)

	var keys, values []string
	for i := range 300 {
		keys, values = append(keys, fmt.Sprintf(`{"id": 2**53 + 1 + %d}`, i)), append(values, fmt.Sprintf(`{"amount": Decimal("12345678901234567%d.10")}`, i))
		if i%7 == 1 {
			values[i] = "None"
		}
	}
	encodedKeys := registry.Serialize(t, "in-key", `{"type": "record", "name": "K", "fields": [{"name": "id", "type": "long"}]}`, keys...)
	var sent []*kgo.Record
	for i, value := range registry.Serialize(t, "in-value", `{"type": "record", "name": "V", "fields": [
		{"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}}]}`, values...) {
		sent = append(sent, &kgo.Record{Key: encodedKeys[i], Value: value})
	}
	topics := newKafkaTopics(t, broker, "avro")
	c := newCluster(t, cluster.Options{Nodes: 2, Adapter: fmt.Sprintf(avroCopy, broker.Address, registry.URL, gateway.URL)})
	must(t, c.Start())
	master := settled(t, c)
	must(t, topics.writer.ProduceSync(within(t), sent...).FirstErr())
	operator{t: t, node: master}.await("status", "503 Service Unavailable")
	master.Kill()
	up.Store(true)

	unseen := map[string][]byte{}
	for _, r := range sent {
		unseen[string(r.Key)] = r.Value
	}
	for ctx := within(t); len(unseen) > 0; {
		for r := range topics.reader.PollFetches(ctx).RecordsAll() {
			if r.Attrs.IsControl() {
				continue
			}
			want, found := unseen[string(r.Key)]
			if !found || !bytes.Equal(r.Value, want) || (r.Value == nil) != (want == nil) {
				t.Fatalf("the key %x has the value %x, want %x; expected: %v", r.Key, r.Value, want, found)
			}
			delete(unseen, string(r.Key))
		}
		must(t, ctx.Err())
	}
}

// avroTopic is the recipe's topic, with a registry behind the recipe's gateway.
type avroTopic struct {
	*recipe
	registry *testserver.Apicurio
	topics   *kafkaTopics
}

func launchAvroTopic(r *recipe) avroTopic {
	broker := testserver.StartKafka(r.t, 0)
	a := avroTopic{recipe: r, registry: testserver.StartApicurio(r.t), topics: newKafkaTopics(r.t, broker, "payments")}
	address, err := url.Parse(a.registry.URL)
	must(r.t, err)
	r.readme = strings.Replace(r.readme, "topic: payments,", "topic: "+a.topics.in+",", 1)
	r.launch("KAFKA_BROKERS="+broker.Address, "REGISTRY_URL="+r.serve(httputil.NewSingleHostReverseProxy(address).ServeHTTP))
	return a
}

// records serializes lines such as those of the sample.
func (a avroTopic) records(valueSchema, lines string) (records []*kgo.Record) {
	var keys, values []string
	for line := range strings.SplitSeq(lines, "\n") {
		key, value, _ := strings.Cut(line, " | ")
		keys, values = append(keys, key), append(values, value)
	}
	encodedKeys := a.registry.Serialize(a.t, "payments-key", a.block("key"), keys...)
	for i, value := range a.registry.Serialize(a.t, "payments-value", valueSchema, values...) {
		records = append(records, &kgo.Record{Key: encodedKeys[i], Value: value})
	}
	return records
}

func (a avroTopic) send(records ...*kgo.Record) {
	must(a.t, a.topics.writer.ProduceSync(within(a.t), records...).FirstErr())
}

func avroRows() string {
	return psql("select id, amount, booked, note from topic_payments order by id")
}

func tryAvroTopic(r *recipe) {
	a := launchAvroTopic(r)
	sample := a.records(r.block("value"), r.block("sample"))
	a.send(sample...)
	r.awaitResult(avroRows())

	binaries, err := built()
	must(r.t, err)
	must(r.t, os.WriteFile(filepath.Join(r.Nodes[0].Dir, "sample"), sample[2].Value, 0o644))
	r.await(binaries.Bootstrap+" try avro-topic sample --live decode 2>&1 | grep -om 1 123456789012345678.91 | head -n 1", "123456789012345678.91")

	// A new version has one more field. An unknown id and plain JSON fail alone.
	newer := r.edited("value", "\n]}", `, {"name": "bank", "type": "string", "default": ""}]}`)
	a.send(&kgo.Record{Key: sample[0].Key, Value: []byte("\x00\x00\x00\x10\x00\x02")}, &kgo.Record{Key: sample[0].Key, Value: []byte(`{"amount": 1}`)})
	a.send(a.records(newer, `{"id": 1} | {"amount": Decimal("7.00"), "booked": datetime(2026, 3, 31, 9, 7, tzinfo=UTC), "note": "again", "bank": "b"}`)...)
	r.await(avroRows(), r.edited("result", "-0.10", "7.00", "corrected", "again"))
	r.awaitFailed("no schema with the id 4096")
	r.awaitFailures(2)
}

func upsetAvroTopic(r *recipe) {
	a := launchAvroTopic(r)
	sample := a.records(r.block("value"), r.block("sample"))
	r.withoutAPILogin(func() { a.send(sample[0]) })
	r.await(psql("select count(*) from topic_payments"), "1")

	// A login page is no schema, and health reports it.
	newer := r.edited("value", "Payment", "Booking")
	r.answerAll(http.StatusOK, loginPage)
	a.send(a.records(newer, r.block("sample"))...)
	r.awaitStatus("no answer of Confluent's protocol")
	eventually(r.t, "health reports the registry", func() error {
		status, err := r.Nodes[0].Status(within(r.t))
		if reasons := fmt.Sprint(status.GetHealth().GetReasons()); err == nil && !strings.Contains(reasons, "a step of type avro") {
			return fmt.Errorf("it has %s", reasons)
		}
		return err
	})
	r.gateway.Store(nil)
	r.await(avroRows(), r.block("result"))

	r.withoutDatabaseLogin(func() { a.send(a.records(newer, `{"id": 1} | None`+"\n"+`{"id": 1} | None`)...) })
	r.await(psql("select id from topic_payments"), "9007199254740993")
	r.awaitFailures(0)
}

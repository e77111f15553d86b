//go:build unix

package connectors_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/testserver"
)

// mqttQueue is the broker's limit for the messages that wait in a session. It discards any further ones.
const mqttQueue = "max_queued_messages 100000"

func mqttAdapter(workflows ...string) string {
	return "adapter: {id: plant, channels: [{workflows: [" + strings.Join(workflows, ", ") + "]}]}\n"
}

// publishLines returns a Put that publishes each content as one message.
func publishLines(broker *testserver.Mosquitto, topic string) func(context.Context, []string) error {
	return func(ctx context.Context, contents []string) error {
		var lines strings.Builder
		for _, content := range contents {
			lines.WriteString(strings.ReplaceAll(content, "\n", " ") + "\n")
		}
		publish := broker.Client(ctx, "mosquitto_pub", "-t", topic, "-l")
		publish.Stdin = strings.NewReader(lines.String())
		if out, err := publish.CombinedOutput(); err != nil || len(out) > 0 {
			return errors.Join(fmt.Errorf("mosquitto_pub: %s", out), err)
		}
		return nil
	}
}

// readingsAPI records requests, and does not depend on the broker. The arrivals have no keys, because a redelivery has a new id.
func readingsAPI(t *testing.T) (url string, received func(context.Context) ([]arrival, error)) {
	var mu sync.Mutex
	var arrivals []arrival
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		body, err := io.ReadAll(request.Body)
		if err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		arrivals = append(arrivals, arrival{Content: string(body), Marked: request.Header.Get("Possible-Duplicate") == "true"})
	}))
	t.Cleanup(server.Close)
	return server.URL, func(context.Context) ([]arrival, error) {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(arrivals), nil
	}
}

// awaitSubscriptions returns a Put that first waits until a broker with log_type subscribe has these subscriptions.
func awaitSubscriptions(broker *testserver.Mosquitto, put func(context.Context, []string) error, filters ...string) func(context.Context, []string) error {
	return func(ctx context.Context, contents []string) error {
		err := cluster.Poll(ctx, func() error {
			filters = slices.DeleteFunc(filters, func(filter string) bool { return strings.Contains(broker.Output(), " 1 "+filter+"\n") })
			if len(filters) > 0 {
				return fmt.Errorf("nobody has subscribed to %q", filters)
			}
			return nil
		})
		if err != nil {
			return err
		}
		return put(ctx, contents)
	}
}

func restartOf(broker *testserver.Mosquitto) func() {
	return func() {
		broker.Stop() // it loses its sessions in a crash
		broker.Start()
		broker.Ready()
	}
}

func TestMQTTReadings(t *testing.T) {
	t.Parallel()
	broker := testserver.StartMosquitto(t, mqttQueue, "log_type subscribe")
	url, received := readingsAPI(t)
	workflow := fmt.Sprintf("{id: readings, pool: 8, consumer: {mqtt: {url: 'mqtt://%s', topics: ['plant/+/temperature']}}, producer: {http: {url: '%s'}}}",
		broker.Address, url)
	count{
		Cluster: cluster.Options{Adapter: mqttAdapter(workflow)}.Recommended(), Messages: 10000, Duplicates: markedDuplicates,
		Put: awaitSubscriptions(broker, publishLines(broker, "plant/7/temperature"), "plant/+/temperature"), Received: received,
		Faults: []fault{killMaster, freezeMaster, loseMachine, restartServer}, Restart: restartOf(broker),
	}.run(t)
}

// The mark of a repeat must also survive the way through the producer and a second consumer.
func TestMQTTRelay(t *testing.T) {
	t.Parallel()
	broker := testserver.StartMosquitto(t, mqttQueue, "log_type subscribe")
	url, received := readingsAPI(t)
	proxy := testserver.NewProxy(t, broker.Address)
	login := fmt.Sprintf("url: 'mqtt://%s', user: %s, password: %s, timeout: 5s", proxy.Address(), testserver.MQTTUser, testserver.MQTTPassword)
	adapter := mqttAdapter(
		fmt.Sprintf("{id: relay, consumer: {mqtt: {%s, topics: 'in/#'}}, producer: {mqtt: {%[1]s, topic: 'out/${! @mqtt_topic }'}}}", login),
		fmt.Sprintf("{id: report, consumer: {mqtt: {%s, topics: out/in/7}}, producer: {http: {url: '%s'}}}", login, url),
	)
	count{
		Cluster: cluster.Options{Adapter: adapter}.Recommended(), Proxy: proxy, Restart: restartOf(broker), Duplicates: markedDuplicates,
		Put: awaitSubscriptions(broker, publishLines(broker, "in/7"), "in/#", "out/in/7"), Received: received,
	}.run(t)
}

func TestMQTTOperation(t *testing.T) {
	t.Parallel()
	broker := testserver.StartMosquitto(t, "log_type subscribe")
	url, received := readingsAPI(t)
	adapter := func(id, more string) string {
		return mqttAdapter(fmt.Sprintf("{id: %s, consumer: {mqtt: {url: 'mqtt://%s', topics: 'plant/#'%s}}, producer: {http: {url: '%s'}}}", id, broker.Address, more, url))
	}
	start := func() operator {
		c := newCluster(t, cluster.Options{Nodes: 1, Keyed: true, Adapter: adapter("readings", ""), Properties: map[string]string{"cachesync.store": "disk"}})
		must(t, c.Start())
		return operator{t: t, cluster: c, node: settled(t, c)}
	}
	sessionOf := func(o operator) (id string) {
		eventually(t, "the log has a client id that has subscribed", func() error {
			id = regexp.MustCompile(`understudy[0-9a-f]{13}`).FindString(o.node.Log.String())
			if id == "" || !strings.Contains(broker.Output(), id+" 1 plant/#") {
				return errors.New(broker.Output())
			}
			return nil
		})
		return id
	}
	publish := func(content string, want int) {
		must(t, publishLines(broker, "plant/7")(within(t), []string{content}))
		eventually(t, content+" arrives", func() error {
			if arrivals, _ := received(t.Context()); len(arrivals) != want || arrivals[want-1] != (arrival{Content: content}) {
				return fmt.Errorf("there are %v", arrivals)
			}
			return nil
		})
	}
	o := start()
	session := sessionOf(o)
	publish("21.5", 1)
	o.run("test-connection")
	publish("21.5", 2)
	o.await("history", "topic plant/7")

	must(t, o.node.WriteAdapter(adapter("renamed", "")))
	o.refused("reload", "its session on the broker would be lost")
	must(t, o.node.WriteAdapter(adapter("renamed", ", client-id: "+session)))
	o.run("reload")
	publish("22.0", 3)

	must(t, o.node.WriteAdapter(adapter("renamed, message-id: 'content().string()'", ", client-id: "+session)))
	o.run("reload")
	publish("23.0", 4)
	publish("23.0", 4)
	publish("24.0", 5)

	if other := sessionOf(start()); other == session {
		t.Errorf("two clusters share the session %s", session)
	}
	broker.Kill()
	o.await("health -o json", "disconnected")
	broker.Start()
	o.await("health -o json", "removed-unread")
}

// BenchmarkMQTT compares a workflow that appends to a file with mosquitto_sub, which keeps nothing.
func BenchmarkMQTT(b *testing.B) {
	broker, file := testserver.StartMosquitto(b, mqttQueue, "log_type subscribe"), filepath.Join(b.TempDir(), "readings")
	workflow := fmt.Sprintf("{id: move, consumer: {mqtt: {url: 'mqtt://%s', topics: nodes}}, producer: {file: {path: '%s'}}, %s}", broker.Address, file, windowSetting())
	subscribe := func(ctx context.Context, args ...string) error {
		return broker.Client(ctx, "mosquitto_sub", append([]string{"-c", "-i", "bare", "-t", "bare", "-D", "connect", "receive-maximum", "256"}, args...)...).Run()
	}
	throughput{
		Cluster: cluster.Options{Adapter: mqttAdapter(workflow)}, Workflow: "move", Put: awaitSubscriptions(broker, publishLines(broker, "nodes"), "nodes"),
		Arrived: func(context.Context) (int, error) {
			info, err := os.Stat(file)
			if err != nil {
				return 0, err
			}
			return int(info.Size() / 1025), nil
		},
		Bare: func(ctx context.Context, contents []string) (func() error, error) {
			return func() error { return subscribe(ctx, "-C", fmt.Sprint(len(contents))) }, errors.Join(subscribe(ctx, "-E"), publishLines(broker, "bare")(ctx, contents))
		},
	}.run(b)
}

// TestMQTTMarkedData adds a real broker to TestMarkedData in test/e2e. The broker refuses the topic that the producer makes of a value.
func TestMQTTMarkedData(t *testing.T) {
	t.Parallel()
	broker := testserver.StartMosquitto(t, "log_type subscribe")
	login := fmt.Sprintf("url: 'mqtt://%s', user: %s, password: %s", broker.Address, testserver.MQTTUser, testserver.MQTTPassword)
	c := newCluster(t, cluster.Options{Nodes: 1, Keyed: true, Properties: map[string]string{"log.level": "debug"}, Adapter: mqttAdapter(
		fmt.Sprintf("{id: maps, consumer: {mqtt: {%s, topics: 'in/#'}}, services: [{mapping: 'root = this.born.number()'}], producer: {drop: {}}}", login),
		fmt.Sprintf("{id: relay, consumer: {mqtt: {%s, topics: 'in/+'}}, producer: {mqtt: {%[1]s, topic: 'forbidden/${! this.born }'}}}", login),
	)})
	must(t, c.Start())
	o := operator{t: t, cluster: c, node: settled(t, c)}
	must(t, awaitSubscriptions(broker, publishLines(broker, "in/Qzxtopic"), "in/#", "in/+")(within(t), []string{`{"born": "Qzxpayload"}`}))
	o.await("failed list", "Qzxpayload")
	failure := regexp.MustCompile(`"workflow":"relay".*"message-id":"plant/.*"error":`) // the id has no value, so it is not replaced
	eventually(t, "the log has the refusal", func() error {
		if log := o.node.Log.String(); !failure.MatchString(log) {
			return errors.New(log)
		}
		return nil
	})
	if marked := regexp.MustCompile(`.*Qzx.*`).FindString(o.node.Log.String()); marked != "" {
		t.Errorf("the log has %s", marked)
	}
}

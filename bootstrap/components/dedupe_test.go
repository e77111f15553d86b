package components_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/cachekeys"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// The key of a part is its first letter.
const (
	dedupeStep = "{dedupe: {cache: seen, key: '${! content().slice(0, 1) }'}}"
	addSteps   = "{cache: {resource: seen, operator: add, key: '${! content().slice(0, 1) }', value: '${! content() }'}}, " +
		"{catch: [{mapping: root = deleted()}]}"
)

func withCache(cache string, settings ...string) string {
	return workflow(append(settings, fromFolder, "accept: [duplicates]")...) + "  resources: {cache_resources: [{label: seen, " + cache + "}]}\n"
}

// send gives the workflow one message after another.
func (w *work) send(t *testing.T, contents ...string) {
	t.Helper()
	for _, content := range contents {
		before := w.cluster.done()
		w.drop(t, fmt.Sprint("message-", time.Now().UnixNano()), content)
		w.eventually(t, content+" is done", func() bool { return w.cluster.done() > before && w.Status().Workflows[0].InFlight == 0 })
	}
}

func (w *work) expectLines(t *testing.T, want string) {
	t.Helper()
	if got := strings.Join(w.lines(), " "); got != want {
		t.Errorf("wrote %q, want %q\n%s", got, want, w.log)
	}
}

// entriesAfter returns what a next master would find after some changes.
func entriesAfter(changes []cluster.Op) (entries []ports.Entry) {
	for _, op := range changes {
		at := slices.IndexFunc(entries, func(e ports.Entry) bool { return e.MessageID == op.MessageID })
		switch {
		case at < 0 && op.Kind == cluster.OpReceived:
			e := cluster.Entry{MessageID: op.MessageID, WorkflowID: op.WorkflowID, State: cluster.EntryReceived, Payload: op.Payload, Received: time.Now()}
			entries = append(entries, ports.Entry{Entry: e})
		case at >= 0 && op.Kind == cluster.OpStepped:
			if entries[at].Step = op.Step; op.Payload != nil {
				entries[at].Payload = op.Payload
			}
		case at >= 0 && (op.Kind == cluster.OpDone || op.Kind == cluster.OpReleased):
			entries = slices.Delete(entries, at, at+1)
		}
	}
	return entries
}

func (c *testCluster) allChanges() []cluster.Op {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.changes)
}

func TestKeysOfACacheSurviveATakeover(t *testing.T) {
	for _, steps := range []string{dedupeStep, addSteps} {
		for _, cache := range []string{"memory: {}", "lru: {}"} {
			text := withCache(cache, "services: ["+splitLines+", "+steps+"]", "producer: "+toOut)
			first := run(t, text)
			first.send(t, "a1\nb1\na2", "b2\nc1")
			first.expectLines(t, "a1 b1 c1")
			next := runInTerm(t, text, ports.Run{InFlight: entriesAfter(first.cluster.allChanges())}, nil)
			next.send(t, "c2\nd1\na3")
			next.expectLines(t, "d1")
		}
	}
}

// The master crashes when the mirror has the keys of a message, but not the result of the step.
func TestMessageIsNotItsOwnDuplicateAfterATakeover(t *testing.T) {
	text := strings.Replace(withCache("memory: {}", "services: ["+splitLines+", "+dedupeStep+"]", "producer: "+toOut), fromFolder,
		`consumer: {generate: {mapping: 'root = "a1\nb1\na2"', count: 1, interval: ""}}`, 1)
	first := run(t, text)
	<-first.Done()
	changes := first.cluster.allChanges()
	page := slices.IndexFunc(changes, func(op cluster.Op) bool {
		return op.Kind == cluster.OpStepped && strings.HasPrefix(op.MessageID, cachekeys.MemoPrefix)
	})
	next := runInTerm(t, strings.Replace(text, `a1\nb1\na2`, "b2", 1), ports.Run{InFlight: entriesAfter(changes[:page+1])}, nil)
	next.eventually(t, "both messages are done", func() bool { return next.cluster.done() == 2 })
	next.expectLines(t, "a1 b1")
}

func TestChangesOfAKeyReachTheMirror(t *testing.T) {
	operation := func(operator string) string {
		return fmt.Sprintf(`{check: 'content().has_suffix(%q)', processors: [{cache: {resource: seen, operator: %[1]s, `+
			`key: '${! content().slice(0, 1) }', value: new}}]}`, operator)
	}
	text := withCache("memory: {init_values: {z: given}}", "producer: "+toOut,
		"services: [{switch: ["+operation("set")+", "+operation("delete")+", "+operation("get")+", {processors: ["+addSteps+"]}]}]")
	first := run(t, text)
	first.send(t, "a1", "b1", "c1", "z1", "a-delete", "b-set")
	first.expectLines(t, "a1 b1 c1 a-delete b-set")
	next := runInTerm(t, text, ports.Run{InFlight: entriesAfter(first.cluster.allChanges())}, nil)
	next.send(t, "a2", "b2", "b-get", "c-get", "z-get")
	next.expectLines(t, "a2 new c1 given")
}

func TestKeysLeaveAsTheirCacheSays(t *testing.T) {
	for cache, want := range map[string]string{
		"memory: {default_ttl: 1ms}":                          "a1 b1 a2 a3",
		"memory: {default_ttl: 1ms, compaction_interval: ''}": "a1 b1",
		"lru: {cap: 1}": "a1 b1 a2",
	} {
		w := run(t, withCache(cache, "services: [{sleep: {duration: 5ms}}, "+dedupeStep+"]", "producer: "+toOut))
		w.send(t, "a1", "b1", "a2", "a3")
		w.expectLines(t, want)
	}
}

// flakyReceiver refuses its first request with a status, and records the others.
func flakyReceiver(t *testing.T, status int) (client string, accepted *logBuffer) {
	t.Helper()
	accepted = &logBuffer{}
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if requests.Add(1) == 1 {
			w.WriteHeader(status)
			return
		}
		_, _ = accepted.Write(append(body, ' '))
	}))
	t.Cleanup(server.Close)
	return "{url: '" + server.URL + "', retries: 0}", accepted
}

func TestRetryIsNoDuplicate(t *testing.T) {
	for name, c := range map[string]struct{ services, producer string }{
		"retry processor": {services: "{retry: {backoff: {initial_interval: 1ms}, processors: [" + dedupeStep + ", {http: CLIENT}]}}"},
		"resource":        {services: "{resource: both}"},
		"branch":          {producer: "{switch: {cases: [{check: 'false', output: {drop: {}}}, {output: {http: CLIENT, processors: [" + dedupeStep + "]}}]}}"},
		"fallback":        {producer: "{fallback: [{http: CLIENT, processors: [" + dedupeStep + "]}, {http: CLIENT, processors: [" + dedupeStep + "]}]}"},
		"output":          {producer: "{broker: {outputs: [{http_client: CLIENT, processors: [" + dedupeStep + "]}]}}"},
	} {
		for _, cache := range []string{"memory: {}", "file: {directory: DIR}"} {
			t.Run(strings.ReplaceAll(name, " ", "-")+"-"+cache[:4], func(t *testing.T) {
				client, accepted := flakyReceiver(t, http.StatusServiceUnavailable)
				text := withCache(cache, "retry: {max: 3, delay: 1ms, steps: all}", "services: ["+c.services+"]", "producer: "+cmp.Or(c.producer, "{drop: {}}"))
				text = strings.Replace(text, "resources: {", "resources: {processor_resources: [{label: both, try: ["+dedupeStep+", {http: CLIENT}]}], ", 1)
				w := run(t, strings.ReplaceAll(text, "CLIENT", client))
				w.send(t, "a1", "a2", "b1")
				if got := accepted.String(); got != "a1 b1 " {
					t.Errorf("the receiver has %q\n%s", got, w.log)
				}
			})
		}
	}
}

func TestOperatorsRetryIsNoDuplicate(t *testing.T) {
	for _, cache := range []string{"memory: {}", "file: {directory: DIR}"} {
		client, accepted := flakyReceiver(t, http.StatusUnprocessableEntity)
		w := run(t, withCache(cache, "services: ["+dedupeStep+"]", "producer: {http: "+client+"}"))
		w.drop(t, "order", "a1")
		id := w.awaitStored(t).MessageID
		w.send(t, "a2")
		outcome := w.RetryChosen(within(t), []string{id}, 0, recovery.Choice{FromStart: true})[0]
		if got := accepted.String(); outcome.Refused != nil || outcome.State != adapter.RetryDone || got != "a1 " {
			t.Errorf("%s: the receiver has %q after %+v", cache, got, outcome)
		}
	}
}

// Only the part that has failed may be sent again.
func TestUndeliveredPartFreesItsKey(t *testing.T) {
	const fail = `{mapping: 'root = if content() == "b1" { throw("no") }'}`
	for _, c := range []struct{ cache, onError string }{
		{"memory: {}", "{drop: {}}"}, {"file: {directory: DIR}", "{drop: {}}"}, {"memory: {}", "store"},
	} {
		w := run(t, withCache(c.cache, "services: ["+splitLines+", "+dedupeStep+", "+fail+"]", "producer: "+toOut, "on-error: "+c.onError))
		w.send(t, "a1\nb1")
		if c.onError == "store" {
			_, err := w.Drop(within(t), w.awaitStored(t).MessageID, adapter.DropOrder{})
			must(t, err)
		}
		w.send(t, "a2\nb2")
		w.expectLines(t, "a1 b2")
	}
}

// The repeat of a sender without an id is a new message.
func TestReturnedMessageFreesItsKey(t *testing.T) {
	for _, cache := range []string{"memory: {}", "file: {directory: DIR}"} {
		client, accepted := flakyReceiver(t, http.StatusUnprocessableEntity)
		address := nobody(t)
		text := withCache(cache, "services: ["+dedupeStep+"]", "producer: {http: "+client+"}", "acknowledge: late", "on-error: source")
		w := run(t, strings.Replace(text, fromFolder, "consumer: {http: {address: '"+address+"', path: /in}}", 1))
		w.eventually(t, "the request is accepted", func() bool { return post(t.Context(), address, "", "a1")/100 == 2 })
		if got := accepted.String(); got != "a1 " {
			t.Errorf("%s: the receiver has %q\n%s", cache, got, w.log)
		}
	}
}

// post returns the status of a request, or 0 if it has none.
func post(ctx context.Context, address, key, body string) int {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/in", strings.NewReader(body))
	if err != nil {
		return 0
	}
	if key != "" {
		request.Header.Set("Idempotency-Key", key)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil || response.Body.Close() != nil {
		return 0
	}
	return response.StatusCode
}

func runBehindHTTP(t *testing.T, text string) (_ *work, address string) {
	t.Helper()
	address = nobody(t)
	w := run(t, strings.Replace(text, fromFolder, "consumer: {http: {address: '"+address+"', path: /in}}", 1))
	w.eventually(t, "the consumer listens", func() bool {
		connection, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", address)
		return err == nil && connection.Close() == nil
	})
	return w, address
}

// The mirror of the test forgets an id at once.
func TestFinishedMessageIsADuplicateUnderItsOwnID(t *testing.T) {
	for _, cache := range []string{"memory: {}", "file: {directory: DIR}"} {
		w, address := runBehindHTTP(t, withCache(cache, "services: ["+dedupeStep+"]", "producer: "+toOut, "acknowledge: late"))
		for range 3 {
			if status := post(t.Context(), address, "order", "a1"); status/100 != 2 {
				t.Fatalf("%s: the status is %d", cache, status)
			}
		}
		w.expectLines(t, "a1")
	}
}

// A sender repeats a slow request, which then fails. It would not send a third one after a success.
func TestDuplicateOfARequestThatFailsIsDelivered(t *testing.T) {
	for _, c := range []struct{ cache, steps string }{
		{"memory: {}", dedupeStep}, {"memory: {}", addSteps}, {"file: {directory: DIR}", dedupeStep},
	} {
		arrived, refuse, accepted := make(chan struct{}), make(chan struct{}), &logBuffer{}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); string(body) != "a1" {
				_, _ = accepted.Write(body)
				return
			}
			close(arrived)
			<-refuse
			w.WriteHeader(http.StatusUnprocessableEntity)
		}))
		t.Cleanup(server.Close)
		w, address := runBehindHTTP(t, withCache(c.cache, "services: [{log: {level: ERROR, message: 'got ${! content() }'}}, "+c.steps+"]",
			"producer: {http: {url: '"+server.URL+"'}}", "acknowledge: late", "on-error: source", "pool: 2"))
		statuses := make(chan int, 2)
		go func() { statuses <- post(t.Context(), address, "", "a1") }()
		<-arrived
		go func() { statuses <- post(t.Context(), address, "", "a2") }()
		w.eventually(t, "the repeat has arrived", func() bool { return strings.Contains(w.log.String(), "got a2") })
		time.Sleep(50 * time.Millisecond) // for it to be dropped wrongly
		close(refuse)
		if first, second := <-statuses, <-statuses; accepted.String() != "a2" {
			t.Errorf("%+v: the receiver has %q after the statuses %d and %d\n%s", c, accepted, first, second, w.log)
		}
	}
}

func TestLargeValueOfAddIsNoFailure(t *testing.T) {
	text := withCache("memory: {}", "producer: "+toOut, `services: [{switch: [{check: 'content().has_suffix("get")', processors: [`+
		`{cache: {resource: seen, operator: get, key: a}}, {catch: [{mapping: root = error()}]}]}, {processors: [`+addSteps+"]}]}, "+
		"{mapping: 'root = if content().length() > 1000 { content().length() }'}]")
	first := run(t, text)
	first.send(t, strings.Repeat("a", 2_000_000), "a2", "get")
	first.expectLines(t, "2000000 2000000")
	next := runInTerm(t, text, ports.Run{InFlight: entriesAfter(first.cluster.allChanges())}, nil)
	next.send(t, "a3", "get")
	next.expectLines(t, "operator failed for key 'a': its value was too large for the mirror, and has been lost at a takeover")
}

func TestDuplicatesWithinAMessage(t *testing.T) {
	const each = "{for_each: [" + dedupeStep + "]}"
	for name, c := range map[string]struct{ services, producer string }{
		"for_each": {splitLines + ", " + each, toOut},
		"retry":    {splitLines + ", {retry: {processors: [" + dedupeStep + "]}}", toOut},
		"pieces":   {"{retry: {processors: [{unarchive: {format: lines}}, " + each + "]}}", toOut},
		"branch":   {splitLines, "{switch: {cases: [{output: {file: {path: DIR/out}, processors: [" + dedupeStep + "]}}]}}"},
		"output":   {splitLines, "{broker: {outputs: [{file: {path: DIR/out}, processors: [" + each + "]}]}}"},
	} {
		t.Run(name, func(t *testing.T) {
			w := run(t, withCache("memory: {}", "services: ["+c.services+"]", "producer: "+c.producer))
			w.send(t, "a1\nb1\na1\na2")
			w.expectLines(t, "a1 b1")
		})
	}
}

// An on-error for the original gets the whole message.
func TestDeliveredPartKeepsItsKey(t *testing.T) {
	for _, c := range []struct{ cache, split string }{
		{"memory: {}", ""}, {"memory: {}", ", {split: {size: 1}}"}, {"file: {directory: DIR}", ""},
	} {
		accepted := &logBuffer{}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); string(body) == "b1" {
				w.WriteHeader(http.StatusUnprocessableEntity)
			} else {
				_, _ = accepted.Write(body)
			}
		}))
		t.Cleanup(server.Close)
		w := run(t, withCache(c.cache, "services: ["+splitLines+", "+dedupeStep+c.split+"]", "producer: {http: {url: '"+server.URL+"'}}",
			"on-error: {original: true, producer: {drop: {}}}"))
		w.send(t, "a1\nb1", "a2\nb2")
		if got := accepted.String(); got != "a1b2" {
			t.Errorf("%+v: the receiver has %q", c, got)
		}
	}
}

// The message is done before its failed part gets a retry from the start.
func TestSplitOffPartOutlivesItsMessage(t *testing.T) {
	for _, cache := range []string{"memory: {}", "file: {directory: DIR}"} {
		client, accepted := flakyReceiver(t, http.StatusUnprocessableEntity)
		w := run(t, withCache(cache, "services: ["+splitLines+", {try: ["+dedupeStep+", {http: "+client+"}]}]", "producer: {drop: {}}"))
		w.send(t, "a1\nb1", "a2")
		outcome := w.RetryChosen(within(t), []string{w.awaitStored(t).MessageID}, 0, recovery.Choice{FromStart: true})[0]
		if got := accepted.String(); got != "b1 a1 " {
			t.Errorf("%s: the receiver has %q after %+v", cache, got, outcome)
		}
	}
}

func TestGetFindsAnAddedKey(t *testing.T) {
	w := run(t, withCache("memory: {}", "producer: "+toOut,
		"services: ["+addSteps+", {mapping: root = 0}, {cache: {resource: seen, operator: get, key: a}}]"))
	w.send(t, "a1")
	w.expectLines(t, "a1")
}

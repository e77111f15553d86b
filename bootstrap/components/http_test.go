package components_test

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// http is both names of Benthos at once, with their options. A sender's Idempotency-Key is the name of its message.
func TestHTTPByItsOwnName(t *testing.T) {
	address := nobody(t)
	made := factory(t, components.Options{HTTP: parse(t, "address: "+address)})
	from, to := consumer(t, made, "http: {path: '/orders/{id}'}"), producer(t, made, "http: {url: 'http://"+address+"/orders/7', retries: 0, compression: gzip}")
	must(t, errors.Join(from.Open(t.Context()), to.Open(t.Context())))
	defer func() { must(t, errors.Join(to.Close(t.Context()), from.Close(within(t)))) }()
	for _, failure := range []error{nil, &component.ContentError{Err: errors.New("refused for good")}} {
		settled := make(chan error, 1)
		go func() {
			delivery, err := from.Receive(within(t))
			if err == nil {
				if content := contents(t, delivery.Batch)[0]; delivery.MessageID != "orders/files/work/it@m-1" || delivery.Batch.Meta("id") != "7" || content != "x" {
					err = errors.New(delivery.MessageID + " " + delivery.Batch.Meta("id") + " " + content)
				}
				err = errors.Join(err, delivery.Settle(t.Context(), failure))
			}
			settled <- err
		}()
		message := batch("x")
		message.SetMeta(ports.MetaMessageID, "m-1")
		if err := to.Produce(within(t), message); component.IsContent(err) != (failure != nil) || (err == nil) != (failure == nil) {
			t.Errorf("%v, for %v", err, failure)
		}
		must(t, <-settled)
	}
}

// What stands inside of a broker is the same client and server.
func TestHTTPInsideOfABroker(t *testing.T) {
	address := nobody(t)
	made := factory(t, components.Options{HTTP: parse(t, "address: "+address)})
	from := consumer(t, made, "broker: {inputs: [{http_server: {path: /a, max_size: 3}}]}")
	must(t, from.Open(t.Context()))
	defer func() { must(t, from.Close(within(t))) }()
	expectOne(t, from, "http://"+address+"/a")
	response, err := http.Post("http://"+address+"/a", "text/plain", strings.NewReader("long"))
	must(t, err)
	_, err = io.Copy(io.Discard, response.Body)
	must(t, errors.Join(err, response.Body.Close()))
	if response.StatusCode != http.StatusRequestEntityTooLarge {
		t.Error(response.Status)
	}
	to := producer(t, made, "broker: {pattern: fan_out_fail_fast, outputs: [{http_client: {url: 'http://bob:SECRET@"+address+"/missing?token=HIDDEN', retries: 0}}]}")
	must(t, to.Open(t.Context()))
	defer func() { must(t, to.Close(within(t))) }()
	if err := to.Produce(within(t), batch("x")); err == nil || !strings.Contains(err.Error(), "404") || strings.Contains(err.Error(), "SECRET") || strings.Contains(err.Error(), "HIDDEN") {
		t.Error(err)
	}
}

// A password is in no error, whichever component it belongs to.
func TestSecretsStayInTheFile(t *testing.T) {
	var log logBuffer
	made := factory(t, components.Options{Logger: log.logger()})
	ask := processor(t, made, "http: {url: 'http://bob:SECRET@127.0.0.1:1/', retries: 0}")
	out, err := ask.Process(t.Context(), batch("x"))
	must(t, err)
	polled := processor(t, made, `mapping: 'root = throw("SECRET is what the file calls a password")'`)
	spoken, err := polled.Process(t.Context(), batch("x"))
	must(t, err)
	for _, failure := range []error{out[0].Err(), spoken[0].Err()} {
		if failure == nil || strings.Contains(failure.Error(), "SECRET") {
			t.Error(failure)
		}
	}
	faults := made.Check(spec(t, profiler.KindProducer, "jetstream: {url: 'nats://u:SECRET@x', stream: 'a b', durable: SECRET}"))
	if text := errors.Join(faults...).Error() + log.String(); strings.Contains(text, "SECRET") {
		t.Error(text)
	}
}

// A component has changed if a file has that it reads: a certificate, a schema, a mapping, or what that takes in.
func TestFilesCountAsConfiguration(t *testing.T) {
	dir := t.TempDir()
	for name, test := range map[string]struct{ component, other string }{
		"ca.pem":       {"http: {url: http://x, tls: {root_cas_file: ca.pem}}", ""},
		"schema.json":  {"json_schema: {schema_path: 'file://schema.json'}", ""},
		"outer.blobl":  {`mapping: 'from "outer.blobl"'`, ""},
		"inner.blobl":  {`mapping: 'from "takes.blobl"'`, `import "inner.blobl"`},
		"import.blobl": {"mapping: |\n  import \"import.blobl\"\n  root = this", ""},
	} {
		t.Run(name, func(t *testing.T) {
			must(t, os.WriteFile(filepath.Join(dir, "takes.blobl"), []byte(test.other), 0o600))
			must(t, os.WriteFile(filepath.Join(dir, name), []byte("one"), 0o600))
			made := func() *components.Factory { return factory(t, components.Options{Dir: dir}) }
			uses := func(f *components.Factory) string {
				return f.Traits(spec(t, profiler.KindService, test.component)).Uses
			}
			old := made()
			before := uses(old)
			if again := uses(made()); again != before {
				t.Errorf("nothing has changed, but %q is %q", before, again)
			}
			must(t, os.WriteFile(filepath.Join(dir, name), []byte("two"), 0o600))
			if uses(made()) == before {
				t.Error("a change is not seen")
			}
			if uses(old) != before {
				t.Error("what was built before the change is taken for new")
			}
		})
	}
}

// A receiver knows each part by its key, which is the same each time, also if the requests wait for a rate limit or for other messages.
func TestEachPartHasItsKey(t *testing.T) {
	for name, option := range map[string]string{"alone": "", "limited": ", rate_limit: slow", "gathered": ", batching: {count: 3}"} {
		t.Run(name, func(t *testing.T) {
			var mu sync.Mutex
			got := map[string]string{}
			server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				content, _ := io.ReadAll(r.Body)
				mu.Lock()
				defer mu.Unlock()
				got[string(content)] = r.Header.Get("Idempotency-Key")
			}))
			defer server.Close()
			made := factory(t, components.Options{Resources: parse(t, "rate_limit_resources: [{label: slow, local: {count: 1000, interval: 1s}}]")})
			to := producer(t, made, "http_client: {url: '"+server.URL+"'"+option+"}")
			must(t, to.Open(t.Context()))
			defer func() { must(t, to.Close(t.Context())) }()
			sent := make(chan error, 2)
			for id, parts := range map[string][]string{"m": {"a", "b"}, "n": {"c"}} {
				if name != "gathered" && id == "n" {
					sent <- nil
					continue
				}
				message := batch(parts...)
				message.SetMeta(ports.MetaMessageID, id)
				go func() { sent <- to.Produce(within(t), message) }()
			}
			must(t, errors.Join(<-sent, <-sent))
			mu.Lock()
			defer mu.Unlock()
			want := map[string]string{"a": "m", "b": "m!/2"}
			if name == "gathered" {
				want["c"] = "n"
			}
			if !maps.Equal(got, want) {
				t.Errorf("%v, want %v", got, want)
			}
		})
	}
}

// The part that is refused is named, and the others are not sent again.
func TestPartIsRefusedBehindALimit(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if content, _ := io.ReadAll(r.Body); string(content) == "b" {
			w.WriteHeader(http.StatusUnprocessableEntity)
		}
	}))
	defer server.Close()
	made := factory(t, components.Options{Resources: parse(t, "rate_limit_resources: [{label: slow, local: {count: 1000, interval: 1s}}]")})
	to := producer(t, made, "http_client: {url: '"+server.URL+"', rate_limit: slow}")
	must(t, to.Open(t.Context()))
	defer func() { must(t, to.Close(t.Context())) }()
	err := to.Produce(within(t), batch("a", "b", "c"))
	if refused, named := errors.AsType[*component.PartErrors](err); !named || len(refused.Failed) != 1 || !component.IsContent(refused.Failed[1]) {
		t.Errorf("%v", err)
	}
}

// A receiver takes no request of a service for a repeat of another one, even if two parts say the same, and knows a repeat by its mark.
func TestEachRequestOfAServiceHasItsKey(t *testing.T) {
	var mu sync.Mutex
	var got []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if got = append(got, r.Header.Get("Idempotency-Key")+" "+r.Header.Get("Possible-Duplicate")); len(got) == 2 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	w := run(t, workflow("consumer: {generate: {count: 1, mapping: 'root = \"[1,1,1]\"'}}", "message-id: '\"m\"'", "retry: {max: 1, delay: 1ms, steps: all}",
		"services: [{unarchive: {format: json_array}}, {id: ask, http: {url: '"+server.URL+"', retries: 0}}]", "producer: {drop: {}}"))
	w.eventually(t, "the message is done", func() bool { return w.cluster.done() == 1 })
	mu.Lock()
	defer mu.Unlock()
	if len(got) != 4 || got[3] != strings.TrimSpace(got[1])+" true" {
		t.Fatalf("%q", got)
	}
	keys := map[string]bool{}
	for _, one := range got[:3] {
		keys[one] = true
	}
	if len(keys) != 3 {
		t.Errorf("two parts have one key: %q", got)
	}
}

package components_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// callScript is an API that gives the responses of each path in turn, and then the last for ever. A response is a status, a space and a body.
type callScript struct {
	url string

	mu        sync.Mutex
	responses map[string][]string
	bodies    map[string][]string
	keys      map[string][]string
}

func newCallScript(t *testing.T, responses map[string][]string) *callScript {
	t.Helper()
	s := &callScript{responses: responses, bodies: map[string][]string{}, keys: map[string][]string{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		defer s.mu.Unlock()
		path, response := r.URL.Path, "200"
		if list := s.responses[path]; len(list) > 0 {
			response = list[min(len(s.bodies[path]), len(list)-1)]
		}
		s.bodies[path], s.keys[path] = append(s.bodies[path], string(body)), append(s.keys[path], r.Header.Get("Idempotency-Key"))
		code, text, _ := strings.Cut(response, " ")
		status, _ := strconv.Atoi(code)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, text)
	}))
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

// workflow returns one in which API stands for the address of the script.
func (s *callScript) workflow(parts ...string) string {
	return strings.ReplaceAll(bareWorkflow(append([]string{fromFolder}, parts...)...), "API", s.url)
}

func (s *callScript) got(path string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.bodies[path], " ")
}

func (s *callScript) keysAt(path string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.keys[path])
}

func (s *callScript) await(t *testing.T, w *work, path, want string) {
	t.Helper()
	w.eventually(t, path+" has got "+want, func() bool { return s.got(path) == want })
}

func (s *callScript) expect(t *testing.T, path, want string) {
	t.Helper()
	if got := s.got(path); got != want {
		t.Errorf("%s has got %q, want %q", path, got, want)
	}
}

const toScript = "producer: {http: {url: API/out}}"

func TestCallPutsItsResponseIntoAField(t *testing.T) {
	for name, test := range map[string]struct{ options, response, want string }{
		"JSON":                {"", `200 {"n":12345678901234567890}`, `{"n":12345678901234567890}`},
		"text":                {"", "200 007", `"007"`},
		"nothing":             {"", "204", "null"},
		"missing":             {"if-missing: empty", "404 <html>no</html>", "null"},
		"successful_on first": {"if-missing: empty, successful_on: [404]", `404 {"e":1}`, `{"e":1}`},
		"verdict first":       {`if-missing: fail, verdict: '"delivered"'`, `404 {"e":1}`, `{"e":1}`},
	} {
		t.Run(name, func(t *testing.T) {
			api := newCallScript(t, map[string][]string{"/find": {test.response}})
			w := run(t, api.workflow("services: [{http: {url: API/find, verb: GET, field: found, "+test.options+"}}]", toScript))
			w.drop(t, "order", `{"a":1}`)
			api.await(t, w, "/out", `{"a":1,"found":`+test.want+"}")
		})
	}
}

func TestCallWithAFieldWritesNothingForOtherContent(t *testing.T) {
	api := newCallScript(t, nil)
	w := run(t, api.workflow("services: [{http: {url: API/book, field: booked}}]", toScript))
	w.drop(t, "order", "[1]")
	w.awaitAdvice(t, 1, "no JSON object")
	api.expect(t, "/book", "")
}

func TestCallForAMissingItem(t *testing.T) {
	for name, test := range map[string]struct {
		options string
		fails   bool
	}{
		"a GET":  {"verb: GET", true},
		"retry":  {"verb: GET, if-missing: retry", false},
		"a job":  {"verb: GET, until: this.done, every: 1ms", false},
		"a POST": {"reads-only: true", false},
		"fail":   {"reads-only: true, if-missing: fail", true},
	} {
		t.Run(name, func(t *testing.T) {
			api := newCallScript(t, map[string][]string{"/find": {"404", `200 {"done":true}`}})
			w := run(t, api.workflow("services: [{http: {url: API/find, retry_period: 1ms, "+test.options+"}}]", toScript))
			w.drop(t, "order", "{}")
			if test.fails {
				w.retryWith(t, w.awaitAdvice(t, 1, "if-missing: empty")[0], recovery.Choice{})
			}
			api.await(t, w, "/out", `{"done":true}`)
		})
	}
}

func TestCallThatOnlyReadsIsAskedAgain(t *testing.T) {
	for _, readsOnly := range []bool{true, false} {
		api := newCallScript(t, map[string][]string{"/ask": {"200 prose", "200 7"}})
		services := fmt.Sprintf("services: [{http: {url: API/ask, reads-only: %t}}, {mapping: root = content().string().number()}]", readsOnly)
		w := run(t, api.workflow(services, toScript))
		w.drop(t, "ticket", "why")
		id := w.awaitStored(t).MessageID
		outcome, err := w.RetryFailed(within(t), id)
		must(t, err)
		if (outcome.State == adapter.RetryDone) != readsOnly || strings.Contains(outcome.Error, "--from-start") == readsOnly {
			t.Fatalf("reads-only is %t, and the retry ends with %+v", readsOnly, outcome)
		}
		if !readsOnly {
			w.retryWith(t, id, recovery.Choice{FromStart: true})
		}
		api.expect(t, "/out", "7")
		if keys := api.keysAt("/ask"); (keys[0] == "") != readsOnly {
			t.Errorf("reads-only is %t, and the keys are %q", readsOnly, keys)
		}
	}
}

const holdingCall = "http: {url: API/book, if-unsure: hold, retries: 2, retry_period: 1ms}"

func TestCallInDoubtWaitsForAnOperator(t *testing.T) {
	for name, parts := range map[string][]string{
		"producer":  {"producer: {" + holdingCall + "}"},
		"branch":    {"producer: {all: [{drop: {}}, {" + holdingCall + "}]}"},
		"service":   {"services: [{" + holdingCall + "}]", toScript},
		"nested":    {"services: [{branch: {processors: [{try: [{" + holdingCall + "}]}]}}]", toScript},
		"on-error":  {"producer: {" + holdingCall + "}", "on-error: {http: {url: API/errors}}"},
		"to source": {"producer: {" + holdingCall + "}", "on-error: source"},
	} {
		t.Run(name, func(t *testing.T) {
			api := newCallScript(t, map[string][]string{"/book": {"429", "504", "503", "200"}})
			w := run(t, api.workflow(parts...))
			w.drop(t, "order", "a")
			id := w.awaitAdvice(t, 1, "if-unsure: hold")[0]
			api.expect(t, "/book", "a a")
			outcome, err := w.RetryFailed(within(t), id)
			if must(t, err); outcome.State != adapter.RetryFailedAgain {
				t.Fatalf("the first retry ends with %+v", outcome)
			}
			api.expect(t, "/book", "a a a")
			w.retryWith(t, id, recovery.Choice{})
			api.expect(t, "/errors", "")
		})
	}
}

func TestCreationAfterALookupIsNotRepeated(t *testing.T) {
	const lookup = "{http: {url: 'API/contacts/7', verb: GET, field: found, if-missing: empty}}"
	const create = "{http: {url: API/contacts, retry_period: 1ms}}"
	for name, parts := range map[string][]string{
		"producer": {"services: [" + lookup + ", {mapping: 'root = if this.found != null { deleted() } else { {} }'}]", "producer: " + create},
		"service":  {"services: [" + lookup + ", {switch: [{check: this.found == null, processors: [{mapping: 'root = {}'}, " + create + "]}]}]", toScript},
	} {
		t.Run(name, func(t *testing.T) {
			api := newCallScript(t, map[string][]string{"/contacts/7": {"404"}, "/contacts": {"504", "200"}})
			w := run(t, api.workflow(parts...))
			w.drop(t, "contact", "{}")
			w.awaitAdvice(t, 1, "if-unsure: hold")
			api.expect(t, "/contacts", "{}")
		})
	}
}

func TestCallSendsALoginThatHasAValue(t *testing.T) {
	for options, want := range map[string]string{
		"{username: a, password: b}": "a", "{enabled: true, username: a}": "a", "{enabled: false, username: a}": "none", "{username: ''}": "none",
	} {
		users := make(chan string, 1)
		server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			user, _, sent := r.BasicAuth()
			if !sent {
				user = "none"
			}
			users <- user
		}))
		t.Cleanup(server.Close)
		w := run(t, bareWorkflow(fromFolder, "producer: {http: {url: '"+server.URL+"', basic_auth: "+options+"}}"))
		w.drop(t, "order", "a")
		w.eventually(t, "the order is sent", func() bool { return len(users) > 0 })
		if got := <-users; got != want {
			t.Errorf("%s: the user is %q, want %q", options, got, want)
		}
	}
}

func TestCallInDoubtHoldsOnlyItsPart(t *testing.T) {
	api := newCallScript(t, map[string][]string{"/book": {"200", "504", "200"}})
	w := run(t, api.workflow("services: ["+splitLines+"]", "producer: {"+holdingCall+"}"))
	w.drop(t, "order", "a\nb\nc")
	w.retryWith(t, w.awaitAdvice(t, 1, "if-unsure: hold")[0], recovery.Choice{})
	api.expect(t, "/book", "a b c b")
}

func TestCallInDoubtIsNoRefusalForItsSender(t *testing.T) {
	for _, order := range []string{"a", "a\nb"} {
		api := newCallScript(t, map[string][]string{"/book": {"504", "200"}})
		call := strings.Replace(holdingCall, "API", api.url, 1)
		s := openShop(t, plainServer, "acknowledge: late", "services: ["+splitLines+"]", "producer: {"+call+"}")
		s.expect("k", order, "502 a receiver may have the message")
		s.expect("k", order, "502")
		s.takeOver()
		s.expect("k", order, "502")
		api.expect(t, "/book", strings.ReplaceAll(order, "\n", " "))
	}
	api := newCallScript(t, map[string][]string{"/book": {"504"}})
	s := openShop(t, plainServer, "acknowledge: late", "producer: {"+strings.Replace(holdingCall, "API", api.url, 1)+"}")
	s.expect("", "a", "422 a receiver may have the message")
}

func TestCallIsNotHeldForTheOutageOfALookup(t *testing.T) {
	api := newCallScript(t, map[string][]string{"/find": {"503", "200 []"}})
	lookup := "{http: {url: API/find, verb: GET, field: found, retries: 0}}"
	w := run(t, api.workflow("services: [{processors: ["+lookup+", {"+holdingCall+"}]}]", toScript))
	w.drop(t, "order", "{}")
	api.await(t, w, "/book", `{"found":[]}`)
}

// The first master has sent the message, or has been refused, and the next one inherits it unfinished.
func TestCallAfterATakeover(t *testing.T) {
	for name, test := range map[string]struct {
		first, response string
		held            bool
	}{
		"sent":                   {holdingCall, "200", true},
		"refused":                {holdingCall, "429", false},
		"sent before the option": {"http: {url: API/book}", "200", true},
	} {
		t.Run(name, func(t *testing.T) {
			api := newCallScript(t, map[string][]string{"/book": {test.response, test.response, test.response, "200"}})
			const early = "acknowledge: early"
			w := run(t, api.workflow(early, "retry: {max: 0}", "producer: {"+test.first+"}"))
			w.drop(t, "order", "a")
			w.eventually(t, "the message has ended", func() bool { return api.got("/book") != "" && w.Status().Workflows[0].InFlight == 0 })
			before := api.got("/book")
			entries := w.stopWithout(t, func(op cluster.Op) bool {
				return op.Kind == cluster.OpDone || op.Kind == cluster.OpHeld || op.Kind == cluster.OpReleased && test.held
			})
			w = runInTerm(t, api.workflow(early, "producer: {"+holdingCall+"}"), ports.Run{InFlight: entries}, nil)
			if test.held {
				id := w.awaitAdvice(t, 1, "an earlier request may have arrived")[0]
				api.expect(t, "/book", before)
				w.retryWith(t, id, recovery.Choice{})
			}
			api.await(t, w, "/book", before+" a")
			if keys := api.keysAt("/book"); len(slices.Compact(keys)) != 1 {
				t.Errorf("the keys differ: %q", keys)
			}
		})
	}
}

func TestCallInDoubtHoldsItsBatch(t *testing.T) {
	api := newCallScript(t, map[string][]string{"/book": {"429", "422", "504", "200"}})
	output := "producer: {" + bulkOutput(api.url+"/book", "count: 4, period: 1h", "if-unsure: hold, retries: 1, retry_period: 1ms") + "}"
	w := run(t, bareWorkflow(counting(4), output))
	w.awaitAdvice(t, 2, "if-unsure: hold")
	api.await(t, w, "/book", "[1,2,3,4] [1,2,3,4] [1,2] [3,4]")
}

func TestCallThatGetsAPage(t *testing.T) {
	const page = "200 <!DOCTYPE html><title>Log in</title>"
	for name, test := range map[string]struct {
		options, first, second string
		fails                  bool
	}{
		"after JSON":        {"", "200 {}", page, true},
		"an open verdict":   {`verdict: 'if this.error != null { "refused" }'`, "200 {}", page, true},
		"overruled":         {`verdict: '"delivered"'`, "200 {}", page, false},
		"always pages":      {"", page, page, false},
		"after nothing":     {"", "204", page, true},
		"nothing this time": {"", "200 {}", "200", false},
	} {
		t.Run(name, func(t *testing.T) {
			api := newCallScript(t, map[string][]string{"/book": {test.first, test.second, "200 {}"}})
			file := api.workflow("producer: {http: {url: API/book, " + test.options + "}}")
			w := run(t, file)
			w.drop(t, "first", "a")
			w.eventually(t, "the first is delivered", func() bool { return w.cluster.done() == 1 })
			var entries []ports.Entry
			w.stopWithout(t, func(op cluster.Op) bool {
				if strings.HasPrefix(op.MessageID, ports.MemoryPrefix) { // the test's mirror takes the change of a memo that it lacks
					entries = append(entries, ports.Entry{Entry: cluster.Entry{MessageID: op.MessageID, Payload: op.Payload}})
				}
				return true
			})

			w = runInTerm(t, file, ports.Run{InFlight: entries}, nil)
			w.drop(t, "second", "b")
			if !test.fails {
				w.eventually(t, "the second is delivered", func() bool { return w.cluster.done() == 1 })
				return
			}
			id := w.awaitAdvice(t, 1, "does not usually answer with HTML")[0]
			failed, err := w.FailedMessage(t.Context(), id)
			if must(t, err); !failed.MayHaveArrived() {
				t.Error("the message does not count as possibly arrived")
			}
			api.expect(t, "/book", "a b")
			w.retryWith(t, id, recovery.Choice{})
		})
	}
}

func TestCallCannotHoldInsideOfBenthos(t *testing.T) {
	const hold = "http: {url: 'http://127.0.0.1:1', if-unsure: hold}"
	for producer, want := range map[string]string{
		"{fallback: [{" + hold + "}, {drop: {}}]}":          "only in the last branch",
		"{all: [{" + hold + ", processors: [{noop: {}}]}]}": "to the services",
		"{all: [{drop: {}, processors: [{" + hold + "}]}]}": "to the services",
	} {
		_, _, err := configure(t, t.TempDir(), bareWorkflow(fromFolder, "producer: "+producer), components.Options{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", producer, err, want)
		}
	}
}

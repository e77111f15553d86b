package e2e_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// markedAdapter has the folder of the cluster as its argument. The workflows of the bank follow.
const markedAdapter = `adapter:
  id: e2e
  on-error: store
  channels:
    - id: shop
      workflows:
        - {id: quiet, consumer: {fs: {directory: '%[1]s/quiet', create: true}}, producer: {drop: {}}}
    - id: bank
      workflows:
`

// markedWorkflows has the arguments: the folder of the cluster, and the URL of a markedServer.
const markedWorkflows = `
        - id: maps
          track: {order: this.order}
          order-by: this.account
          history: payloads
          consumer: {fs: {directory: '%[1]s/maps', poll: 20ms}}
          services: [{mutation: 'root.born = this.born.ts_strptime("%%F")'}]
          producer: {drop: {}}
        - id: refused
          consumer: {fs: {directory: '%[1]s/refused', poll: 20ms}}
          producer: {http: {url: '%[2]s/refuses/${! this.account }', headers: {X-Token: Qzxsecret-1}}}
        - id: waits
          health: {stalled-after: 1s}
          consumer: {fs: {directory: '%[1]s/waits', poll: 20ms}}
          producer: {http: {url: '%[2]s/Qzxaddress/${! this.account }'}}
        - id: polls
          consumer: {http_poll: {url: '%[2]s/Qzxaddress', poll: 1s, items: this.items, item-id: this.id, position: this.id}}
          producer: {drop: {}}
        - id: tables
          consumer: {fs: {directory: '%[1]s/tables', poll: 20ms}}
          services:
            - csv: {footer: 1}
            - unarchive: {format: json_array}
            - metric: {type: counter, name: rows, labels: {branch: '${! this.branch }'}}
          producer: {queue: {name: rows}}
        - id: scripts
          consumer: {queue: {name: rows}}
          services: [{javascript: {code: 'BigInt(JSON.parse(message.getContent()).account)'}}]
          producer: {drop: {}}
          on-error: {http: {url: '%[2]s/refuses/again'}}
        - id: lists
          changes: {key: this.account}
          consumer: {http_poll: {url: '%[2]s/list', poll: 1s, items: this.items}}
          producer: {drop: {}}
        - id: items
          order-by: this.account
          consumer: {http_poll: {url: '%[2]s/items', poll: 1s, items: this.items, item-id: this.id, position: this.n}}
          producer: {reject: '${! this.account }'}
        - id: named
          message-id: this.id
          history: off
          consumer: {generate: {mapping: 'root.id = "517a786964".decode("hex").string()', count: 1}}
          producer: {reject: '${! content() }'}
        - id: downloads
          consumer: {http_file: {url: '%[2]s/Qzxfile.csv', records: csv}}
          services: [{mutation: 'root.born = this.born.number()'}]
          producer: {drop: {}}
`

var (
	// markedValue matches what only an operator of the channel may see.
	markedValue = regexp.MustCompile(`Qzx(payload|key|id|tracked|answer|secret)`)
	// markedContent is markedValue without the ids of messages and the values of track, which a viewer of the channel may see.
	markedContent = regexp.MustCompile(`Qzx(payload|key|answer|secret)`)
	// markedPlace also matches the names of files and the addresses, which the log has.
	markedPlace = regexp.MustCompile(`Qzx(payload|key|id|tracked|answer|secret|file|address)`)
	// anyMarker also matches the labels of metric, which metrics.listen has.
	anyMarker = regexp.MustCompile(`Qzx\w+`)
)

func markedServer(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path == "/list":
		_, _ = io.WriteString(w, `{"items": [{"account": "Qzxkey", "limit": 1}, {"account": "Qzxkey", "limit": "Qzxpayload"}]}`)
	case r.URL.Path == "/items":
		_, _ = io.WriteString(w, `{"items": [{"id": "Qzxid-1", "n": 1, "account": "Qzxkey"}, {"id": "Qzxid-2", "n": 2, "account": "Qzxkey"}]}`)
	case r.URL.Path == "/Qzxfile.csv":
		_, _ = io.WriteString(w, "account,born\nQzxkey,Qzxpayload\n")
	case strings.HasPrefix(r.URL.Path, "/refuses/"):
		http.Error(w, "Qzxanswer, says "+r.Header.Get("X-Token"), http.StatusUnprocessableEntity)
	default:
		http.Error(w, "Qzxanswer", http.StatusServiceUnavailable)
	}
}

// recordedBodies is a server that keeps the bodies of its requests.
type recordedBodies struct {
	mu  sync.Mutex
	all []byte // guarded by mu
}

func (r *recordedBodies) ServeHTTP(_ http.ResponseWriter, request *http.Request) {
	body, _ := io.ReadAll(request.Body)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = append(r.all, body...)
}

func (r *recordedBodies) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return string(r.all)
}

// markedRun is a cluster in which the workflows of the bank have failed with marked data.
type markedRun struct {
	*cluster.Cluster
	// notifications has the bodies of the requests to the webhook.
	notifications *recordedBodies
	spans         *receiver
	// bank may see everything. ids are those of its failed messages and of its workflows.
	bank team
	ids  []string
}

// markedCase is what the bank runs.
type markedCase struct {
	dir, workflows string
	// failing has a text of a failed message for each workflow that gets one.
	failing map[string]string
	// notified are further texts that the notifications must have.
	notified []string
}

var workflowID = regexp.MustCompile(`- id: (\w+)`)

func startMarkedRun(t *testing.T, c markedCase) *markedRun {
	t.Helper()
	binaries(t) // or skip
	lib := library(t, true, func(lib string) error {
		return errors.Join(
			cluster.BuildCommand(t.Context(), filepath.Join(lib, "metrics"), "plugins/metrics"),
			cluster.BuildCommand(t.Context(), filepath.Join(lib, "trace"), "plugins/trace"))
	})
	spans, collector := receive(t)
	run := &markedRun{notifications: &recordedBodies{}, spans: spans, ids: []string{""}}
	for _, match := range workflowID.FindAllStringSubmatch(c.workflows, -1) {
		run.ids = append(run.ids, match[1])
	}
	hook := httptest.NewServer(run.notifications)
	t.Cleanup(hook.Close)
	tokens, hookFile := filepath.Join(c.dir, "tokens"), filepath.Join(c.dir, "webhook.key")
	const users = "shop shop%[1]s operator shop\nbank bank%[1]s operator bank\nviewer viewer%[1]s viewer\n"
	check(t, os.WriteFile(tokens, fmt.Appendf(nil, users, operatorToken), 0o600))
	check(t, os.WriteFile(hookFile, []byte(hook.URL+"\n"), 0o600))
	run.Cluster = newCluster(t, cluster.Options{
		Nodes: 2, Keyed: true, Binaries: lib, Dir: c.dir, Adapter: fmt.Sprintf(markedAdapter, filepath.ToSlash(c.dir)) + c.workflows,
		Properties: map[string]string{
			"management.listen": "127.0.0.1:0", "management.token.file": tokens, "health.disk.min.free": "1MiB", "log.level": "debug",
			"notify.webhook.url.file": hookFile, "notify.delay": "1s", "notify.interval": "1s",
		},
	})
	for _, node := range run.Nodes {
		check(t, node.Start("-agent:metrics=listen=127.0.0.1:0", "-agent:trace=endpoint="+collector))
	}
	run.bank = team{t: t, url: pageOf(t, settled(t, run.Cluster)), name: "bank"}
	for workflow, text := range c.failing {
		run.bank.expect("/failed/list?workflow="+workflow, "", http.StatusOK, text)
	}
	for _, m := range run.bank.expect("/failed/list", "", http.StatusOK, "").Messages {
		run.ids = append(run.ids, m.ID+m.MessageID)
	}
	eventually(t, "the incidents are notified", func() error {
		for _, want := range slices.AppendSeq(c.notified, maps.Keys(c.failing)) {
			if notified := run.notifications.String(); !strings.Contains(notified, want) {
				return fmt.Errorf("%s is missing in %s", want, notified)
			}
		}
		return nil
	})
	return run
}

func pageOf(t *testing.T, node *cluster.Node) string {
	t.Helper()
	return strings.TrimSuffix(logged(t, node, "page", "probes are answered"), "/ui/")
}

// readAs returns the response to a request with a token, or with none.
func readAs(t *testing.T, token, method, address, body string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(within(t), method, address, strings.NewReader(body))
	check(t, err)
	request.Header.Set("Content-Type", "application/json")
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := http.DefaultTransport.RoundTrip(request)
	check(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	check(t, err)
	if response.StatusCode == http.StatusTooManyRequests {
		t.Fatalf("%s %s is not served, so it proves nothing: %s", method, address, text)
	}
	return string(text)
}

// readRoutes sends requests about each id to every route that a node describes, and returns the responses by request. With methods,
// it leaves out the routes that have another.
func readRoutes(t *testing.T, token, page string, ids []string, methods ...string) map[string]string {
	t.Helper()
	var description struct {
		Paths map[string]map[string]describedRoute
	}
	check(t, json.Unmarshal([]byte(readAs(t, "bank"+operatorToken, http.MethodGet, page+"/openapi.json", "")), &description))
	if len(description.Paths) < 30 {
		t.Fatalf("only %d routes are described", len(description.Paths))
	}
	responses := map[string]string{}
	for path, operations := range description.Paths {
		for method, operation := range operations {
			method = strings.ToUpper(method)
			if methods != nil && !slices.Contains(methods, method) {
				continue
			}
			for _, id := range ids {
				var body string
				if path == "/login" { // wrong tokens would lock all users out
					body = fmt.Sprintf(`{"token": %q}`, "shop"+operatorToken)
				} else if method != http.MethodGet {
					body = fmt.Sprintf(`{"messageId": %q}`, id)
				}
				for _, query := range operation.queries(id) {
					request := method + " " + path + "?" + query + " " + body
					if _, sent := responses[request]; !sent {
						response := readAs(t, token, method, page+path+"?"+query, body)
						responses[request] = strings.ReplaceAll(response, id, "") // an error may repeat what the client has sent
					}
				}
			}
		}
	}
	return responses
}

// describedRoute is an operation in the description of a node.
type describedRoute struct{ Parameters []struct{ Name string } }

// queries returns the queries about an id, each with only the parameters that the route has.
func (r describedRoute) queries(id string) (queries []string) {
	for _, all := range []map[string]string{
		{"id": id}, {"id": id, "of": "cluster"}, {"id": id, "from": "failed", "payload": "true", "steps": "true"},
		{"id": id, "from": "history", "workflow": id}, {"id": id, "from": "history"}, {"q": id},
	} {
		query := url.Values{}
		for _, parameter := range r.Parameters {
			if value, has := all[parameter.Name]; has {
				query.Set(parameter.Name, value)
			}
		}
		queries = append(queries, query.Encode())
	}
	return queries
}

// TestMarkedData looks for markers wherever a node reports to others than the operators of a channel. The routes are those of the node's
// description, so none can be left out. marked_test.go in bootstrap/components does the same for each type of component.
func TestMarkedData(t *testing.T) {
	t.Parallel()
	dir, server := t.TempDir(), httptest.NewServer(http.HandlerFunc(markedServer))
	t.Cleanup(server.Close)
	const order, table = `{"account": "Qzxkey", "order": "Qzxtracked", "born": "Qzxpayload"}`, "account,branch\nQzxkey,Qzxlabel\nTotal,Qzxpayload\n"
	for name, content := range map[string]string{"maps": order, "refused": order, "waits": order, "tables": table} {
		check(t, os.Mkdir(filepath.Join(dir, name), 0o700))
		check(t, os.WriteFile(filepath.Join(dir, name, "Qzxfile"), []byte(content), 0o600))
	}
	run := startMarkedRun(t, markedCase{
		dir: dir, workflows: fmt.Sprintf(markedWorkflows, filepath.ToSlash(dir), server.URL),
		failing: map[string]string{
			"maps": "Qzxpayload", "scripts": "Qzxkey", "refused": "Qzxanswer", "items": "Qzxid", "named": "Qzxid", "downloads": "Qzxpayload",
		},
		notified: []string{"waits", "lists", "this.born", "with the same value of order-by"},
	})
	run.bank.expect("/status?of=cluster", "", http.StatusOK,
		"Qzxaddress: the receiver answers 503 Service Unavailable: \\\"Qzxanswer") // of the poll
	run.bank.expect("/incidents", "", http.StatusOK, "field `this.born`")
	run.follow(t, "items", true)
	run.follow(t, "named", false)
	run.search(t, "Qzxpayload", "Qzxkey", "Qzxid", "Qzxtracked", "Qzxanswer", "Qzxfile", "Qzxaddress")
}

// follow goes from the line that the log has of a failed message, whose id holds a value, to that message.
func (run *markedRun) follow(t *testing.T, workflow string, hasHistory bool) {
	t.Helper()
	var digest string
	eventually(t, "the log has a failure of "+workflow, func() error {
		for _, node := range run.Nodes {
			for _, line := range node.Log.Lines(0) {
				if line.Attrs["workflow"] == workflow && line.Msg == "a message failed and is in the failed-message store" {
					digest = fmt.Sprint(line.Attrs["message-id"])
					return nil
				}
			}
		}
		return errors.New("it has none")
	})
	commands, routes := [][]string{{"failed", "show", digest}}, []string{"/failed/list?match="}
	if hasHistory {
		commands, routes = append(commands, []string{"history", "show", digest}), append(routes, "/history?q=")
	}
	for _, node := range run.Nodes {
		for _, command := range commands {
			eventually(t, fmt.Sprint(command, " on ", node.ID), func() error {
				out, err := node.Command(t.Context(), command...)
				if !strings.Contains(out, "consumer@Qzxid") || !strings.Contains(out, digest) {
					return errors.Join(errors.New(out), err)
				}
				return nil
			})
		}
	}
	for _, route := range routes {
		run.bank.expect(route+digest, "", http.StatusOK, "consumer@Qzxid")
	}
	run.ids = append(run.ids, digest)
}

func lacks(t *testing.T, where, text string, marker *regexp.Regexp) {
	t.Helper()
	if at := marker.FindStringIndex(text); at != nil {
		t.Errorf("%s has %q", where, text[max(0, at[0]-100):at[1]])
	}
}

func (run *markedRun) readAsOthers(t *testing.T, node *cluster.Node) {
	t.Helper()
	for token, hidden := range map[string]*regexp.Regexp{"": anyMarker, "shop" + operatorToken: anyMarker, "viewer" + operatorToken: markedContent} {
		for request, response := range readRoutes(t, token, pageOf(t, node), run.ids) {
			lacks(t, fmt.Sprintf("%s on %s with the token %q", request, node.ID, token), response, hidden)
		}
	}
}

// search reads everything that the cluster reports, and stops it. An operator of the bank must find the markers.
func (run *markedRun) search(t *testing.T, markers ...string) {
	t.Helper()
	for _, node := range run.Nodes {
		run.readAsOthers(t, node)
		lacks(t, "the metrics of "+node.ID, readAs(t, "", http.MethodGet, logged(t, node, "url", "metrics are served"), ""), markedPlace)
	}
	shown := fmt.Sprint(readRoutes(t, "bank"+operatorToken, run.bank.url, run.ids, http.MethodGet))
	for _, marker := range markers {
		if !strings.Contains(shown, marker) {
			t.Errorf("no route shows %s to an operator of the channel", marker)
		}
	}
	lacks(t, "a response to an operator of the channel", shown, regexp.MustCompile("Qzxsecret"))

	// The next master has only the stored texts of the errors.
	handOver(t, settled(t, run.Cluster))
	run.bank.url = pageOf(t, settled(t, run.Cluster))
	for _, m := range run.bank.expect("/failed/list", "", http.StatusOK, "Qzxpayload").Messages {
		about := fmt.Sprintf(`{"messageId": %q}`, m.ID+m.MessageID)
		run.bank.expect("/failed/retry", about, http.StatusOK, "failed again")
		run.bank.expect("/failed/drop", about, http.StatusOK, "")
	}
	run.readAsOthers(t, settled(t, run.Cluster)) // the audit trail has these actions now
	stop(t, run.Cluster)
	for _, node := range run.Nodes {
		lacks(t, "the log of "+node.ID, node.Log.String(), markedValue)
	}
	lacks(t, "a notification", run.notifications.String(), anyMarker)
	if !strings.Contains(fmt.Sprint(run.spans.all()), "field `this.born`") {
		t.Error("no span has the field that has failed")
	}
	for _, span := range run.spans.all() {
		lacks(t, "a span", span.String(), anyMarker)
	}
}

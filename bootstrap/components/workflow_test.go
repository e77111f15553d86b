package components_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/test/freeport"
)

// testCluster is the gate and the mirror of a node that leads, for as long as the test runs.
type testCluster struct {
	mu       sync.Mutex
	finished []string
	released []string
	steps    []string
	changes  []cluster.Op
	lastHeld atomic.Pointer[string]
	// dedupes makes the mirror recognise the redelivery of a finished message.
	dedupes atomic.Bool
}

func (*testCluster) Check() error             { return nil }
func (*testCluster) Context() context.Context { return context.Background() }
func (*testCluster) Term() string             { return "1:test" }

func (c *testCluster) Commit(_ context.Context, ops []cluster.Op) ports.Committed {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changes = append(c.changes, ops...)
	results := make([]ports.CommitResult, len(ops))
	for i := range ops {
		switch op := ops[i]; op.Kind {
		case cluster.OpReceived:
			results[i].Done = c.dedupes.Load() && slices.Contains(c.finished, op.MessageID)
		case cluster.OpStepped:
			c.steps = append(c.steps, op.Step)
		case cluster.OpDone:
			c.finished = append(c.finished, op.MessageID)
		case cluster.OpReleased:
			c.released = append(c.released, op.MessageID)
		case cluster.OpHeld:
			c.lastHeld.Store(&op.MessageID)
		}
	}
	return func(context.Context) []ports.CommitResult { return results }
}

func (c *testCluster) done() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.finished)
}

// work is an adapter that runs, with real components. DIR in its file is dir.
type work struct {
	*adapter.Adapter
	cluster *testCluster
	dir     string
	store   *failedstore.Store
	log     *logBuffer
	board   health.Board
}

// configure reads an adapter file and checks it, as a start does.
func configure(t testing.TB, dir, text string, options components.Options) (*adapterfile.Config, *components.Factory, error) {
	t.Helper()
	file := filepath.Join(dir, "adapter.yaml")
	must(t, os.WriteFile(file, []byte(strings.ReplaceAll(text, "DIR", dir)), 0o600))
	cfg, err := adapterfile.Load(file)
	if cfg == nil {
		return nil, nil, err
	}
	options.File, options.Resources, options.HTTP = "adapter.yaml", cfg.Resources, cfg.HTTP
	made, broken := components.New(options)
	t.Cleanup(func() { must(t, made.Close(context.Background())) })
	if err = errors.Join(err, broken, adapterfile.Check(cfg, made)); err != nil {
		err = errors.New(strings.ReplaceAll(err.Error(), file, "adapter.yaml"))
	}
	return cfg, made, err
}

// run lets an adapter work while another node has what the mirror has.
func run(t *testing.T, text string) *work {
	t.Helper()
	return runWith(t, text, func() bool { return true })
}

// runAlone does so without another node.
func runAlone(t *testing.T, text string) *work {
	t.Helper()
	return runWith(t, text, nil)
}

func runWith(t *testing.T, text string, shared func() bool) *work {
	t.Helper()
	return runRegistered(t, text, shared, nil)
}

// runRegistered is runWith for a file that uses the components of a registry.
func runRegistered(t *testing.T, text string, shared func() bool, registry *component.Registry) *work {
	t.Helper()
	return runInTerm(t, text, ports.Run{Shared: shared}, registry)
}

// runInTerm completes the term with a gate and a mirror.
func runInTerm(t *testing.T, text string, term ports.Run, registry *component.Registry) *work {
	t.Helper()
	w := &work{cluster: &testCluster{}, dir: t.TempDir(), log: &logBuffer{}}
	cfg, made, err := configure(t, w.dir, text, components.Options{Logger: w.log.logger(), Registry: registry, Problems: &w.board})
	must(t, err)
	w.store, err = failedstore.Open(filepath.Join(w.dir, "failed"), failedstore.Limits{MaxMessages: 100, MaxBytes: 1 << 30})
	must(t, err)
	w.Adapter, err = adapter.New(cfg, made, nil, w.log.logger(), adapter.Options{Failed: w.store, Grace: 10 * time.Second})
	must(t, err)
	must(t, w.Init(t.Context()))
	term.Gate, term.Mirror = w.cluster, w.cluster
	must(t, w.Start(t.Context(), term))
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		must(t, errors.Join(w.Stop(ctx), w.Close(ctx)))
	})
	return w
}

func (w *work) eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not in time: %s\n%s", what, w.log.String())
		}
	}
}

// lines are those of the file out.
func (w *work) lines() []string {
	text, err := os.ReadFile(filepath.Join(w.dir, "out"))
	if err != nil {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

func workflow(parts ...string) string {
	return "adapter:\n  id: a\n  on-error: store\n  channels:\n  - id: c\n    workflows:\n    - id: w\n      " + strings.Join(parts, "\n      ") + "\n"
}

// An on-error that refuses does not lose the message: the store, which is next, takes it.
func TestStoreAfterOnErrorThatRefuses(t *testing.T) {
	w := run(t, workflow("retry: {max: 0}", `consumer: {generate: {mapping: 'root = counter()', count: 5, interval: ""}}`,
		`services: [{mapping: 'root = if content() == "2" { throw("no") } else { content() }'}]`,
		"producer: {file: {path: DIR/out, codec: lines}}", "on-error: {reject: 'not here: ${! error() }'}"))
	<-w.Done()
	list, err := w.store.List(t.Context())
	must(t, err)
	if got := w.lines(); !slices.Equal(got, []string{"1", "3", "4", "5"}) || len(list) != 1 || !strings.Contains(list[0].Error, "no") {
		t.Errorf("%q, %+v\n%s", got, list, w.log.String())
	}
}

// Trap 7: a message that fails when its file has been read to the end is tried again all the same.
func TestLastMessagesOfAFile(t *testing.T) {
	source := filepath.Join(t.TempDir(), "in")
	must(t, os.WriteFile(source, []byte("1\n2\n3\n"), 0o600))
	text := strings.Replace(workflow("on-error: source", "consumer: {file: {paths: ["+source+"]}}",
		`services: [{mapping: 'root = if content() != "1" && count("DIR" + content()) < 3 { throw("not yet") } else { content() }'}]`,
		"producer: {file: {path: DIR/out, codec: lines}}"), "  on-error: store\n", "", 1)
	w := run(t, text)
	<-w.Done()
	if got := w.lines(); !slices.Equal(got, []string{"1", "2", "3"}) || w.Status().Workflows[0].Failed != 2 {
		t.Errorf("%q, %+v", got, w.Status().Workflows[0])
	}
}

// Traps 8 and 9: a part that fails leaves the others alone; what is filtered is acknowledged; what is split is acknowledged
// once.
func TestFailedFilteredSplit(t *testing.T) {
	w := run(t, workflow(`consumer: {fs: {directory: DIR/in, create: true, poll: 5ms}}`, "services:",
		`- {id: drop, mapping: 'root = if content() == "drop" { deleted() } else { content() }'}`,
		`- {id: cut, unarchive: {format: lines}}`, `- {id: each, split: {size: 1}}`,
		`- {id: check, mapping: 'root = if content() == "bad" { throw("no good") } else { content() }'}`,
		`producer: {fs: {directory: DIR/out, create: true, name: '${! meta("message-id") }'}}`))
	for name, content := range map[string]string{"filtered": "drop", "split": "1\n2\n3", "failed": "good\nbad\ngood"} {
		must(t, os.WriteFile(filepath.Join(w.dir, "in", "."+name), []byte(content), 0o600))
		must(t, os.Rename(filepath.Join(w.dir, "in", "."+name), filepath.Join(w.dir, "in", name)))
	}
	w.eventually(t, "all are acknowledged", func() bool {
		left, err := os.ReadDir(filepath.Join(w.dir, "in"))
		return err == nil && len(left) == 0
	})
	s := w.Status().Workflows[0]
	account := stats.Account{Received: 3, Added: 4, Produced: 5, Filtered: 1, Stored: 1}
	if s.Filtered != 1 || s.Produced != 2 || s.Stored != 1 || s.Failed != 1 || w.cluster.done() != 3 || s.Account != account {
		t.Errorf("%+v", s)
	}
	var got []string
	entries, err := os.ReadDir(filepath.Join(w.dir, "out"))
	must(t, err)
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") {
			got = append(got, readFile(t, filepath.Join(w.dir, "out", e.Name())))
		}
	}
	if slices.Sort(got); !slices.Equal(got, []string{"1", "2", "3", "good", "good"}) {
		t.Errorf("produced %q", got)
	}
	list, err := w.store.List(t.Context())
	if err != nil || len(list) != 1 || list[0].ErrorStep != "check" || !strings.Contains(list[0].Error, "no good") {
		t.Errorf("%+v, %v", list, err)
	}
	f, err := w.store.Get(t.Context(), list[0].MessageID)
	must(t, err)
	if parts, err := failedstore.Parts(f.Payload); err != nil || len(parts) != 1 || string(parts[0].Content) != "bad" || f.Step != "each" {
		t.Errorf("as it was before the check: %+v after %s, %v", parts, f.Step, err)
	}
}

// Trap 10: what stands inside a component is one step; the mirror and the hooks know the services of the file only.
// The mirror gets only the last result of several steps that only transform.
func TestInnerProcessorsAreOneStep(t *testing.T) {
	w := run(t, workflow(`consumer: {generate: {mapping: root = "x", count: 1, interval: "", }}`, "services:",
		`- {id: outer, try: [{mapping: root = content() + "1"}, {mapping: root = content() + "2"}]}`,
		`- {id: last, switch: [{check: 'true', processors: [{mapping: root = content() + "3"}]}]}`,
		"producer: {file: {path: DIR/out, codec: lines}}"))
	<-w.Done()
	const transientMemo = "written" // the step of the mark which records that generate cannot repeat a message
	steps := []string{transientMemo, "last"}
	if got := w.lines(); !slices.Equal(got, []string{"x123"}) || !slices.Equal(w.cluster.steps, steps) {
		t.Errorf("%q, steps %q", got, w.cluster.steps)
	}
}

// Trap 10, batching: an output that gathers waits for as many messages as it wants; the pool has to have so many, or it
// needs a period.
func TestBatchingInsideAnOutput(t *testing.T) {
	const file = "producer: {broker: {outputs: [{file: {path: DIR/out, codec: lines}}], batching: {count: 3, period: %s}}}"
	for name, test := range map[string]struct{ pool, period string }{"pool": {"3", `""`}, "period": {"1", "10ms"}} {
		t.Run(name, func(t *testing.T) {
			w := run(t, workflow("pool: "+test.pool, `consumer: {generate: {mapping: 'root = counter()', count: 6, interval: ""}}`,
				fmt.Sprintf(file, test.period)))
			<-w.Done()
			if got := w.lines(); len(got) != 6 {
				t.Errorf("%q", got)
			}
		})
	}
}

// Trap 5: an output that never connects can be closed all the same.
func TestOutputThatNeverConnects(t *testing.T) {
	address := nobody(t)
	for name, text := range map[string]string{
		"socket":    fmt.Sprintf("socket: {network: tcp, address: %q}", address),
		"websocket": fmt.Sprintf("websocket: {url: 'ws://%s'}", address),
		"broker":    fmt.Sprintf("broker: {outputs: [{drop: {}}, {socket: {network: tcp, address: %q}}]}", address),
		"resource":  "resource: away",
	} {
		for _, writes := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, writes=%v", name, writes), func(t *testing.T) {
				made, err := components.New(components.Options{Resources: parse(t, fmt.Sprintf("output_resources: [{label: away, websocket: {url: 'ws://%s'}}]", address))})
				must(t, err)
				output := producer(t, made, text)
				must(t, output.Open(t.Context()))
				if writes {
					ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
					defer cancel()
					if err := output.Produce(ctx, batch("x")); !errors.Is(err, context.DeadlineExceeded) {
						t.Error(err)
					}
				}
				must(t, errors.Join(output.Close(within(t)), made.Close(within(t))))
			})
		}
	}
}

// nobody is an address at which nothing listens, and that no other test uses.
func nobody(t *testing.T) string {
	t.Helper()
	return fmt.Sprintf("127.0.0.1:%d", freeport.For(t))
}

// Trap 5: what was given up may still arrive, as long as the output is open.
func TestOutputDeliversWhatWasGivenUp(t *testing.T) {
	made := factory(t, components.Options{})
	// On a busy machine the output may not have taken it before it was given up: then once more.
	for ctx := within(t); firstAfterGivingUp(t, made) != "lost?\n"; {
		must(t, ctx.Err())
	}
}

// firstAfterGivingUp is what a receiver gets first that comes when a message has been given up.
func firstAfterGivingUp(t *testing.T, made *components.Factory) string {
	t.Helper()
	address := nobody(t)
	output := producer(t, made, fmt.Sprintf("socket: {network: tcp, address: %q}", address))
	must(t, output.Open(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := output.Produce(ctx, batch("lost?")); !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
	// What was given up may still arrive: the engine marks the next attempt (TestMessagePaths), and this one arrives.
	listener, err := net.Listen("tcp", address)
	must(t, err)
	defer listener.Close()
	connection, err := listener.Accept()
	must(t, err)
	must(t, output.Produce(within(t), batch("next")))
	line, err := bufio.NewReader(connection).ReadString('\n')
	must(t, errors.Join(err, output.Close(within(t)), connection.Close()))
	return line
}

// Trap 14: nothing of Benthos writes to this process's stdout, which a parent may parse.
func TestNothingOnStdout(t *testing.T) {
	r, out, err := os.Pipe()
	must(t, err)
	before := os.Stdout
	os.Stdout = out
	text := make(chan string, 1)
	go func() {
		all, _ := io.ReadAll(r)
		text <- string(all)
	}()
	func() {
		defer func() { os.Stdout = before }()
		made, err := components.New(components.Options{Resources: parse(t, "cache_resources: [{label: c, memory: {}}]")})
		must(t, err)
		speak := processor(t, made, `log: {level: ERROR, message: hello}`)
		_, err = speak.Process(t.Context(), batch("x"))
		must(t, errors.Join(err, speak.Close(t.Context()), made.Close(t.Context())))
	}()
	must(t, out.Close())
	if got := <-text; got != "" {
		t.Errorf("stdout has %q", got)
	}
}

// Trap 11 in a whole workflow: request and reply, the failure as 422, and the same path again after a restart.
func TestRequestReply(t *testing.T) {
	t.Run("given back", func(t *testing.T) { testRequestReply(t, "") })
	t.Run("stored", func(t *testing.T) { testRequestReply(t, "  on-error: store\n") })
	t.Run("with on-error", func(t *testing.T) { testRequestReply(t, "  on-error: {drop: {}}\n") })
}

func testRequestReply(t *testing.T, onError string) {
	t.Helper()
	address := nobody(t)
	w := run(t, strings.Replace(workflow("pool: 4", "retry: {max: 0}", "message-id: content().string()",
		"consumer: {http_server: {address: "+address+", path: /post}}",
		`services: [{mapping: 'root = if content() == "bad" { throw("no good") } else { content().uppercase() }'}]`,
		"producer: {sync_response: {}}"), "  on-error: store\n", onError, 1))
	post := func(body string) (int, string) {
		t.Helper()
		response, err := http.Post("http://"+address+"/post", "text/plain", strings.NewReader(body))
		must(t, err)
		text, err := io.ReadAll(response.Body)
		must(t, errors.Join(err, response.Body.Close()))
		return response.StatusCode, string(text)
	}
	defer http.DefaultClient.CloseIdleConnections()
	w.eventually(t, "the server listens", func() bool {
		connection, err := net.Dial("tcp", address)
		if err == nil {
			_ = connection.Close()
		}
		return err == nil
	})
	if code, text := post("hello"); code != http.StatusOK || text != "HELLO" {
		t.Errorf("%d %q", code, text)
	}
	if code, text := post("bad"); code != http.StatusUnprocessableEntity || !strings.Contains(text, "no good") {
		t.Errorf("%d %q", code, text)
	}
	if !strings.Contains(onError, "drop") { // Done is done, there.
		if code, text := post("bad"); code < http.StatusBadRequest {
			t.Errorf("the same request once more: %d %q", code, text)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	_, err := w.StopWorkflows(ctx, "w")
	must(t, err)
	http.DefaultClient.CloseIdleConnections() // it may not have seen yet that the server has closed them
	_, err = w.StartWorkflows(ctx, "w")
	must(t, err)
	w.eventually(t, "the server listens again", func() bool {
		connection, err := net.Dial("tcp", address)
		if err == nil {
			_ = connection.Close()
		}
		return err == nil
	})
	if code, text := post("again"); code != http.StatusOK || text != "AGAIN" {
		t.Errorf("%d %q", code, text)
	}
}

// Several consumers share one address, which is only listened on while one of them is open.
func TestSharedServer(t *testing.T) {
	address := nobody(t)
	text := "adapter:\n  id: a\n  http: {address: " + address + "}\n  channels:\n  - id: c\n    workflows:\n"
	for _, id := range []string{"one", "two"} {
		text += "    - {id: " + id + ", consumer: {http_server: {path: /" + id + "}}, services: [{mapping: 'root = \"" + id + ":\" + content()'}], producer: {sync_response: {}}}\n"
	}
	cfg, made, err := configure(t, t.TempDir(), text, components.Options{})
	must(t, err)
	a, err := adapter.New(cfg, made, nil, nil, adapter.Options{})
	must(t, err)
	must(t, a.Init(t.Context()))
	if connection, err := net.Dial("tcp", address); err == nil {
		_ = connection.Close()
		t.Fatal("a standby listens")
	}
	c := &testCluster{}
	must(t, a.Start(t.Context(), ports.Run{Gate: c, Mirror: c}))
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	ask := func(path string) string {
		t.Helper()
		response, err := client.Post("http://"+address+path, "text/plain", strings.NewReader("x"))
		if err != nil {
			return err.Error()
		}
		body, err := io.ReadAll(response.Body)
		must(t, errors.Join(err, response.Body.Close()))
		return fmt.Sprint(response.StatusCode, " ", string(body))
	}
	for path, want := range map[string]string{"/one": "200 one:x", "/two": "200 two:x", "/three": "404 404 page not found\n"} {
		if got := ask(path); got != want {
			t.Errorf("%s: %q, want %q", path, got, want)
		}
	}
	_, err = a.StopWorkflows(within(t), "one")
	must(t, err)
	if got := ask("/two"); got != "200 two:x" {
		t.Errorf("the other: %q", got)
	}
	if got := ask("/one"); strings.HasPrefix(got, "200") {
		t.Errorf("a stopped one: %q", got)
	}
	_, err = a.StartWorkflows(within(t), "one")
	must(t, err)
	if got := ask("/one"); got != "200 one:x" {
		t.Errorf("started again: %q", got)
	}
	must(t, errors.Join(a.Stop(within(t)), a.Close(within(t))))
	if got := ask("/two"); !strings.Contains(got, "refused") {
		t.Errorf("after the stop: %q", got)
	}
}

// The port is taken: the start fails, and says so.
func TestSharedServerIsTaken(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	made, err := components.New(components.Options{File: "adapter.yaml", HTTP: parse(t, "address: "+listener.Addr().String())})
	must(t, err)
	t.Cleanup(func() { must(t, made.Close(context.Background())) })
	input := consumer(t, made, "http_server: {path: /a}")
	if err := input.Open(t.Context()); err == nil || !strings.Contains(err.Error(), "http: address "+listener.Addr().String()+": ") ||
		!strings.Contains(err.Error(), "address already in use") {
		t.Error(err)
	}
	must(t, input.Close(within(t)))
}

func TestSharedServerFaults(t *testing.T) {
	for text, want := range map[string]string{
		"{}":                            "adapter.yaml:1: http: address is missing; for example, address: 0.0.0.0:8080",
		"{address: here}":               `adapter.yaml:1: http: address: "here": want host:port`,
		"{address: ':1', cert-file: a}": "cert-file and key-file belong together; want both or none",
		"{address: ':1', cert-file: a, key-file: b}": "no such file or directory",
		"{port: 1}": `unknown option "port"; allowed here: `,
	} {
		made, err := components.New(components.Options{File: "adapter.yaml", HTTP: parse(t, text)})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
		must(t, made.Close(t.Context()))
	}
}

// A cron consumer in a whole workflow.
func TestCronWorkflow(t *testing.T) {
	w := run(t, workflow(`consumer: {cron: {schedule: "@every 1s", content: tick}}`,
		`services: [{mapping: 'root = content() + " " + meta("cron_scheduled")'}]`, "producer: {file: {path: DIR/out, codec: lines}}"))
	w.eventually(t, "two ticks", func() bool { return len(w.lines()) >= 2 })
	if got := w.lines(); !strings.HasPrefix(got[0], "tick 20") || got[0] == got[1] {
		t.Errorf("%q", got)
	}
}

// A tick whose receiver is down outlives the restarts of its workflow, though the next ticks are skipped meanwhile.
func TestTickOutlivesRestarts(t *testing.T) {
	var mu sync.Mutex
	var first, accepted string
	refusals := 0
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		switch refusals++; {
		case refusals == 1:
			first = string(body)
			fallthrough
		case refusals <= 5:
			w.WriteHeader(http.StatusServiceUnavailable)
		case accepted == "":
			accepted = string(body)
		}
	}))
	defer receiver.Close()
	text := workflow("restart: {after: 2, delay: 10ms}", `consumer: {cron: {schedule: "@every 1s"}}`,
		"producer: {http_client: {url: '"+receiver.URL+"', retries: 0}}")
	w := run(t, strings.Replace(text, "  on-error: store\n", "", 1))
	w.eventually(t, "a tick is accepted", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return accepted != ""
	})
	if first != accepted || w.Status().Workflows[0].Restarts == 0 {
		t.Errorf("%s was refused first, %s accepted first, after %d restarts\n%s", first, accepted, w.Status().Workflows[0].Restarts, w.log.String())
	}
}

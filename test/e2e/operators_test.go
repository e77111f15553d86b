package e2e_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/freeport"
)

var (
	operatorRounds = flag.Int("operators.deployments", 0, "how many deployments TestOperators makes; 0 skips it")
	operatorSeed   = flag.Uint64("operators.seed", 0, "what TestOperators draws its changes and faults by")
)

// shopFile returns a random version of an adapter file. No service has an id. Each version takes an order through the mappings a and b, and
// then to /stock, /save and /book. Some filter the first line of each message, and some have another route above that to /stock.
func shopFile(r *rand.Rand, dir, receiver string, port int) string {
	mapping := func(tag string) string {
		return fmt.Sprintf(`{mutation: 'root.trail = this.trail.or("") + "%s"'}`, tag)
	}
	call := func(path string) string {
		return fmt.Sprintf(`{branch: {processors: [{http: {url: "%s/%s", retries: 0, timeout: %ds}}]}}`, receiver, path, 20+r.IntN(2))
	}
	sometimes := func(text string) []string { return []string{text}[:r.IntN(2)] }
	pure := slices.Concat([]string{mapping("a"), mapping("b"), `{mutation: 'root.time = now()'}`}, sometimes(mapping("c")),
		sometimes(`{mapping: 'root = if this.order.has_suffix(".0") { deleted() }'}`))
	r.Shuffle(len(pure), func(i, k int) { pure[i], pure[k] = pure[k], pure[i] })
	routes := append(sometimes(`{check: 'this.order == "none"', processors: [`+call("export")+`]}`), `{processors: [`+call("stock")+`]}`)
	services := slices.Concat([]string{"{unarchive: {format: lines}}"}, pure, []string{"{switch: [" + strings.Join(routes, ", ") + "]}"},
		sometimes("{noop: {}}"), []string{call("save")})
	steps := fmt.Sprintf(`pool: 2, services: [%s], producer: {http: {url: "%s/book", retries: 0}}`, strings.Join(services, ", "), receiver)
	return fmt.Sprintf(`adapter:
  id: shop
  http: {address: "127.0.0.1:%d"}
  channels:
    - id: orders
      workflows:
        - {id: files, consumer: {fs: {directory: "%s/in", poll: 50ms}}, %s}
        - {id: requests, acknowledge: early, consumer: {http: {path: /in}}, %[3]s}
`, port, filepath.ToSlash(dir), steps)
}

// books is a receiver that removes duplicates by their keys. During an outage of a path it books requests, and answers 503.
type books struct {
	t  *testing.T
	mu sync.Mutex
	// byKey has what each key was first used for: a path and an order. booked counts these.
	byKey            map[string]string
	booked           map[string]int
	down             string
	refused, repeats int
}

func (b *books) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var got struct{ Order, Trail, State string }
	if json.NewDecoder(r.Body).Decode(&got) != nil {
		w.WriteHeader(http.StatusServiceUnavailable) // its sender was killed
		return
	}
	if got.State == "wrong" && r.URL.Path == "/book" {
		w.WriteHeader(http.StatusUnprocessableEntity)
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	key, write := r.Header.Get("Idempotency-Key"), r.URL.Path+" "+got.Order
	if strings.Count(got.Trail, "a") != 1 || strings.Count(got.Trail, "b") != 1 || len(got.Trail) > 3 {
		b.t.Errorf("%s has passed the mappings %q", write, got.Trail)
	}
	if first, known := b.byKey[key]; !known {
		b.byKey[key] = write
		b.booked[write]++
	} else if b.repeats++; first != write || r.Header.Get("Possible-Duplicate") == "" {
		b.t.Errorf("%s has the key of %s, and the mark %q", write, first, r.Header.Get("Possible-Duplicate"))
	}
	if r.URL.Path == b.down {
		b.refused++
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// setDown begins the outage of a path, and returns how many requests have been refused in all.
func (b *books) setDown(path string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.down = path
	return b.refused
}

// check requires each order once at every path. An order that some versions filter may be at none.
func (b *books) check(orders []string) (err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, order := range orders {
		got := [3]int{b.booked["/stock "+order], b.booked["/save "+order], b.booked["/book "+order]}
		if got != [3]int{1, 1, 1} && (got != [3]int{} || !strings.HasSuffix(order, ".0")) {
			err = errors.Join(err, fmt.Errorf("%s is booked %v times", order, got))
		}
	}
	return err
}

// outlet is one cluster of TestOperators.
type outlet struct {
	*cluster.Cluster
	name   string
	port   int
	file   func() string
	orders []string
}

func newOutlet(t *testing.T, name string, nodes int, r *rand.Rand, receiver string) *outlet {
	t.Helper()
	dir, s := t.TempDir(), &outlet{name: name, port: freeport.For(t)}
	s.file = func() string { return shopFile(r, dir, receiver, s.port) }
	properties := map[string]string{"failover.delay": "1000", "cachesync.store": "disk", "stop.timeout": "2s"}
	if nodes > 1 {
		properties["failover.members"] = strconv.Itoa(nodes)
	}
	s.Cluster = newCluster(t, cluster.Options{Nodes: nodes, Dir: dir, Keyed: true, Adapter: s.file(), Properties: properties})
	up(t, s.Cluster)
	return s
}

// order sends a file and a request with three orders each. The last order has this state. All outlets use the same ids.
func (s *outlet) order(t *testing.T, id, state string) {
	t.Helper()
	lines := func(via string) []byte {
		var all []string
		for i, state := range []string{"right", "right", state} {
			s.orders = append(s.orders, fmt.Sprintf("%s-%s-%s.%d", s.name, via, id, i))
			all = append(all, fmt.Sprintf(`{"order":%q,"state":%q}`, s.orders[len(s.orders)-1], state))
		}
		return []byte(strings.Join(all, "\n"))
	}
	if err := s.Feed(id, lines("file")); err != nil {
		t.Fatal(err)
	}
	body := lines("request")
	eventually(t, "the request is accepted", func() error {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, fmt.Sprintf("http://127.0.0.1:%d/in", s.port), bytes.NewReader(body))
		if err != nil {
			return err
		}
		request.Header.Set("Idempotency-Key", id)
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		if err := response.Body.Close(); err != nil || response.StatusCode == http.StatusOK {
			return err
		}
		return errors.New(response.Status)
	})
}

func (s *outlet) command(t *testing.T, args ...string) {
	t.Helper()
	eventually(t, strings.Join(args, " "), func() error {
		_, err := settled(t, s.Cluster).Command(t.Context(), args...)
		return err
	})
}

func (s *outlet) deploy(t *testing.T) {
	t.Helper()
	text := s.file()
	for _, node := range s.Nodes {
		if err := node.WriteAdapter(text); err != nil {
			t.Fatal(err)
		}
	}
	s.command(t, "reload", "--all")
}

// correct edits and retries the failed messages. The services have accepted them, so only the producer gets the edit.
func (s *outlet) correct(t *testing.T) error {
	t.Helper()
	master := settled(t, s.Cluster)
	files, err := filepath.Glob(filepath.Join(master.Dir, "data", "failed", "*", "payload.blob"))
	for _, file := range files {
		if content, _ := os.ReadFile(file); bytes.Contains(content, []byte("wrong")) { // it may be finished by now
			err = errors.Join(err, os.WriteFile(file, bytes.ReplaceAll(content, []byte("wrong"), []byte("right")), 0o600))
		}
	}
	if err == nil && len(files) > 0 {
		_, err = master.Command(t.Context(), "failed", "retry", "--all", "--rest")
	}
	return err
}

// TestOperators deploys changed services and routes while orders wait for a receiver, and then kills the master, hands over, or stops and
// starts the workflows. Refused orders are edited and retried. A second cluster sends the same ids to the same receiver.
func TestOperators(t *testing.T) {
	if *operatorRounds == 0 {
		t.Skip("make chaos runs it, with -operators.deployments")
	}
	r, receiver := rand.New(rand.NewPCG(*operatorSeed, 0)), &books{t: t, byKey: map[string]string{}, booked: map[string]int{}}
	server := httptest.NewServer(receiver)
	t.Cleanup(server.Close)
	north, south := newOutlet(t, "north", 3, r, server.URL), newOutlet(t, "south", 1, r, server.URL)
	done := map[string]int{}
	for round := 0; round < *operatorRounds && !t.Failed(); round++ {
		id, path := strconv.Itoa(round), []string{"/stock", "/save", "/book"}[r.IntN(3)]
		before := receiver.setDown(path)
		north.order(t, id, []string{"right", "right", "wrong"}[r.IntN(3)])
		eventually(t, "orders wait for "+path, func() error {
			if receiver.setDown(path) < before+6 {
				return errors.New("they have not reached it")
			}
			return nil
		})
		north.deploy(t)
		action := []string{"kill", "handover", "stop and start", "nothing"}[r.IntN(4)]
		switch done[action]++; action {
		case "kill":
			master := settled(t, north.Cluster)
			master.Kill()
			successor(t, north.Cluster, master)
			if err := master.Start(); err != nil {
				t.Fatal(err)
			}
		case "handover":
			north.command(t, "handover")
		case "stop and start":
			north.command(t, "workflow", "stop", "orders")
			north.command(t, "workflow", "start", "orders")
		}
		receiver.setDown("")
		south.order(t, id, "right")
		eventually(t, "all orders are booked once", func() error {
			return errors.Join(north.correct(t), receiver.check(north.orders), receiver.check(south.orders))
		})
	}
	inMirror(t, settled(t, north.Cluster), 0)
	stop(t, north.Cluster)
	stop(t, south.Cluster)
	server.Close()
	orders := slices.Concat(north.orders, south.orders)
	if err := receiver.check(orders); err != nil {
		t.Error(err)
	}
	t.Logf("%d deployments, followed by %v: %d orders, %d writes, %d marked repeats", *operatorRounds, done, len(orders), len(receiver.byKey), receiver.repeats)
}

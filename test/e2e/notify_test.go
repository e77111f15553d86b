package e2e_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// webhook records the events that it receives, each id once.
type webhook struct {
	mu     sync.Mutex
	events []webhookEvent // guarded by mu
}

type webhookEvent struct{ ID, Incident, Kind, Text string }

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct{ Events []webhookEvent }
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range body.Events {
		if !slices.Contains(h.events, e) {
			h.events = append(h.events, e)
		}
	}
}

// await waits for an event of an incident, and returns the kinds of all its events.
func (h *webhook) await(t *testing.T, incident, kind string) (kinds []string) {
	t.Helper()
	eventually(t, incident+" is "+kind, func() error {
		h.mu.Lock()
		defer h.mu.Unlock()
		kinds = nil
		for _, e := range h.events {
			if e.Incident == incident {
				kinds = append(kinds, e.Kind)
			}
		}
		if !slices.Contains(kinds, kind) {
			return fmt.Errorf("the webhook has %v", h.events)
		}
		return nil
	})
	return kinds
}

// awaitHealth waits until bootstrap health has an exit code and prints a text.
func awaitHealth(t *testing.T, node *cluster.Node, code int, text string) {
	t.Helper()
	eventually(t, "the health has "+text, func() error {
		out, err := node.Command(within(t), "health")
		got := 0
		if exit, is := errors.AsType[*exec.ExitError](err); is {
			got = exit.ExitCode()
		}
		if got != code || !strings.Contains(out, text) {
			return fmt.Errorf("%s: exit code %d: %s", node.ID, got, out)
		}
		return nil
	})
}

// A receiver is down until the master crashes. The standby gives the master's verdict, and the cluster notifies the incident once, and once more when
// it is over.
func TestIncidentAcrossATakeover(t *testing.T) {
	t.Parallel()
	var hook webhook
	var receiving atomic.Bool
	mux := http.NewServeMux()
	mux.Handle("POST /hook/s3cr3t", &hook)
	mux.HandleFunc("POST /orders", func(w http.ResponseWriter, _ *http.Request) {
		if !receiving.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	server := httptest.NewServer(mux)
	defer server.Close()

	dir := t.TempDir()
	key, url := filepath.Join(dir, "cluster.key"), filepath.Join(dir, "webhook.key")
	keygen := exec.CommandContext(t.Context(), binaries(t).Bootstrap, "keygen", "-o", key)
	if err := errors.Join(keygen.Run(), os.WriteFile(url, []byte(server.URL+"/hook/s3cr3t\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, cluster.Options{
		Nodes: 2, Dir: dir,
		Properties: map[string]string{"failover.key.file": key, "notify.webhook.url.file": url, "notify.delay": "1s", "notify.interval": "1s", "health.disk.min.free": "1MiB"},
		Adapter: fmt.Sprintf(`adapter:
  id: shop
  channels:
    - workflows:
        - id: orders
          health: {stalled-after: 2s}
          consumer: {fs: {directory: %q, quiet: 0}}
          producer: {http: {url: %q}}
`, filepath.Join(dir, "in"), server.URL+"/orders"),
	})
	awaitHealth(t, c.Nodes[0], 3, "UNKNOWN")
	if out, err := c.Nodes[0].Command(within(t), "notify", "test"); err != nil || out != "webhook  sent\n" {
		t.Errorf("notify test: %q, %v", out, err)
	}
	hook.await(t, "test", "test")
	master := up(t, c)
	steady(t, c, master)
	standby := others(c, master)[0]
	awaitHealth(t, standby, 0, "OK")

	feed(t, c, "order", 5)
	awaitHealth(t, standby, 2, "at step producer: 503 Service Unavailable")
	hook.await(t, "stalled/orders", "opened")
	eventually(t, "the standby has recorded the incident", func() error {
		state, err := os.ReadFile(filepath.Join(standby.Dir, "data", "health.json"))
		if err == nil && !strings.Contains(string(state), "stalled/orders") {
			err = fmt.Errorf("it has %s", state)
		}
		return err
	})
	steady(t, c, master)
	master.Kill()
	receiving.Store(true)
	hook.await(t, "takeover", "takeover")
	if kinds := hook.await(t, "stalled/orders", "resolved"); !slices.Equal(kinds, []string{"opened", "resolved"}) {
		t.Errorf("the events of the incident are %v", kinds)
	}
	awaitHealth(t, standby, 1, "no standby is in sync")
	for _, node := range c.Nodes {
		if strings.Contains(node.Log.String(), "s3cr3t") {
			t.Errorf("%s has logged the URL of the webhook", node.ID)
		}
	}
}

package netns_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

var chaosNotify = flag.Bool("chaos.notify", false, "TestChaos records the cluster's notifications, and prints them beside its faults")

// recordNotifications gives each host a webhook, and prints one timeline of faults and notifications when the test ends.
func (c *chaos) recordNotifications(s *stage) {
	t := s.t
	t.Helper()
	var (
		mu       sync.Mutex
		timeline []string // guarded by mu; each line begins with its time
	)
	hook := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body struct {
			Node   string
			Events []struct{ ID, Kind string }
		}
		err := json.NewDecoder(r.Body).Decode(&body)
		mu.Lock()
		defer mu.Unlock()
		if err == nil { // a node that is killed may send half a request
			timeline = append(timeline, fmt.Sprintf("%s   notified by %s: %v", time.Now().Format("15:04:05.000"), body.Node, body.Events))
		}
	})
	t.Cleanup(func() {
		mu.Lock()
		defer mu.Unlock()
		for _, o := range c.ordeals {
			timeline = append(timeline, o.String())
		}
		slices.Sort(timeline)
		t.Log("faults and notifications:\n" + strings.Join(timeline, "\n"))
	})
	for _, host := range s.net.hosts {
		listener, err := s.net.listen(host, "127.0.0.1:9001")
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: hook, ReadHeaderTimeout: patience}
		var serving sync.WaitGroup
		serving.Go(func() { _ = server.Serve(listener) })
		t.Cleanup(func() {
			_ = server.Close()
			serving.Wait()
		})
	}

	url, key := filepath.Join(s.Dir, "webhook.key"), filepath.Join(s.Dir, "cluster.key")
	binaries, err := built()
	if err == nil {
		keygen := exec.CommandContext(t.Context(), binaries.Bootstrap, "keygen", "-o", key)
		err = errors.Join(keygen.Run(), os.WriteFile(url, []byte("http://127.0.0.1:9001/\n"), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range s.Nodes {
		s.configure(node, "notify.webhook.url.file="+url, "notify.delay=1s", "notify.interval=1s")
		if !c.fromInit {
			s.configure(node, "failover.key.file="+key)
		}
	}
}

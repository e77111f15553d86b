package netns_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

var allNodesRounds = flag.Int("allnodes.rounds", 0, "how often TestAllNodesPartitioned injects each fault; 0 skips it")

const allNodesAdapter = `adapter:
  id: e2e
  channels:
    - workflows:
        - id: orders
          nodes: all
          pool: 2
          consumer: {jetstream: {url: "nats://10.77.0.5:4222", stream: IN, durable: work, ack-wait: 2s, prefetch: 1}}
          producer: {http: {url: 'http://10.77.0.5:8081/${! env("NODE") }', timeout: 10m}}
          on-error: store
`

// TestAllNodesPartitioned counts the messages of three voters and a worker, while the master, a standby and the worker are cut off in turn:
// once from everything, and once from the other nodes only. The broker and the receiver are on the fifth host.
func TestAllNodesPartitioned(t *testing.T) {
	if *allNodesRounds == 0 {
		t.Skip("it takes long; set -allnodes.rounds")
	}
	s := newSharedStage(t)
	for range *allNodesRounds {
		for _, pick := range []func() *cluster.Node{
			s.settled, func() *cluster.Node { return s.others(s.settled())[0] }, func() *cluster.Node { return s.Workers[0] },
		} {
			s.cutFromEverything(pick())
			s.cutFromNodes(pick())
		}
	}
	s.eventually("all messages have arrived", func() error {
		if _, err := s.settled().Command(t.Context(), "failed", "retry", "--all"); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.arrivals) < s.sent {
			return fmt.Errorf("%d of %d have", len(s.arrivals), s.sent)
		}
		return nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	repeats := 0
	for content, arrivals := range s.arrivals {
		repeats += len(arrivals) - 1
		unmarked := slices.DeleteFunc(slices.Clone(arrivals), func(a sharedArrival) bool { return a.marked })
		if len(unmarked) > 1 || slices.ContainsFunc(arrivals, func(a sharedArrival) bool { return a.key == "" || a.key != arrivals[0].key }) {
			t.Errorf("%s has arrived as %+v", content, arrivals)
		}
	}
	t.Logf("partitions=%d messages=%d lost=0 repeats=%d", 6**allNodesRounds, s.sent, repeats)
}

// sharedStage is the cluster together with its broker and its receiver.
type sharedStage struct {
	*stage
	js   jetstream.JetStream
	sent int

	mu       sync.Mutex // guards the rest
	arrivals map[string][]sharedArrival
	// delivered counts by node.
	delivered map[string]int
	// The next message from the node trapFrom becomes trapped. It is refused, or else its response waits for release.
	trapFrom, trapped string
	release           chan struct{}
}

type sharedArrival struct {
	key    string
	marked bool
}

func newSharedStage(t *testing.T) *sharedStage {
	t.Helper()
	s := &sharedStage{stage: &stage{t: t, net: newNetwork(t, 5)}, arrivals: map[string][]sharedArrival{}, delivered: map[string]int{}}
	broker, err := natsserver.NewServer(&natsserver.Options{Host: "10.77.0.5", Port: 4222, JetStream: true, StoreDir: t.TempDir(), NoSigs: true, NoLog: true})
	s.must(err)
	s.must(s.net.inside("node-5", func() error { broker.Start(); return nil }))
	t.Cleanup(func() {
		broker.Shutdown()
		broker.WaitForShutdown()
	})
	conn, err := nats.Connect("", nats.InProcessServer(broker))
	s.must(err)
	t.Cleanup(conn.Close)
	s.js, err = jetstream.New(conn)
	s.must(err)
	_, err = s.js.CreateStream(s.within(), jetstream.StreamConfig{Name: "IN", Subjects: []string{"in"}})
	s.must(err)
	listener, err := s.net.listen("node-5", "10.77.0.5:8081")
	s.must(err)
	receiver := &httptest.Server{Listener: listener, Config: &http.Server{Handler: s, ReadHeaderTimeout: patience}}
	receiver.Start()
	t.Cleanup(receiver.Close)

	binaries, err := built()
	s.must(err)
	s.Cluster, err = cluster.New(cluster.Options{
		Dir: folder(t), Binaries: binaries, Nodes: 3, Workers: 1, Interface: "eth0", Adapter: allNodesAdapter,
		Properties: map[string]string{"failover.members": "3"},
		Prefix:     func(id string) []string { return append(s.net.enter(hostOfShare(id)), "env", "NODE="+id) },
	})
	s.must(err)
	t.Cleanup(func() { s.must(s.Close()) })
	identity := s.writeIdentity()
	for _, node := range s.Nodes {
		s.must(node.Start("-Dmanagement.listen=0.0.0.0:9180", "-Dmanagement.tls.cert="+identity, "-Dmanagement.tls.key="+identity))
	}
	s.must(s.Workers[0].Start("-Dworker.join=https://10.77.0.1:9180,https://10.77.0.2:9180,https://10.77.0.3:9180", "-Dworker.ca.file="+identity))
	return s
}

func hostOfShare(id string) string {
	if id == "worker-1" {
		return "node-4"
	}
	return id
}

func (s *sharedStage) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// writeIdentity returns a file with a certificate for the three nodes, and its key.
func (s *sharedStage) writeIdentity() string {
	public, private, err := ed25519.GenerateKey(nil)
	s.must(err)
	template := &x509.Certificate{NotAfter: time.Now().AddDate(1, 0, 0), IPAddresses: []net.IP{{10, 77, 0, 1}, {10, 77, 0, 2}, {10, 77, 0, 3}}}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	s.must(err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	s.must(err)
	file := filepath.Join(s.Dir, "management.pem")
	s.must(os.WriteFile(file, slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})), 0o600))
	return file
}

// cutFromEverything cuts the cable while the node waits for the receiver's response.
func (s *sharedStage) cutFromEverything(node *cluster.Node) {
	s.awaitWork(s.All()...)
	release := make(chan struct{})
	end := sync.OnceFunc(func() { close(release) })
	defer end()
	content := s.trap(node, release)
	s.net.cut(hostOfShare(node.ID))
	end()
	s.feedUntil("another node repeats "+content, func() bool { return len(s.arrivals[content]) > 1 })
	s.leads(s.others(node))
	s.net.mend(hostOfShare(node.ID))
}

// cutFromNodes leaves the node its broker and its receiver. It keeps working, and cannot hand a failed message to a master.
func (s *sharedStage) cutFromNodes(node *cluster.Node) {
	s.awaitWork(s.All()...)
	s.net.filter(fmt.Sprintf("iifname %q oifname != \"node-5\" drop\n oifname %[1]q iifname != \"node-5\" drop", hostOfShare(node.ID)))
	s.leads(s.others(node))
	s.awaitWork(s.All()...)
	content := s.trap(node, nil)
	s.feedUntil("the broker redelivers the refused "+content, func() bool { return len(s.arrivals[content]) > 0 })
	s.net.clear()
}

func (s *sharedStage) trap(node *cluster.Node, release chan struct{}) (content string) {
	s.mu.Lock()
	s.trapFrom, s.trapped, s.release = node.ID, "", release
	s.mu.Unlock()
	s.feedUntil(node.ID+" sends a message", func() bool { content = s.trapped; return content != "" })
	return content
}

func (s *sharedStage) awaitWork(nodes ...*cluster.Node) {
	s.mu.Lock()
	clear(s.delivered)
	s.mu.Unlock()
	s.feedUntil("all nodes deliver", func() bool {
		return !slices.ContainsFunc(nodes, func(node *cluster.Node) bool { return s.delivered[node.ID] == 0 })
	})
}

// feedUntil publishes messages until done, which is called with the mutex held.
func (s *sharedStage) feedUntil(what string, done func() bool) {
	s.t.Helper()
	s.eventually(what, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if done() {
			return nil
		}
		for range min(3, 100+len(s.arrivals)-s.sent) {
			_, err := s.js.Publish(s.t.Context(), "in", fmt.Appendf(nil, "order-%06d", s.sent))
			s.must(err)
			s.sent++
		}
		return fmt.Errorf("delivered: %v", s.delivered)
	})
}

func (s *sharedStage) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	body, err := io.ReadAll(request.Body)
	if err != nil {
		return
	}
	content, node := string(body), request.URL.Path[1:]
	s.mu.Lock()
	trapped, release := node == s.trapFrom, s.release
	if trapped {
		s.trapFrom, s.trapped = "", content
	}
	refused := trapped && release == nil
	if !refused {
		s.delivered[node]++
		s.arrivals[content] = append(s.arrivals[content], sharedArrival{request.Header.Get("Idempotency-Key"), request.Header.Get("Possible-Duplicate") == "true"})
	}
	s.mu.Unlock()
	if refused {
		w.WriteHeader(http.StatusUnprocessableEntity)
	} else if trapped {
		<-release
	}
}

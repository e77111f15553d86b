package netns_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

const paymentsAdapter = `adapter:
  id: shop
  http: {address: "127.0.0.1:8080"}
  channels:
    - id: web
      workflows:
        - id: pay
          pool: 1
          acknowledge: early
          consumer: {http: {path: /pay}}
          services: [{id: cents, mapping: 'root = content().string() + "00"'}]
          producer:
            http:
              url: 'http://` + place + `:9000/${! meta("X-Card-Token") }'
              metadata: {include_patterns: [term]}
`

// bank is a receiver that refuses terms below the highest one that it has seen, without saying which that is.
type bank struct {
	mu      sync.Mutex
	term    string
	blocked string
	// got describes the requests since the last expect. keys has the different keys of each body.
	got  []string
	keys map[string][]string
}

func (b *bank) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	content, _ := io.ReadAll(r.Body)
	b.mu.Lock()
	defer b.mu.Unlock()
	body, term := string(content), r.Header.Get("Term")
	if body == b.blocked || compareTerms(term, b.term) < 0 {
		w.WriteHeader(http.StatusConflict)
		return
	}
	b.term, b.keys[body] = term, slices.Compact(append(b.keys[body], r.Header.Get("Idempotency-Key")))
	b.got = append(b.got, strings.TrimSpace(body+r.URL.Path+" "+r.Header.Get("Possible-Duplicate")))
}

func (b *bank) block(body string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.blocked = body
}

// payments is a cluster that sends to a bank.
type payments struct {
	*stage
	bank *bank
}

func newPayments(s *stage, b *bank) payments {
	s.net.must("-n", s.net.hub(), "address", "replace", place+"/24", "dev", "br0")
	listener, err := s.net.listen("switch", place+":9000")
	if err != nil {
		s.t.Fatal(err)
	}
	server := &http.Server{Handler: b}
	go func() { _ = server.Serve(listener) }()
	s.t.Cleanup(func() { _ = server.Close() })
	return payments{s, b}
}

func (p payments) post(amounts ...string) {
	p.t.Helper()
	client := http.Client{Transport: &http.Transport{DialContext: p.net.dialer(p.settled().ID), DisableKeepAlives: true}}
	for _, amount := range amounts {
		request, _ := http.NewRequestWithContext(p.within(), http.MethodPost, "http://127.0.0.1:8080/pay", strings.NewReader(amount))
		request.Header = http.Header{"Idempotency-Key": {amount}, "X-Card-Token": {"card"}}
		response, err := client.Do(request)
		if err != nil || response.StatusCode/100 != 2 {
			p.t.Fatalf("payment %s: %v, %v", amount, response, err)
		}
		response.Body.Close()
	}
}

func (p payments) expect(want ...string) {
	p.t.Helper()
	p.eventually(fmt.Sprintf("the bank has %q", want), func() error {
		p.bank.mu.Lock()
		defer p.bank.mu.Unlock()
		if !slices.Equal(p.bank.got, want) || len(p.bank.keys["400"]) > 1 {
			return fmt.Errorf("it has %q, with the keys %q", p.bank.got, p.bank.keys)
		}
		p.bank.got = nil
		return nil
	})
}

// prints repeats a command until its output or its error contains a text.
func (p payments) prints(node *cluster.Node, want string, args ...string) {
	p.t.Helper()
	p.eventually(fmt.Sprintf("%s prints %q", args, want), func() error {
		if out, err := node.Command(p.within(), args...); !strings.Contains(fmt.Sprint(out, err), want) {
			return errors.Join(errors.New(out), err)
		}
		return nil
	})
}

// byManual returns the arguments of the last example of a command in the manual, for another file.
func byManual(t testing.TB, command, file string) []string {
	page, err := os.ReadFile("../../../docs/operate/backup.md")
	found := regexp.MustCompile(`\$ bin/bootstrap (`+command+`.*) orders\.backup`).FindAllSubmatch(page, -1)
	if len(found) == 0 {
		t.Fatalf("the manual has no %s: %v", command, err)
	}
	return append(strings.Fields(string(found[len(found)-1][1])), file)
}

// restore starts the nodes from the backup of TestRestore, and checks each payment.
func (p payments) restore(file string) {
	for _, node := range p.Nodes {
		command := byManual(p.t, "restore", file)
		p.prints(node, "differs from the release in the backup", command...) // these nodes have other workflows
		p.prints(node, "1 in flight, 1 failed, 2 finished", append(command, "--release", "backup")...)
	}
	_, err := os.Stat(filepath.Join(p.Nodes[0].Dir, "data", "oauth2", "of-an-earlier-release"))
	p.check(err)
	p.prints(p.Nodes[0], "is in use", "restore", file)
	if err := p.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.expect("400/card true")
	for _, node := range p.Nodes {
		if _, err := node.Log.Await(p.within(), 0, "the backup has been restored"); err != nil {
			p.t.Fatal(err)
		}
	}
	p.prints(p.settled(), "delivered", "history", "show", "shop/web/pay/consumer@1")
	p.prints(p.settled(), "", "handover")
	p.post("1", "5") // the backup knows only the first as finished
	p.expect("500/card true")
	p.prints(p.settled(), "done", "failed", "retry", "--all")
	p.expect("200/card true")
}

// damageMirror restarts a node with a flipped bit in the log of its mirror.
func (p payments) damageMirror(node *cluster.Node) {
	must := func(_ any, err error) {
		if p.t.Helper(); err != nil {
			p.t.Fatal(err)
		}
	}
	must(nil, node.Terminate())
	must(node.Wait(p.within()))
	mirror := filepath.Join(node.Dir, "data", "mirror")
	logs, _ := filepath.Glob(filepath.Join(mirror, "v1", "*.log"))
	content, err := os.ReadFile(logs[len(logs)-1])
	must(nil, err)
	content[len(content)/2] ^= 1
	must(nil, errors.Join(os.WriteFile(logs[len(logs)-1], content, 0o600), node.Start()))
	must(node.Log.Await(p.within(), 0, "is damaged and is set aside"))
}

// TestRestore destroys all nodes that init has set up, and restores their backup on new machines, with each kind of election and mirror.
func TestRestore(t *testing.T) {
	t.Parallel()
	needNetwork(t)
	b, file := &bank{term: "0:none", keys: map[string][]string{}}, filepath.Join(t.TempDir(), "orders.backup")
	initialised := func(t *testing.T, adapter string) payments {
		s := layOutWith(t, cluster.Options{Dir: folder(t), Nodes: 3, Adapter: adapter})
		s.initialise("10.77.0.1", func(string) []string { return []string{"--members", "3"} })
		for _, node := range s.Nodes {
			s.configure(node, "failover.machine.timeout=0s") // The bank counts requests, and on a busy machine a lapse would repeat one.
		}
		return newPayments(s, b)
	}
	saved := t.Run("lost cluster", func(t *testing.T) { // its end kills the nodes, and removes their folders and their network
		p := initialised(t, paymentsAdapter)
		if err := p.Start(); err != nil {
			t.Fatal(err)
		}
		b.block("200")
		p.post("1", "2")
		standby := p.others(p.settled())[0]
		p.prints(standby, "409", "inflight", "list")
		p.prints(standby, ": moved to", "inflight", "fail", "shop/web/pay/consumer@2")
		b.block("400")
		p.post("3", "4")
		p.expect("100/card", "300/card")
		p.prints(standby, "409", "inflight", "list")
		tokens := filepath.Join(standby.Dir, "data", "oauth2")
		p.check(os.MkdirAll(tokens, 0o700), os.WriteFile(filepath.Join(tokens, "of-an-earlier-release"), []byte("sealed"), 0o600))
		for _, node := range []*cluster.Node{p.settled(), standby} {
			p.prints(node, "delivered", "history", "show", "shop/web/pay/consumer@1") // The history is written and copied asynchronously.
			p.prints(node, "1 in flight, 1 failed, 2 finished", byManual(t, "backup", file)...)
		}
		p.prints(standby, "is in use", "restore", file)
		b.block("")
		p.expect("400/card true")
		p.damageMirror(standby) // It copies the master's.
		for range 2 {
			p.prints(p.settled(), "", "handover")
		}
		p.post("5")
		p.expect("500/card")
	})
	if !saved {
		return
	}
	t.Run("init", func(t *testing.T) { initialised(t, "").restore(file) })
	for engine, properties := range map[string]map[string]string{"nats": {"nats.mirror": "true"}, "etcd": nil} {
		t.Run(engine, func(t *testing.T) {
			s, _ := newEngineStage(t, engine, properties)
			newPayments(s, b).restore(file)
		})
	}
}

// TestLossOfTheOnlyMirror: no master can replace the damaged mirror, so the node waits for the operator, also after a restart.
func TestLossOfTheOnlyMirror(t *testing.T) {
	t.Parallel()
	s := layOutWith(t, cluster.Options{Dir: folder(t), Nodes: 1, Adapter: paymentsAdapter})
	s.initialise("10.77.0.1", func(string) []string { return nil })
	p, node := newPayments(s, &bank{term: "0:none", keys: map[string][]string{}}), s.Nodes[0]
	restart := func() {
		s.check(s.Stop(s.within()), node.Start())
	}
	s.startQuickly()
	p.post("1", "2", "3")
	p.expect("100/card", "200/card", "300/card")
	if out, err := node.Command(s.within(), "accept-loss"); err == nil {
		t.Fatalf("with a sound mirror: %s", out)
	}
	p.damageMirror(node)
	s.awaitReason(node, "accept-loss")
	restart()
	s.awaitReason(node, "accept-loss")
	p.prints(node, "restart this node", "accept-loss")
	restart()
	p.post("5")
	p.expect("500/card")
	if kept, _ := filepath.Glob(filepath.Join(node.Dir, "data", "mirror", "damaged-*")); len(kept) != 1 {
		t.Errorf("the damaged mirror is kept as %q", kept)
	}
}

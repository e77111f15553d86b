package e2e_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
	"github.com/understudy-ha/understudy/test/freeport"
)

// paymentsAdapter takes the options for receiving, and a URL.
const paymentsAdapter = `adapter:
  id: e2e
  channels:
    - workflows:
        - id: payments
          %s
          services:
            - {id: rate, branch: {processors: [{http: {verb: GET, url: '%[2]s/rate'}}], result_map: 'root.rate = this'}}
            - {id: ledger, http: {url: '%[2]s/ledger'}}
          producer: {http: {url: '%[2]s/bank'}}
`

// payments is a node with its receivers. They honour keys, each lookup returns a higher rate, and the bank refuses 9999 unless it is lenient.
type payments struct {
	t       *testing.T
	cluster *cluster.Cluster
	node    *cluster.Node
	lenient atomic.Bool
	hangsUp atomic.Bool // the bank closes the connection without a response

	mu           sync.Mutex
	rate         int
	keys, booked []string
}

// startPayments replaces IN in receiving by the cluster's input folder.
func startPayments(t *testing.T, receiving string) *payments {
	t.Helper()
	p, dir := &payments{t: t}, t.TempDir()
	receiver := httptest.NewServer(p)
	t.Cleanup(receiver.Close)
	tokens := filepath.Join(dir, "tokens")
	if err := os.WriteFile(tokens, []byte("alice "+operatorToken+" operator\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	receiving = strings.ReplaceAll(receiving, "IN", filepath.Join(dir, "cluster", "in"))
	p.cluster = withKeys(t, cluster.Options{
		Nodes: 1, Dir: filepath.Join(dir, "cluster"), Adapter: fmt.Sprintf(paymentsAdapter, receiving, receiver.URL),
		Properties: map[string]string{"management.listen": "127.0.0.1:0", "management.token.file": tokens},
	})
	p.node = up(t, p.cluster)
	return p
}

const paymentFiles = "consumer: {fs: {directory: 'IN', poll: 20ms}}"

func (p *payments) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch key := r.Header.Get("Idempotency-Key"); {
	case r.URL.Path == "/rate":
		p.rate++
		fmt.Fprint(w, p.rate)
		return
	case r.URL.Path == "/bank" && p.hangsUp.Load():
		panic(http.ErrAbortHandler)
	case r.URL.Path == "/bank" && bytes.Contains(body, []byte("9999")) && !p.lenient.Load():
		w.WriteHeader(http.StatusUnprocessableEntity)
	case !slices.Contains(p.keys, key):
		p.keys, p.booked = append(p.keys, key), append(p.booked, r.URL.Path+" "+string(body))
	}
	_, _ = w.Write(body)
}

// expect checks what the receivers have booked since the last call.
func (p *payments) expect(want ...string) {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Equal(p.booked, want) {
		p.t.Errorf("booked %q, want %q", p.booked, want)
	}
	p.booked = nil
}

// fail returns a payment with the rate 1, which the ledger has accepted and the bank has refused.
func (p *payments) fail(file string) *controlv1.FailedMessage {
	p.t.Helper()
	p.mu.Lock()
	p.rate = 0
	p.mu.Unlock()
	if err := p.cluster.Feed(file, []byte(`{"amount":9999}`)); err != nil {
		p.t.Fatal(err)
	}
	awaitOutcome(p.t, p.node, "failed", file)
	p.expect(`/ledger {"amount":9999,"rate":1}`)
	return p.waiting()
}

func (p *payments) waiting() *controlv1.FailedMessage {
	p.t.Helper()
	var list []*controlv1.FailedMessage
	eventually(p.t, "one message waits", func() error {
		if list = askJSON(p.t, p.node, &controlv1.ListFailedResponse{}, "failed", "list").Messages; len(list) != 1 {
			return fmt.Errorf("the list is %v", list)
		}
		return nil
	})
	return list[0]
}

// run looks for texts in the output of a command, whatever the spacing.
func (p *payments) run(command string, succeeds bool, want ...string) {
	p.t.Helper()
	out, err := p.node.Command(within(p.t), strings.Fields(command)...)
	said := strings.Join(strings.Fields(fmt.Sprint(out, err)), " ")
	if (err == nil) != succeeds || slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(said, text) }) {
		p.t.Errorf("%s: %s, %v; want success %t, and %q", command, out, err, succeeds, want)
	}
}

func TestRetryFlags(t *testing.T) {
	t.Parallel()
	p := startPayments(t, paymentFiles)
	const edit, again = `{"amount":99,"rate":1}`, `{"amount":9999,"rate":2}`
	for i, c := range []struct {
		flags, plan string
		edited      bool
		booked      []string
	}{
		{"--rest", "after service ledger ledger stays", true, []string{"/bank " + edit}},
		{"--resend", "after service rate ledger new", true, []string{"/ledger " + edit, "/bank " + edit}},
		{"--from-start", "from the start ledger repeated", false, []string{"/bank " + again}},
		{"--from-start --resend", "from the start ledger new", false, []string{"/ledger " + again, "/bank " + again}},
	} {
		p.lenient.Store(false)
		m := p.fail(fmt.Sprintf("%d.json", i))
		p.lenient.Store(true)
		p.run("failed show "+m.MessageId, true, "a receiver may have it: see the writes", "ledger stays", "producer new")
		which := "--all"
		if c.edited {
			which = m.MessageId
			if err := os.WriteFile(filepath.Join(m.Folder, "payload.blob"), []byte(edit), 0o600); err != nil {
				t.Fatal(err)
			}
			p.run("failed retry --dry-run "+which, false, "choose --rest")
			p.run("failed retry "+which, false, "message "+which+": ", "choose --rest")
		}
		p.run("failed retry --dry-run "+c.flags+" "+which, true, c.plan)
		p.expect()
		p.run("failed retry "+c.flags+" "+which, true, "done")
		p.expect(c.booked...)
	}
}

func TestRetryDialog(t *testing.T) {
	t.Parallel()
	browser := newBrowser(t)
	p := startPayments(t, paymentFiles)
	p.fail("a.json")
	browser.open(logged(t, p.node, "page", "probes are answered") + "#/failed")
	browser.presses("[data-do=login]")
	browser.types("input[name=token]", operatorToken+"\r")
	browser.sees("#account", "alice")
	browser.lacks("dialog[open]")

	browser.presses("[data-do=retry]")
	browser.sees("dialog tbody tr", "stays")
	browser.presses("dialog button.main")
	browser.sees("dialog .bad", "failed again")
	browser.presses("dialog [data-do=close]")
	browser.lacks("dialog[open]")

	browser.presses("[data-do=edit]")
	browser.replaces("9999", "99")
	browser.presses("dialog button.main")
	browser.sees("dialog .notice", "before it was edited")
	browser.presses("dialog button.main") // without a choice, the dialog stays
	browser.do("choose", chromedp.Focus(chromedp.CSS("dialog select:invalid"), chromedp.NodeVisible), chromedp.KeyEvent("Rest"))
	browser.sees("dialog tbody tr", "without the edit")
	browser.fits()
	p.expect()
	browser.presses("dialog button.main")
	browser.sees("dialog .good", "done")
	p.expect(`/bank {"amount":99,"rate":1}`)
}

func TestRetryAllDoesOnlyWhatItShows(t *testing.T) {
	t.Parallel()
	browser := newBrowser(t)
	p := startPayments(t, paymentFiles+"\n          retry: {max: 0}")
	for _, file := range []string{"a.json", "b.json", "c.json"} {
		if err := p.cluster.Feed(file, []byte(`{"amount":9999}`)); err != nil {
			t.Fatal(err)
		}
		awaitOutcome(t, p.node, "failed", file)
	}
	p.expect(`/ledger {"amount":9999,"rate":1}`, `/ledger {"amount":9999,"rate":2}`, `/ledger {"amount":9999,"rate":3}`)
	browser.open(logged(t, p.node, "page", "probes are answered") + "#/failed")
	browser.presses("[data-do=login]")
	browser.types("input[name=token]", operatorToken+"\r")
	browser.sees("[data-do=retry-all].main", "Retry 3 messages")
	browser.lacks("dialog[open]")
	failed := askJSON(t, p.node, &controlv1.ListFailedResponse{}, "failed", "list").Messages
	if err := os.WriteFile(filepath.Join(failed[0].Folder, "payload.blob"), []byte(`{"amount":99}`), 0o600); err != nil {
		t.Fatal(err)
	}

	browser.presses("[data-do=retry-all].main")
	browser.sees("dialog h2", "Retry 2 messages?")
	browser.sees("dialog [data-key=left-out]", "before it was edited")
	browser.sees("dialog .plan h3", "2 messages of payments")
	browser.sees("dialog .plan tbody tr", "stays")
	browser.fits()

	// After the plan was shown, another operator's retry leaves it open whether the bank has the second payment.
	p.hangsUp.Store(true)
	p.run("failed retry "+failed[1].MessageId, false, "failed again")
	p.hangsUp.Store(false)
	p.lenient.Store(true)
	browser.presses("dialog button.main")
	browser.sees("dialog .bad", "1 of 2 messages done")
	browser.sees("dialog", "no longer do what was shown")
	p.expect(`/bank {"amount":9999,"rate":3}`)
}

// The bank never gets a payment that was dropped, so its sender must not get a success.
func TestRepeatOfADroppedRequest(t *testing.T) {
	t.Parallel()
	address := fmt.Sprintf("127.0.0.1:%d", freeport.For(t))
	p := startPayments(t, "acknowledge: late\n          on-error: source\n          consumer: {http: {address: '"+address+"', path: /pay}}")
	post := func(key string) (status int) {
		eventually(t, "the consumer responds", func() error {
			request, err := http.NewRequestWithContext(within(t), http.MethodPost, "http://"+address+"/pay", strings.NewReader(`{"amount":9999}`))
			if err != nil {
				return err
			}
			request.Header.Set("Idempotency-Key", key)
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				return err
			}
			status = response.StatusCode
			return response.Body.Close()
		})
		return status
	}
	for i, command := range []string{"failed", "inflight"} {
		p.lenient.Store(false)
		post(command)
		m := p.waiting()
		p.run(command+" drop "+m.MessageId, true, "dropped")
		p.lenient.Store(true)
		if status := post(command); !m.Held || status != http.StatusUnprocessableEntity {
			t.Errorf("after %s drop of %v, the repeat gets status %d", command, m, status)
		}
		p.expect(fmt.Sprintf(`/ledger {"amount":9999,"rate":%d}`, i+1))
	}
}

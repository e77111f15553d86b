package e2e_test

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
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
	"time"

	auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// actionDesk is a cluster of two nodes with its receiver, which refuses orders with the word bad unless it is lenient. It never
// answers the first one with the word stalls, and is unavailable for those with the word out-of-reach.
type actionDesk struct {
	t       *testing.T
	cluster *cluster.Cluster
	// unavailable makes the receiver answer every order with 503.
	lenient, unavailable atomic.Bool
	// delay is the duration of each request, and gate holds the requests up while it is locked. arrived counts them before that.
	delay, arrived atomic.Int64
	gate           sync.RWMutex

	mu       sync.Mutex
	accepted []string
}

const webOperatorToken = "limited-0123456789abcdef0123"

// openActionDesk adds some settings to the workflow.
func openActionDesk(t *testing.T, settings ...string) (d *actionDesk, master, standby *cluster.Node) {
	t.Helper()
	return openActionDeskWith(t, historyAdapter, settings...)
}

// openActionDeskWith takes a variant of historyAdapter.
func openActionDeskWith(t *testing.T, variant string, settings ...string) (d *actionDesk, master, standby *cluster.Node) {
	t.Helper()
	binaries(t) // or skip
	d, dir := &actionDesk{t: t}, t.TempDir()
	receiver := httptest.NewServer(d)
	t.Cleanup(receiver.Close)
	tokens := filepath.Join(dir, "tokens")
	check(t, os.WriteFile(tokens, []byte("alice "+operatorToken+"\nbob "+webOperatorToken+" operator web\n"), 0o600))
	adapter := strings.Replace(fmt.Sprintf(variant, filepath.Join(dir, "in"), receiver.URL), "- workflows:", "- id: web\n      workflows:", 1)
	for _, setting := range settings {
		adapter += "          " + setting + "\n"
	}
	d.cluster = withKeys(t, cluster.Options{
		Nodes: 2, Dir: dir, Adapter: adapter, Properties: map[string]string{"management.listen": "127.0.0.1:0", "management.token.file": tokens},
	})
	up(t, d.cluster)
	master = settled(t, d.cluster)
	return d, master, others(d.cluster, master)[0]
}

func (d *actionDesk) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	order, _ := io.ReadAll(r.Body)
	d.arrived.Add(1)
	d.gate.RLock()
	defer d.gate.RUnlock()
	time.Sleep(time.Duration(d.delay.Load()))
	if d.unavailable.Load() || strings.Contains(string(order), "out-of-reach") {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	if strings.Contains(string(order), "bad") && !d.lenient.Load() {
		http.Error(w, "no such article", http.StatusUnprocessableEntity)
		return
	}
	d.mu.Lock()
	d.accepted = append(d.accepted, string(order))
	d.mu.Unlock()
	if strings.Contains(string(order), "stalls") && d.count("stalls") == 1 {
		<-r.Context().Done()
	}
}

// hold holds up the receiver. arrival waits until a request is held up.
func (d *actionDesk) hold() (arrival, resume func()) {
	d.gate.Lock()
	before, resume := d.arrived.Load(), sync.OnceFunc(d.gate.Unlock)
	d.t.Cleanup(resume)
	return func() {
		d.t.Helper()
		eventually(d.t, "the receiver gets a request", func() error {
			if d.arrived.Load() == before {
				return errors.New("it has none")
			}
			return nil
		})
	}, resume
}

// count returns how many accepted orders contain a text.
func (d *actionDesk) count(text string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(d.accepted), func(order string) bool { return !strings.Contains(order, text) }))
}

func (d *actionDesk) awaitCount(text string, want int) {
	d.t.Helper()
	eventually(d.t, fmt.Sprintf("the receiver has %s %d times", text, want), func() error {
		if got := d.count(text); got != want {
			return fmt.Errorf("it has it %d times", got)
		}
		return nil
	})
}

func (d *actionDesk) feed(file, order, article string) {
	d.t.Helper()
	check(d.t, d.cluster.Feed(file, fmt.Appendf(nil, `{"order":{"id":%q,"article":%q}}`, order, article)))
}

// order feeds an order, and returns its id when it has an outcome.
func (d *actionDesk) order(node *cluster.Node, outcome, file, order, article string) string {
	d.t.Helper()
	d.feed(file, order, article)
	return awaitOutcome(d.t, node, outcome, "--file", file).Message.MessageId
}

func (d *actionDesk) address(node *cluster.Node) string {
	return strings.TrimSuffix(logged(d.t, node, "page", "probes are answered"), "/ui/")
}

// postChange sends a change, and returns the status and the body of the response.
func postChange(ctx context.Context, url, token, requestID, body string) (int, string) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	request.Header, request.Close = http.Header{"Authorization": {"Bearer " + cmp.Or(token, operatorToken)}, "Content-Type": {"application/json"}}, true
	if requestID != "" {
		request.Header.Set("Idempotency-Key", requestID)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

func (d *actionDesk) post(node *cluster.Node, want int, path, token, requestID, body string) string {
	d.t.Helper()
	status, text := postChange(within(d.t), d.address(node)+path, token, requestID, body)
	if status != want {
		d.t.Fatalf("%s on %s: got %d %s, want %d", path, node.ID, status, text, want)
	}
	return text
}

// edit replaces a failed order.
func (d *actionDesk) edit(node *cluster.Node, id, order, article string) {
	d.t.Helper()
	content := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, `{"order":{"id":%q,"article":%q}}`, order, article))
	d.post(node, http.StatusOK, "/failed/edit", "", "", fmt.Sprintf(`{"messageId": %q, "content": %q}`, id, content))
}

// audited waits until the entries that mention a text have these commands and outcomes, the newest first.
func (d *actionDesk) audited(node *cluster.Node, text string, want ...string) (entries []*auditv1.Entry) {
	d.t.Helper()
	eventually(d.t, fmt.Sprintf("the audit trail has %q", want), func() error {
		entries = askJSON(d.t, node, &auditv1.ListAuditResponse{}, "audit", text).Entries
		var got []string
		for _, e := range entries {
			got = append(got, e.Command+": "+e.Outcome)
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("it has %v", entries)
		}
		return nil
	})
	return entries
}

func (d *actionDesk) refuses(node *cluster.Node, want string, args ...string) {
	d.t.Helper()
	if out, err := node.Command(within(d.t), args...); err == nil || !strings.Contains(err.Error(), want) {
		d.t.Errorf("%s: got %q and %v, want the error %q", args, out, err, want)
	}
}

func (d *actionDesk) run(node *cluster.Node, args ...string) string {
	d.t.Helper()
	out, err := node.Command(within(d.t), args...)
	check(d.t, err)
	return out
}

func TestCommandsCarryVersionsAndRecordResults(t *testing.T) {
	t.Parallel()
	d, master, standby := openActionDesk(t)
	version := func(id string) string {
		return askJSON(t, standby, &controlv1.RetryPlan{}, "failed", "retry", "--dry-run", id).Version
	}
	id := d.order(master, "failed", "first.json", "PO-1", "bad")
	d.refuses(standby, "failed again", "failed", "retry", "first.json")
	if m := d.audited(standby, "failed retry", "failed retry: failed")[0].Messages[0]; m.Outcome != "failed again" || !strings.Contains(m.Detail, "422") {
		t.Errorf("the trail has %v", m)
	}

	shown := version(id)
	d.edit(standby, id, "PO-1", "unseen")
	d.refuses(standby, "has changed since it was shown", "failed", "retry", id, "--if-version", shown)
	d.refuses(standby, "has changed since it was shown", "failed", "drop", id, "--if-version", shown)
	batch := fmt.Sprintf(`{"messageIds": [%q], "versions": {%[1]q: %q}}`, id, shown)
	if got := d.post(standby, http.StatusOK, "/failed/retry-batch", "", "", batch); !strings.Contains(got, "has changed since it was shown") {
		t.Errorf("the batch returns %s", got)
	}
	shown = version(id)
	d.order(master, "delivered", "second.json", "PO-1", "newer")
	d.refuses(standby, "new warning", "failed", "retry", id, "--if-version", shown)
	d.awaitCount("unseen", 0)

	// The command stops waiting, and the trail gets the end.
	_, resume := d.hold()
	d.refuses(standby, "under way", "failed", "retry", id, "--if-version", version(id), "--timeout", "3s")
	resume()
	entries := d.audited(standby, id, "failed retry: done", "failed retry: failed", "failed retry --all: failed", "failed drop: failed",
		"failed retry: failed", "failed edit: done", "failed retry: failed")
	if slices.ContainsFunc(entries, func(e *auditv1.Entry) bool {
		return e.Node != master.ID || e.Outcome == "failed" && e.Messages[0].Detail == ""
	}) {
		t.Errorf("want entries of %s with their reasons: %v", master.ID, entries)
	}

	d.refuses(master, "the master has changed", "handover", "--if-term", "999")
	if e := d.audited(standby, "handover", "handover: failed")[0]; !strings.Contains(e.Result, "the master has changed") {
		t.Errorf("the trail has %v", e)
	}
}

func TestRepeatedRequestHasOneEffect(t *testing.T) {
	t.Parallel()
	d, master, standby := openActionDesk(t)
	original := d.order(master, "delivered", "a.json", "PO-1", "nail")
	d.refuses(standby, "another one than was shown", "history", "resend", original, "--if-version", "0123")
	for _, node := range []*cluster.Node{master, standby} {
		d.run(node, "history", "resend", original, "--request-id", "zero")
	}
	copyOf := fmt.Sprintf(`{"messageId": %q}`, original)
	first := d.post(standby, http.StatusOK, "/history/resend", "", "one", copyOf)
	repeat := func(node *cluster.Node) {
		t.Helper()
		if got := d.post(node, http.StatusOK, "/history/resend", "", "one", copyOf); got != first {
			t.Errorf("the repeat on %s returns %s, want %s", node.ID, got, first)
		}
	}
	repeat(standby)
	repeat(master)

	// A user with a limit gets the first answer, although the message is no longer among the user's failed messages.
	retry := fmt.Sprintf(`{"messageId": %q}`, d.order(master, "failed", "b.json", "PO-2", "bad"))
	lost := d.order(master, "failed", "c.json", "PO-3", "bad")
	d.lenient.Store(true)
	for _, node := range []*cluster.Node{master, standby} {
		if got := d.post(node, http.StatusOK, "/failed/retry", webOperatorToken, "two", retry); !strings.Contains(got, `"done"`) {
			t.Errorf("the retry on %s returns %s", node.ID, got)
		}
	}

	// A repeat of a handover reaches the new master.
	handedOver := d.run(master, "handover", "--request-id", "three")
	master, standby = settled(t, d.cluster), master
	if got := d.run(master, "handover", "--request-id", "three"); got != handedOver || master == standby {
		t.Errorf("the repeat prints %q, want %q", got, handedOver)
	}

	// The master dies during a retry that the standby has forwarded.
	arrival, resume := d.hold()
	retry, answered := fmt.Sprintf(`{"messageId": %q}`, lost), make(chan string, 1)
	ctx, url := within(t), d.address(standby)+"/failed/retry"
	go func() { answered <- fmt.Sprint(postChange(ctx, url, "", "four", retry)) }()
	arrival()
	d.audited(standby, lost, "failed retry: unknown")
	master.Kill()
	resume()
	if got := <-answered; !strings.HasPrefix(got, "504") || !strings.Contains(got, "the outcome is unknown") {
		t.Errorf("the request to a master that died returns %s", got)
	}
	d.audited(standby, lost, "failed retry: done") // the next master has resumed it
	d.post(standby, http.StatusConflict, "/failed/retry", "", "four", retry)
	repeat(standby)
	sent := d.audited(standby, "history resend", "history resend: done", "history resend: done", "history resend: failed")[0].Messages[0]
	if copied, found := strings.CutPrefix(sent.Detail, "sent as the copy "); !found || !strings.Contains(first, copied) {
		t.Errorf("the trail has %v for %s", sent, first)
	}
	d.audited(standby, "handover", "handover: done")
	d.awaitCount("PO-1", 3)
}

func TestOperatorsWhoSawOnePlanSendOneCopy(t *testing.T) {
	t.Parallel()
	d, master, standby := openActionDesk(t)
	id := d.order(master, "delivered", "a.json", "PO-1", "nail")
	shown := askJSON(t, standby, &historyv1.CopyPlan{}, "history", "resend", "--dry-run", id).Digest
	body := fmt.Sprintf(`{"messageId": %q, "version": %q}`, id, shown)
	nodes := []*cluster.Node{master, master, standby, standby}
	statuses := make([]int, len(nodes))
	var sending sync.WaitGroup
	for i, node := range nodes {
		ctx, url := within(t), d.address(node)+"/history/resend"
		sending.Go(func() { statuses[i], _ = postChange(ctx, url, "", fmt.Sprint("request-", i), body) })
	}
	sending.Wait()
	slices.Sort(statuses)
	if !slices.Equal(statuses, []int{http.StatusOK, http.StatusConflict, http.StatusConflict, http.StatusConflict}) {
		t.Errorf("the requests return %v, want one copy", statuses)
	}
	d.refuses(standby, "one was sent meanwhile", "history", "resend", id, "--if-version", shown)
	d.awaitCount("PO-1", 2)
	if out := d.run(standby, "history", "resend", id); !strings.Contains(out, "a copy has already been sent") {
		t.Errorf("the second copy has no warning: %s", out)
	}
	d.awaitCount("PO-1", 3)
}

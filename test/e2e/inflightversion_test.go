package e2e_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// keepsTrying is the setting of a workflow whose message stays in flight while the receiver is unavailable.
const keepsTrying = "retry: {max: 1000, delay: 50ms, max-delay: 500ms}"

// stuckOrder feeds an order while the receiver is unavailable, and returns its id when an attempt has failed.
func (d *actionDesk) stuckOrder(master *cluster.Node, file, order string) string {
	d.t.Helper()
	d.unavailable.Store(true)
	d.feed(file, order, "nail")
	d.awaitAttempts(2)
	return awaitOutcome(d.t, master, "in-flight", "--file", file).Message.MessageId
}

// awaitAttempts waits until the receiver has got n further requests.
func (d *actionDesk) awaitAttempts(n int64) {
	d.t.Helper()
	want := d.arrived.Load() + n
	eventually(d.t, "the receiver gets further requests", func() error {
		if d.arrived.Load() < want {
			return errors.New("it has too few")
		}
		return nil
	})
}

func (d *actionDesk) flightVersion(node *cluster.Node, id string) string {
	d.t.Helper()
	return d.prints(node, `version: +(\S+)`, "inflight", "show", id)[1]
}

// correctInFlight does what a colleague would: it moves an order to the failed messages, corrects it and retries it.
func (d *actionDesk) correctInFlight(node *cluster.Node, id string) {
	d.t.Helper()
	d.run(node, "inflight", "fail", id)
	d.edit(node, id, "PO-1", "corrected")
	d.refuses(node, "under way", "failed", "retry", id, "--timeout", "3s")
	d.awaitAttempts(1)
}

func TestMoveAndDropAreBoundToTheMessageInFlight(t *testing.T) {
	t.Parallel()
	const changed = "since it was shown"
	d, master, standby := openActionDesk(t, keepsTrying)
	id := d.stuckOrder(master, "a.json", "PO-1")
	first := d.flightVersion(standby, id)
	d.awaitAttempts(1)
	d.run(standby, "inflight", "fail", id[:12], "--if-version", first, "--request-id", "one")
	d.run(master, "inflight", "fail", id[:12], "--if-version", first, "--request-id", "one")
	d.refuses(standby, changed, "inflight", "drop", id, "--force", "--if-version", first)

	// A failed message has the version of its plan.
	failed := d.flightVersion(standby, id)
	if plan := askJSON(t, standby, &controlv1.RetryPlan{}, "failed", "retry", "--dry-run", id); plan.Version != failed {
		t.Errorf("inflight show has the version %s, and the plan %s", failed, plan.Version)
	}
	d.edit(master, id, "PO-1", "corrected")
	d.refuses(standby, changed, "inflight", "drop", id, "--if-version", failed)

	// The correction waits at the same step as the original did.
	d.refuses(master, "under way", "failed", "retry", id, "--timeout", "3s")
	d.awaitAttempts(1)
	for _, path := range []string{"/inflight/drop", "/inflight/fail"} {
		d.post(standby, http.StatusConflict, path, webOperatorToken, "", fmt.Sprintf(`{"messageId": %q, "version": %q}`, id, first))
	}
	d.refuses(standby, changed, "inflight", "drop", id, "--force", "--if-version", first)

	// Without a time to wait, the answer comes before the drop. The trail gets its end.
	d.post(standby, http.StatusOK, "/inflight/drop", "", "", fmt.Sprintf(`{"messageId": %q, "force": true, "version": %q}`, id, d.flightVersion(standby, id)))
	awaitOutcome(t, master, "dropped", "--file", "a.json")
	d.audited(standby, "inflight", "inflight drop: done", "inflight drop: failed", "inflight fail: failed", "inflight drop: failed",
		"inflight drop: failed", "inflight drop: failed", "inflight fail: done")
}

func TestVersionOfAMessageOutlastsRestartsOfItsWorkflow(t *testing.T) {
	t.Parallel()
	d, master, standby := openActionDeskWith(t, strings.TrimSuffix(historyAdapter, "          on-error: store\n"), "restart: {after: 2, delay: 100ms}")
	id := d.stuckOrder(master, "a.json", "PO-1")
	arrival, resume := d.hold()
	arrival()
	shown, before := d.flightVersion(standby, id), askJSON(t, master, &controlv1.StatusResponse{}, "status").Workflows[0].Restarts
	resume()
	eventually(t, "the workflow has restarted", func() error {
		if askJSON(t, master, &controlv1.StatusResponse{}, "status").Workflows[0].Restarts == before {
			return errors.New("it has not")
		}
		return nil
	})
	arrival, _ = d.hold()
	arrival()
	d.run(standby, "inflight", "fail", id, "--if-version", shown)
}

func TestPageMovesAndDropsOnlyWhatItShows(t *testing.T) {
	t.Parallel()
	browser := newBrowser(t)
	d, master, standby := openActionDesk(t, keepsTrying)
	id := d.stuckOrder(master, "a.json", "PO-1")
	d.openConsole(browser, standby, "#/inflight")
	isRefused := func(button string) {
		t.Helper()
		browser.presses("[data-do=" + button + "]")
		browser.sees("dialog[open] h2", "?")
		d.correctInFlight(master, id)
		browser.presses("dialog button.main")
		browser.sees("dialog .bad", "since it was shown")
		browser.dismisses()
	}
	showsPresent := func() {
		browser.holds(fmt.Sprintf("document.querySelector('[data-do=fail]')?.dataset.version === %q", d.flightVersion(master, id)))
	}
	isRefused("abort")
	browser.evaluates(fmt.Sprintf("location.hash = '#/message?id=%s'", url.QueryEscape(id)))
	browser.sees("[data-key=message] code", id)
	showsPresent()
	isRefused("fail")
	showsPresent()
	browser.presses("[data-do=fail]")
	browser.presses("dialog button.main")
	browser.sees("dialog .good", "Moved")
	browser.dismisses()
}

package e2e_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// crashBeforeResults kills the master, and leaves the audit trails as they are if it crashes before it records any result. An action that
// was refused is then one that the crash has preceded. meanwhile is called before the standby takes over.
func (d *actionDesk) crashBeforeResults(master, standby *cluster.Node, meanwhile func()) {
	d.t.Helper()
	d.run(master, "pause")
	d.run(standby, "audit") // it fetches all entries
	master.Kill()
	d.removeFromTrails(`"outcomeOf"`)
	meanwhile()
	d.prints(standby, "no longer paused", "resume")
}

// removeFromTrails removes the stored entries that contain a text.
func (d *actionDesk) removeFromTrails(text string) {
	d.t.Helper()
	for _, node := range d.cluster.Nodes {
		days, err := filepath.Glob(filepath.Join(node.Dir, "data", "audit", "*.jsonl"))
		check(d.t, err)
		for _, day := range days {
			entries, err := os.ReadFile(day)
			check(d.t, err)
			kept := slices.DeleteFunc(slices.Collect(bytes.Lines(entries)), func(line []byte) bool { return bytes.Contains(line, []byte(text)) })
			check(d.t, os.WriteFile(day, bytes.Join(kept, nil), 0o600))
		}
	}
}

// foundAfterCrash waits until the next master has recorded the result of the last action on a message, and returns its detail.
func (d *actionDesk) foundAfterCrash(node *cluster.Node, id, command, outcome string) (detail string) {
	d.t.Helper()
	eventually(d.t, fmt.Sprintf("the trail has %s of %s as %s", command, id, outcome), func() error {
		entries := askJSON(d.t, node, &auditv1.ListAuditResponse{}, "audit", id).Entries
		if len(entries) == 0 {
			return errors.New("it has no entry")
		}
		m := entries[0].Messages[0]
		if detail = m.Detail; entries[0].Command != command || m.Outcome != outcome || !strings.HasPrefix(detail, "found by ") || m.Evidence != "" {
			return fmt.Errorf("it has %v", entries)
		}
		return nil
	})
	return detail
}

func TestNextMasterRecordsTheResultsOfDropsEditsAndCopies(t *testing.T) {
	t.Parallel()
	d, master, standby := openActionDesk(t, keepsTrying)
	failed := d.failOrders(master, 4)
	copied, uncopied := d.order(master, "delivered", "x.json", "PO-X", "nail"), d.order(master, "delivered", "y.json", "PO-Y", "nail")
	d.run(master, "failed", "drop", failed[0])
	d.refuses(master, "has changed", "failed", "drop", failed[1], "--if-version", "0")
	d.edit(master, failed[2], "PO-2", "corrected")
	content := base64.StdEncoding.EncodeToString([]byte("{}"))
	d.post(master, http.StatusConflict, "/failed/edit", "", "", fmt.Sprintf(`{"messageId": %q, "content": %q, "revision": "0"}`, failed[3], content))
	copyID := askJSON(t, master, &historyv1.ResendHistoryResponse{}, "history", "resend", copied).MessageId
	d.awaitCount("PO-X", 2)
	d.refuses(master, "another one", "history", "resend", uncopied, "--if-version", "0")
	dropped := d.stuckOrder(master, "dropped.json", "PO-D")
	d.run(master, "inflight", "drop", "--force", dropped)
	awaitOutcome(t, standby, "dropped", "--file", "dropped.json") // nothing else distinguishes the drop from a delivery
	moved := d.stuckOrder(master, "moved.json", "PO-M")
	d.run(master, "inflight", "fail", moved)
	survivor := d.stuckOrder(master, "survivor.json", "PO-S")
	d.refuses(master, "was not dropped", "inflight", "drop", survivor)

	d.crashBeforeResults(master, standby, func() { d.unavailable.Store(false) })
	d.foundAfterCrash(standby, failed[0], "failed drop", "done")
	d.foundAfterCrash(standby, failed[1], "failed drop", "failed")
	d.foundAfterCrash(standby, failed[2], "failed edit", "done")
	d.foundAfterCrash(standby, failed[3], "failed edit", "not saved")
	d.foundAfterCrash(standby, uncopied, "history resend", "failed")
	d.foundAfterCrash(standby, dropped, "inflight drop", "done")
	d.foundAfterCrash(standby, moved, "inflight fail", "done")
	d.foundAfterCrash(standby, survivor, "inflight drop", "failed")
	d.awaitCount("PO-S", 1)
	if detail := d.foundAfterCrash(standby, copied, "history resend", "done"); !strings.HasSuffix(detail, "sent as the copy "+copyID) {
		t.Errorf("the trail has %q for the copy %s", detail, copyID)
	}
	d.prints(standby, "a copy has already been sent", "history", "resend", "--dry-run", copied)
}

// The master crashes when only its own disk has an edit. To get there, bob undoes the edit without a trace, and the test restores the file.
func TestEditThatReturnsWithItsNodeIsRecordedAsDone(t *testing.T) {
	t.Parallel()
	d, master, standby := openActionDesk(t)
	id := d.failOrders(master, 1)[0]
	file := filepath.Join(askJSON(t, master, &controlv1.ShowFailedResponse{}, "failed", "show", id).Message.Folder, "payload.blob")
	edit := func(token, content string) {
		t.Helper()
		body := fmt.Sprintf(`{"messageId": %q, "content": %q}`, id, base64.StdEncoding.EncodeToString([]byte(content)))
		d.post(master, http.StatusOK, "/failed/edit", token, "", body)
	}
	edit(operatorToken, "first")
	edit(operatorToken, "second")
	edit(webOperatorToken, "first")
	d.crashBeforeResults(master, standby, func() {
		d.removeFromTrails(`"bob `)
		check(t, os.WriteFile(file, []byte("second"), 0o600))
		later := time.Now().Add(time.Minute) // each edit is at least two seconds newer than the one before
		check(t, os.Chtimes(file, later, later))
	})
	d.foundAfterCrash(standby, id, "failed edit", "not saved")
	check(t, master.Start())
	d.foundAfterCrash(standby, id, "failed edit", "done")
}

// awaitMembers waits until the queues have n members, and returns their ids, the oldest first.
func (d *actionDesk) awaitMembers(master *cluster.Node, n int) (ids []string) {
	d.t.Helper()
	eventually(d.t, fmt.Sprintf("%d members are all that is in flight", n), func() error {
		messages := askJSON(d.t, master, &controlv1.ListInflightResponse{}, "inflight", "list").Messages
		if len(messages) != n || slices.ContainsFunc(messages, func(m *controlv1.InflightMessage) bool { return m.State != "queued" }) {
			return fmt.Errorf("the list has %v", messages)
		}
		for _, m := range messages {
			ids = append(ids, m.MessageId)
		}
		return nil
	})
	return ids
}

func TestNextMasterRecordsTheResultsForMembers(t *testing.T) {
	t.Parallel()
	d, master, standby := openActionDeskWith(t, strings.Replace(historyAdapter, "producer:", `producer: {queue: {name: pairs, group: '${! this.id }'}}
        - id: book
          consumer: {queue: {name: pairs, until: this.length() == 2, timeout: 1h}}
          producer:`, 1))
	d.feed("dropped.json", "PO-D", "nail")
	dropped := d.awaitMembers(master, 1)[0]
	d.post(standby, http.StatusOK, "/inflight/drop", "", "", fmt.Sprintf(`{"messageId": %q}`, dropped)) // without a time to wait
	d.audited(standby, dropped, "inflight drop: done")

	d.feed("first.json", "PO-P", "nail")
	passed := d.awaitMembers(master, 1)[0]
	d.refuses(master, "since it was shown", "inflight", "drop", passed, "--if-version", "0")
	d.feed("second.json", "PO-P", "screw")
	d.awaitCount("screw", 1)
	d.awaitMembers(master, 0)

	d.feed("waiting.json", "PO-W", "nail")
	waiting := d.awaitMembers(master, 1)[0]
	d.refuses(master, "since it was shown", "inflight", "drop", waiting, "--if-version", "0")
	d.run(standby, "history") // it fetches all records

	d.crashBeforeResults(master, standby, func() {})
	for id, want := range map[string]string{waiting: "it is still in flight", passed: "its queue has passed it on"} {
		if detail := d.foundAfterCrash(standby, id, "inflight drop", "failed"); !strings.HasSuffix(detail, want) {
			t.Errorf("the trail has %q for %s, want %q", detail, id, want)
		}
	}
	d.foundAfterCrash(standby, dropped, "inflight drop", "unknown") // the record of its group may have been lost
}

func TestNextMasterFindsMovedParts(t *testing.T) {
	t.Parallel()
	d, master, standby := openActionDeskWith(t, strings.Replace(historyAdapter, "          producer:", `            - mapping: 'root = [this, {"article": "out-of-reach"}]'
            - unarchive: {format: json_array}
          producer:`, 1), keepsTrying)
	d.feed("a.json", "PO-1", "nail")
	d.awaitCount("PO-1", 1)
	d.awaitAttempts(2)
	id := awaitOutcome(t, master, "in-flight", "--file", "a.json").Message.MessageId
	d.run(master, "inflight", "fail", id)
	d.crashBeforeResults(master, standby, func() {})
	if detail := d.foundAfterCrash(standby, id, "inflight fail", "done"); !strings.Contains(detail, "its undelivered parts") {
		t.Errorf("the trail has %q", detail)
	}
}

func TestNodeWithoutAMirrorRecordsTheResultsThatItHasLost(t *testing.T) {
	t.Parallel()
	binaries(t) // or skip
	d, dir := &actionDesk{t: t}, t.TempDir()
	receiver := httptest.NewServer(d)
	t.Cleanup(receiver.Close)
	adapter := fmt.Sprintf(historyAdapter, filepath.Join(dir, "in"), receiver.URL) + "          " + keepsTrying + "\n"
	d.cluster = newCluster(t, cluster.Options{Nodes: 1, Dir: dir, Adapter: adapter})
	node := d.cluster.Nodes[0]
	withoutElection(t, node)
	check(t, node.Start())
	running(t, node)
	dropped, kept := d.order(node, "failed", "d.json", "PO-D", "bad"), d.order(node, "failed", "k.json", "PO-K", "bad")
	d.run(node, "failed", "drop", dropped)
	d.refuses(node, "has changed", "failed", "drop", kept, "--if-version", "0")
	uncopied := d.order(node, "delivered", "u.json", "PO-U", "nail")
	d.refuses(node, "another one", "history", "resend", uncopied, "--if-version", "0")
	moved := d.stuckOrder(node, "m.json", "PO-M")
	d.run(node, "inflight", "fail", moved)

	node.Kill()
	d.removeFromTrails(`"outcomeOf"`)
	check(t, node.Start())
	running(t, node)
	d.foundAfterCrash(node, dropped, "failed drop", "done")
	d.foundAfterCrash(node, kept, "failed drop", "failed")
	d.foundAfterCrash(node, uncopied, "history resend", "unknown")
	d.foundAfterCrash(node, moved, "inflight fail", "done")
}

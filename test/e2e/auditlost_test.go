package e2e_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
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

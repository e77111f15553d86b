package ledger_test

import (
	"testing"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// A receipt can be replaced while its message is in flight, survives a snapshot, and leaves the window with its id.
func TestReceiptStaysWithItsID(t *testing.T) {
	limits := ledger.Limits{DedupeCount: 1, DedupeTime: time.Hour}
	table := ledger.New(limits)
	apply := func(op cluster.Op) {
		t.Helper()
		op.Time = time.UnixMilli(1)
		if verdict, err := table.Decide(&op); op.Kind != cluster.OpTermBegun && verdict != ledger.Accept {
			t.Fatalf("%+v: verdict %d, %v", op, verdict, err)
		}
		position := cluster.Position{Term: cluster.Term{Number: 1, Node: "a"}, Index: table.Position().Index + 1}
		if err := table.Apply(&ledger.LogEntry{Position: position, Op: op}); err != nil {
			t.Fatal(err)
		}
	}
	apply(cluster.Op{Kind: cluster.OpTermBegun})
	apply(cluster.Op{Kind: cluster.OpReceived, MessageID: "m", WorkflowID: "w", Payload: []byte("order"), Receipt: "first"})
	apply(cluster.Op{Kind: cluster.OpProducing, MessageID: "m"})
	apply(cluster.Op{Kind: cluster.OpReceived, MessageID: "m", Receipt: "second"})
	if e, _ := table.Entry("m"); e.Receipt != "second" || string(e.Payload) != "order" || e.State != cluster.EntryProducing || e.WorkflowID != "w" {
		t.Errorf("after a new receipt the entry is %+v", e)
	}
	for _, receipt := range []string{"", "second"} {
		if verdict, _ := table.Decide(&cluster.Op{Kind: cluster.OpReceived, MessageID: "m", Receipt: receipt}); verdict != ledger.InFlight {
			t.Errorf("receipt %q: verdict %d, want nothing written", receipt, verdict)
		}
	}
	done := cluster.Op{Kind: cluster.OpDone, MessageID: "m", Receipt: cluster.KeepReceipt}
	apply(done)
	if got := table.Changed(&done).Receipt; got != "second" {
		t.Errorf("the store gets the receipt %q", got)
	}
	restorer := ledger.NewRestorer(limits)
	for chunk := range table.Snapshot().Chunks(1 << 20) {
		var err error
		if table, err = restorer.Add(&chunk); err != nil {
			t.Fatal(err)
		}
	}
	if got := table.Receipt("m"); got != "second" {
		t.Errorf("after a snapshot the receipt is %q", got)
	}
	apply(cluster.Op{Kind: cluster.OpElsewhere, MessageID: "n", WorkflowID: "w", Receipt: "third"})
	if m, n := table.Receipt("m"), table.Receipt("n"); m != "" || n != "third" {
		t.Errorf("after m has left the window the receipts are %q and %q", m, n)
	}

	// A refusal must not outlast the delivery by a master without receipts, or by another node.
	apply(cluster.Op{Kind: cluster.OpReceived, MessageID: "old", Receipt: "refused"})
	apply(cluster.Op{Kind: cluster.OpDone, MessageID: "old"})
	if got := table.Receipt("old"); got != "" {
		t.Errorf("after the Done of an older master the receipt is %q", got)
	}
	apply(cluster.Op{Kind: cluster.OpReceived, MessageID: "there", Receipt: "refused"})
	apply(cluster.Op{Kind: cluster.OpElsewhere, MessageID: "there", WorkflowID: "w", Receipt: "delivered"})
	apply(cluster.Op{Kind: cluster.OpDone, MessageID: "there", Receipt: cluster.KeepReceipt})
	if got := table.Receipt("there"); got != "delivered" {
		t.Errorf("after another node has finished the message the receipt is %q", got)
	}
}

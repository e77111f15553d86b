package ledger_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

func TestBacklogHasWholeFamiliesOfFailedMessages(t *testing.T) {
	const failed = 2000
	chunk := ledger.Chunk{First: true, Last: true, Entries: []cluster.Entry{
		{MessageID: "elsewhere", State: cluster.EntryHeld, Reason: "failed: x", FinishedElsewhere: true},
		{MessageID: "file", State: cluster.EntryReceived},
		{MessageID: "file!1.2", State: cluster.EntryHeld, Reason: "failed: x"},
		{MessageID: "held", State: cluster.EntryHeld, Reason: "on-takeover is hold"},
	}}
	want := slices.Clone(chunk.Entries)
	for i := range failed {
		chunk.Entries = append(chunk.Entries, cluster.Entry{MessageID: fmt.Sprint(i, "!1.1"), WorkflowID: "w", State: cluster.EntryHeld, Reason: "failed: x"})
	}
	table, err := ledger.NewRestorer(limits).Add(&chunk)
	if err != nil {
		t.Fatal(err)
	}
	now, backlog := table.SplitBacklog("failed: ")
	if !slices.EqualFunc(now, want, func(a, b cluster.Entry) bool { return a.MessageID == b.MessageID }) {
		t.Fatalf("the takeover waits for %v", now)
	}
	later, err := backlog.Load(t.Context())
	if err != nil || len(later) != failed || len(backlog.Counts) != 1 || backlog.Counts["w"] != failed {
		t.Errorf("the backlog has %d messages, and the counts %v: %v", len(later), backlog.Counts, err)
	}
	for i := range failed {
		if !slices.Contains(backlog.Families, cluster.Family(fmt.Sprint(i))) {
			t.Fatalf("the family of message %d is missing", i)
		}
	}
	apply := func(op cluster.Op) {
		at := cluster.Position{Term: cluster.Term{Number: 1, Node: "a"}, Index: table.Position().Index + 1}
		if err := table.Apply(&ledger.LogEntry{Position: at, Op: op}); err != nil {
			t.Fatal(err)
		}
	}
	apply(cluster.Op{Kind: cluster.OpTermBegun})
	apply(cluster.Op{Kind: cluster.OpDone, MessageID: "1999!1.1"})
	apply(cluster.Op{Kind: cluster.OpResumed, MessageID: "5!1.1"})
	apply(cluster.Op{Kind: cluster.OpHeld, MessageID: "1998!1.1", Reason: "failed: again"})
	now, backlog = table.SplitBacklog("failed: ")
	later, _ = backlog.Load(t.Context())
	if len(now) != len(want)+1 || len(later) != failed-2 || backlog.Counts["w"] != failed-2 {
		t.Errorf("after a drop and two retries: %d messages at once, %d later, counts %v", len(now), len(later), backlog.Counts)
	}
	for i, e := range later {
		if found, _ := table.Entry(e.MessageID); found.MessageID != e.MessageID || backlog.Families[i] != cluster.Family(e.MessageID) {
			t.Fatalf("message %s is indexed wrongly", e.MessageID)
		}
	}
	if got := cluster.Family("a!1.1"); got != 0xaf63dc4c8601ec8c { // the published FNV-1a hash of "a"
		t.Errorf("the family is %#x, which changes the plugin protocol", got)
	}
}

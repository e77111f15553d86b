package ledger_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

func TestManyMembersOfQueuesAreABacklog(t *testing.T) {
	table, term := ledger.New(ledger.Limits{}), cluster.Term{Number: 1, Node: "a"}
	apply := func(op cluster.Op) {
		if err := table.Apply(&ledger.LogEntry{Position: cluster.Position{Term: term, Index: table.Position().Index + 1}, Op: op}); err != nil {
			t.Fatal(err)
		}
	}
	apply(cluster.Op{Kind: cluster.OpTermBegun})
	apply(cluster.Op{Kind: cluster.OpReceived, MessageID: "failed", WorkflowID: "w"})
	apply(cluster.Op{Kind: cluster.OpHeld, MessageID: "failed", Reason: "failed: step: why"})
	for i := range 1200 {
		id := fmt.Sprint(cluster.MemberPrefix, "q/", i)
		apply(cluster.Op{Kind: cluster.OpReceived, MessageID: id, WorkflowID: "queue:q", Payload: []byte("12345")})
		apply(cluster.Op{Kind: cluster.OpProducing, MessageID: id})
	}
	for i := range 100 {
		apply(cluster.Op{Kind: cluster.OpDone, MessageID: fmt.Sprint(cluster.MemberPrefix, "q/", 7*i)})
	}
	now, backlog := table.SplitBacklog("failed: ")
	if len(now) != 1 || backlog == nil || len(table.Entries()) != 1101 {
		t.Fatalf("%d of %d entries come at once, with the backlog %v", len(now), len(table.Entries()), backlog)
	}
	later, err := backlog.Load(t.Context())
	want := map[string]uint64{"queue:q": 1100 * uint64(cluster.MemberSize([]byte("12345")))}
	if err != nil || len(later) != 1100 || len(backlog.Families) > 0 || !maps.Equal(backlog.Counts, want) {
		t.Errorf("%d entries, %d families and the counts %v: %v", len(later), len(backlog.Families), backlog.Counts, err)
	}
}

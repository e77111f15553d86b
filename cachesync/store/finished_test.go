package store_test

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

func TestFastWorkflowsLeaveTheIDsOfASlowOne(t *testing.T) {
	fs, count := vfs.NewMem(), limits().DedupeCount
	s, table := open(t, fs), ledger.New(limits())
	changes := &commit{}
	apply := func(op cluster.Op) {
		at := cluster.Position{Term: cluster.Term{Number: 1, Node: "a"}, Index: table.Position().Index + 1}
		op.Time = time.UnixMilli(int64(at.Index))
		if err := changes.add(table, at, op); err != nil {
			t.Fatal(err)
		}
	}
	apply(cluster.Op{Kind: cluster.OpTermBegun})
	const messages, slowEvery = 5000, 1000
	for i := range messages {
		workflow := fmt.Sprint("fast", i/50%3) // in bursts
		if i%slowEvery == 0 {
			workflow = "slow"
		}
		apply(cluster.Op{Kind: cluster.OpReceived, MessageID: fmt.Sprint(i), WorkflowID: workflow})
		apply(cluster.Op{Kind: cluster.OpDone, MessageID: fmt.Sprint(i)})
		if found, _ := table.Finished(fmt.Sprint(max(0, i-count+1))); !found || table.FinishedLen() > 2*count {
			t.Fatalf("after message %d the window has %d ids; has it the newest %d: %t", i, table.FinishedLen(), count, found)
		}
	}
	if reach := table.FinishedReach(); len(reach) != 3 || reach["slow"] != 0 {
		t.Errorf("ids are reported as lost early: %v, want the fast workflows", reach)
	}
	if err := changes.appendTo(s); err != nil {
		t.Fatal(err)
	}
	closeStore(t, s)
	s = open(t, fs)
	defer closeStore(t, s)
	loaded, _, err := load(s)
	if err != nil || !reflect.DeepEqual(contents(loaded), contents(table)) {
		t.Fatalf("the loaded table differs: %v", err)
	}
	for i := 0; i < messages; i += slowEvery {
		if found, _ := loaded.Finished(fmt.Sprint(i)); !found {
			t.Errorf("message %d of the slow workflow is forgotten", i)
		}
	}
}

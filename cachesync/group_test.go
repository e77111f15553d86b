package cachesync_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/logentry"
)

func changesOf(ops []cluster.Op) []ledger.LogEntry {
	entries := make([]ledger.LogEntry, len(ops))
	for i := range ops {
		entries[i].Op = ops[i]
	}
	return entries
}

func commitGroup(p *node, ops []cluster.Op) (results []cluster.CommitResult) {
	settled := make(chan []logentry.Outcome, 1)
	p.CommitGroup(term(1, p.id), changesOf(ops), func(outcomes []logentry.Outcome) { settled <- outcomes })
	for _, o := range <-settled {
		results = append(results, o.Result)
	}
	return results
}

// Half of the messages end, and some changes of each are refused or write nothing.
func mixedChanges(messages int) (ops []cluster.Op, want []cluster.CommitResult) {
	add := func(op cluster.Op, result cluster.CommitResult) { ops, want = append(ops, op), append(want, result) }
	for i := range messages {
		id := fmt.Sprint("m", i)
		add(cluster.Op{Kind: cluster.OpDone, MessageID: id}, cluster.Invalid)
		add(received(id), cluster.Committed)
		add(received(id), cluster.Committed)
		add(cluster.Op{Kind: cluster.OpElsewhere, MessageID: id}, cluster.Invalid)
		add(cluster.Op{Kind: cluster.OpStepped, MessageID: id, Step: "s", Payload: resultWithOriginal(received(id).Payload)}, cluster.Committed)
		if i%2 == 0 {
			add(cluster.Op{Kind: cluster.OpDone, MessageID: id}, cluster.Committed)
			add(received(id), cluster.DoneBefore)
		}
	}
	return ops, want
}

func TestAGroupChangesNoOutcome(t *testing.T) {
	ops, want := mixedChanges(100)
	for _, c := range []struct{ size, messageBytes int }{{1, 1 << 20}, {7, 1 << 20}, {512, 1 << 20}, {512, 2000}} {
		synctest.Test(t, func(t *testing.T) {
			net := newNetwork(t, 1, func(config *cachesync.Config) { config.MessageBytes = c.messageBytes })
			defer net.stop()
			net.withoutGroups = "c"
			a, b, old := net.start("a"), net.start("b"), net.start("c")
			lead(t, a, 1)
			var got []cluster.CommitResult
			for group := range slices.Chunk(ops, c.size) {
				got = append(got, commitGroup(a, group)...)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%+v: the results are %v, want %v", c, got, want)
			}
			if table := a.Table(); len(table.Entries) != 50 || !reflect.DeepEqual(b.Table(), table) || !reflect.DeepEqual(old.Table(), table) {
				t.Errorf("%+v: the master has %d messages, want 50 on each node", c, len(table.Entries))
			}
		})
	}
}

func TestAGroupIsOneEntryOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, func(config *cachesync.Config) { config.MessageBytes = 1 << 20 })
		defer net.stop()
		a, _ := net.start("a"), net.start("b")
		lead(t, a, 1)
		before := net.groups.Load()
		ops, _ := mixedChanges(100)
		commitGroup(a, ops)
		if sent := net.groups.Load() - before; sent != 1 {
			t.Errorf("the standby got %d entries", sent)
		}
	})
}

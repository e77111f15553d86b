package ledger_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/idtag"
)

// aliasTable writes to a table as a master does. It passes the table through a snapshot after every other change, which must keep the aliases.
type aliasTable struct {
	t      *testing.T
	limits ledger.Limits
	table  *ledger.Table
	now    time.Time
}

func newAliasTable(t *testing.T, count int) *aliasTable {
	t.Helper()
	limits := ledger.Limits{DedupeCount: count, DedupeTime: 24 * time.Hour}
	a := &aliasTable{t: t, limits: limits, table: ledger.New(limits), now: time.UnixMilli(1)}
	a.apply(cluster.Op{Kind: cluster.OpTermBegun})
	return a
}

func (a *aliasTable) apply(op cluster.Op) {
	a.t.Helper()
	op.Time = a.now
	position := cluster.Position{Term: cluster.Term{Number: 1, Node: "a"}, Index: a.table.Position().Index + 1}
	err := a.table.Apply(&ledger.LogEntry{Position: position, Op: op})
	if err == nil && position.Index%2 == 0 {
		restorer := ledger.NewRestorer(a.limits)
		for chunk := range a.table.Snapshot().Chunks(1 << 20) {
			a.table, err = restorer.Add(&chunk)
		}
	}
	if err != nil {
		a.t.Fatal(err)
	}
}

// claim offers a reception in the workflow "w", and checks the verdict.
func (a *aliasTable) claim(id string, tag idtag.Tag, want ledger.Verdict) {
	a.t.Helper()
	op := cluster.Op{Kind: cluster.OpReceived, MessageID: id, WorkflowID: "w", Step: idtag.Claim, Receipt: tag.On(""), Time: a.now}
	verdict, err := a.table.Decide(&op)
	if verdict != want {
		a.t.Fatalf("%s with %+v at %v: verdict %d (%v), want %d", id, tag, a.now.UTC(), verdict, err, want)
	}
	if verdict == ledger.Accept {
		a.apply(op)
	}
}

func (a *aliasTable) finish(id, step string) {
	a.t.Helper()
	a.apply(cluster.Op{Kind: cluster.OpDone, MessageID: id, Step: step, Receipt: cluster.KeepReceipt})
}

func order(number, content string, remember time.Duration) idtag.Tag {
	return idtag.Tag{Kind: idtag.Original, Remember: remember, Value: number, Content: number + content}
}

func amended(tag idtag.Tag) idtag.Tag {
	tag, _ = tag.Amended()
	return tag
}

func TestARedeliveredAmendmentStaysOne(t *testing.T) {
	a, other := newAliasTable(t, 10), order("1", "y", 0)
	a.claim("file-1", order("1", "x", 0), ledger.Accept)
	a.claim("file-2", amended(other), ledger.Accept)
	a.claim("file-2", other, ledger.DoneBefore)
	a.claim("file-2", amended(other), ledger.InFlight)
}

func TestAnAliasFollowsItsMessage(t *testing.T) {
	a, first, other := newAliasTable(t, 10), order("1", "x", 0), order("1", "y", 0)
	a.claim("file-1", first, ledger.Accept)
	a.claim("file-1", first, ledger.InFlight) // a redelivery is no repeat
	a.claim("file-2", first, ledger.DoneBefore)
	a.claim("file-2", amended(first), ledger.DoneBefore)

	a.apply(cluster.Op{Kind: cluster.OpReleased, MessageID: "file-1"})
	a.claim("file-3", first, ledger.Accept)
	a.finish("file-3", "")
	a.claim("file-4", amended(first), ledger.DoneBefore)
	a.claim("file-5", other, ledger.DoneBefore)
	a.claim("file-5", amended(other), ledger.Accept)
	a.claim("file-6", amended(other), ledger.DoneBefore)

	// The repeat of a dropped message is not skipped, and not new either.
	a.finish("file-5", cluster.NotDelivered)
	a.claim("file-7", other, ledger.DoneBefore)
	a.claim("file-7", amended(other), ledger.Accept)
}

// A failed message that comes back from a store or a backup must not be taken for a repeat.
func TestAReceptionWithoutAClaimIgnoresAliases(t *testing.T) {
	a, tag := newAliasTable(t, 10), order("1", "x", 0)
	a.claim("file-1", tag, ledger.Accept)
	restored := cluster.Op{Kind: cluster.OpReceived, MessageID: "file-2", WorkflowID: "w", Receipt: tag.On("")}
	if verdict, _ := a.table.Decide(&restored); verdict != ledger.Accept {
		t.Fatalf("verdict %d", verdict)
	}
	a.apply(restored)
	a.apply(cluster.Op{Kind: cluster.OpReleased, MessageID: "file-1"})
	a.claim("file-3", tag, ledger.DoneBefore)
}

func TestRememberCountsFromTheEnd(t *testing.T) {
	const day = 24 * time.Hour
	a := newAliasTable(t, 10)
	long, short, named := order("1", "x", 30*day), order("2", "x", time.Hour), idtag.Tag{Kind: idtag.Named, Remember: time.Hour}
	a.claim("long", long, ledger.Accept)
	a.claim("short", short, ledger.Accept)
	a.claim("named", named, ledger.Accept)
	a.now = a.now.Add(40 * day)
	for _, id := range []string{"long", "short", "named"} {
		a.finish(id, "")
	}

	a.now = a.now.Add(2 * time.Hour)
	a.claim("short", short, ledger.DoneBefore) // the id of the source stays for the dedupe time
	a.claim("short-again", short, ledger.Accept)
	a.claim("named", named, ledger.Accept)

	a.now = a.now.Add(29 * day)
	a.finish("named", "")
	a.claim("long-again", long, ledger.DoneBefore)
	a.now = a.now.Add(day)
	a.claim("long-again", long, ledger.Accept)
	if found, _ := a.table.Finished("long"); found {
		t.Error("the expired id is still in the window")
	}
}

func TestOnlyItsOwnWorkflowDisplacesAnAlias(t *testing.T) {
	const count = 4
	a := newAliasTable(t, count)
	deliver := func(i int) {
		a.claim(fmt.Sprint("file-", i), order(fmt.Sprint(i), "x", 0), ledger.Accept)
		a.finish(fmt.Sprint("file-", i), "")
	}
	for i := range count {
		deliver(i)
	}
	for i := range 10 * count {
		id := fmt.Sprint("other-", i)
		a.apply(cluster.Op{Kind: cluster.OpReceived, MessageID: id, WorkflowID: fmt.Sprint("busy-", i%5)})
		a.finish(id, "")
	}
	a.claim("repeat", order("0", "x", 0), ledger.DoneBefore)
	if got := a.table.FinishedLen(); got != 3*count {
		t.Errorf("the window has %d ids, want %d", got, 3*count)
	}
	deliver(count)
	a.claim("repeat", order("0", "x", 0), ledger.Accept)
}

func (a *aliasTable) setRule(rule idtag.Rule) {
	a.t.Helper()
	a.apply(cluster.Op{Kind: cluster.OpReceived, MessageID: idtag.RuleMemo + "w"})
	a.apply(cluster.Op{Kind: cluster.OpStepped, MessageID: idtag.RuleMemo + "w", Step: "written", Payload: []byte(rule.String())})
}

func TestARaisedRememberAppliesToKnownIDs(t *testing.T) {
	for _, tag := range []idtag.Tag{order("1", "a", time.Minute), order("1", "a", 0), {Kind: idtag.Named, Remember: time.Minute}, {}} {
		a, repeat := newAliasTable(t, 10), "first"+tag.Value
		a.claim("first", tag, ledger.Accept)
		a.finish("first", "")
		a.setRule(idtag.Rule{Remember: 720 * time.Hour})
		a.now = a.now.Add(719 * time.Hour)
		a.claim("other", idtag.Tag{}, ledger.Accept) // it prunes the window
		a.claim(repeat, tag, ledger.DoneBefore)
		a.now = a.now.Add(2 * time.Hour)
		a.claim(repeat, tag, ledger.Accept)
	}
}

func TestAWorkflowWaitsAtTheLimitOfIDs(t *testing.T) {
	a := newAliasTable(t, 3)
	for _, id := range []string{"x", "y", "z"} { // from before the workflow had a message-id
		a.claim(id, idtag.Tag{}, ledger.Accept)
		a.finish(id, "")
	}
	a.setRule(idtag.Rule{Remember: time.Hour, Waits: true})
	for _, id := range []string{"1", "2", "3"} {
		a.claim(id, order(id, "a", time.Hour), ledger.Accept)
	}
	a.finish("1", "")
	a.now = a.now.Add(30 * time.Minute)
	a.finish("2", "")
	a.claim("4", order("4", "a", time.Hour), ledger.NoRoom)
	if use := a.table.FinishedUse(a.now.UnixMilli())["w"]; use != 100 {
		t.Errorf("%d %% are in use", use)
	}
	a.now = a.now.Add(31 * time.Minute)
	a.claim("4", order("4", "a", time.Hour), ledger.Accept)
	a.claim("5", order("5", "a", time.Hour), ledger.NoRoom)

	// A master with a higher limit writes this, and so does an adoption.
	a.apply(cluster.Op{Kind: cluster.OpReceived, MessageID: "5", WorkflowID: "w", Receipt: order("5", "a", time.Hour).On("")})
	for _, id := range []string{"3", "4", "5"} {
		a.finish(id, "")
	}
	a.claim("2 again", order("2", "a", time.Hour), ledger.DoneBefore)
	if n := a.table.FinishedLen(); n != 4 {
		t.Errorf("%d ids are kept, want the 4 within their time", n)
	}
}

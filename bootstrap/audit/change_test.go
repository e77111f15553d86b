package audit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"
)

func batch(continues uint64, ids ...string) *auditv1.Entry {
	entry := &auditv1.Entry{Command: "retry", Continues: continues}
	for _, id := range ids {
		entry.Messages = append(entry.Messages, &auditv1.Subject{MessageId: id, Keys: []string{"order=" + id}})
	}
	return entry
}

// expect checks the changes that node b lists, each as OUTCOME (RESULT) ID=OUTCOME...
func (c *cluster) expect(want ...string) {
	c.Helper()
	const node = "b"
	var got []string
	for _, e := range c.list(node) {
		text := fmt.Sprintf("%s (%s)", e.Outcome, e.Result)
		for _, m := range e.Messages {
			text += " " + m.MessageId + "=" + m.Outcome
		}
		got = append(got, text)
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		c.Errorf("%s lists %q, want %q", node, got, want)
	}
}

func (c *cluster) stores(node, text string) bool {
	for _, path := range c.files(node) {
		if stored, _ := os.ReadFile(path); strings.Contains(string(stored), text) {
			return true
		}
	}
	return false
}

func TestBatchesAreOneChange(t *testing.T) {
	c, ctx := newCluster(t, "a", "b"), t.Context()
	first := c.up["a"].Open(ctx, batch(0, "1", "2", "3"))
	first.Report(ctx, Result{0, Done, ""}, Result{1, NotStarted, ""}, Result{2, NotStarted, ""})
	c.expect("partial (1 done, 2 not started) 1=done 2=not started 3=not started")

	second := c.up["a"].Open(ctx, batch(first.Token(), "2", "3"))
	c.expect("unknown (1 done, 2 unknown) 2=unknown 3=unknown 1=done")
	second.Report(ctx, Result{0, UnderWay, ""}, Result{1, Done, ""})
	second.Report(ctx, Result{0, "failed again", "no such customer"})
	c.expect("partial (2 done, 1 failed again) 2=failed again 1=done 3=done")

	c.must(c.up["b"].Erase(ctx, "order=2"))
	c.expect("partial (2 done, 1 failed again) 1=done 3=done")
	if c.stores("a", "no such customer") || c.stores("b", "no such customer") {
		t.Error("the reason of an erased message is still stored")
	}

	c.up["b"].Open(ctx, batch(first.Token(), "4")).Report(ctx, Result{0, Refused, "it has changed"})
	if list := c.list("a"); len(list) != 2 {
		t.Errorf("the batch of the next master has no entry of its own: %v", list)
	}
}

func TestFrozenMasterDoesNotHideAResult(t *testing.T) {
	c, ctx := newCluster(t, "a", "b"), t.Context()
	frozen := c.up["a"].Open(ctx, batch(0, "1"))
	open, err := c.up["b"].Unresolved(ctx)
	c.must(err)
	c.up["b"].Resolve(ctx, open, []Result{{0, Failed, "it is still in flight"}})
	frozen.Report(ctx, Result{0, left, ""})
	c.expect("failed () 1=failed")
}

func TestLargeBatchIsOneChange(t *testing.T) {
	c := newCluster(t, "a", "b")
	var ids []string
	for i := range 5 {
		ids = append(ids, fmt.Sprint(i, strings.Repeat("x", maxTransfer/3)))
	}
	c.up["a"].Begin(t.Context(), batch(0, ids...))(true, "")
	if list := c.list("b"); len(list) != 1 || list[0].Outcome != Done || list[0].Result != "5 done" {
		t.Errorf("b lists %d changes", len(list))
	}
}

func TestEntriesOfEarlierVersionsKeepTheirOutcome(t *testing.T) {
	change := batch(0, "1", "2")
	change.Id = 1
	listed := changesOf([]*auditv1.Entry{{Id: 2, OutcomeOf: 1, Outcome: Done}, change})
	if len(listed) != 1 || listed[0].Outcome != Done || len(listed[0].Messages) != 2 || listed[0].Messages[0].Outcome != "" {
		t.Errorf("listed %v", listed)
	}
}

// send makes a change once on a node, and counts its effects.
func (c *cluster) send(ctx context.Context, node string, key uint64, effects *int, during func()) (string, error) {
	trail := c.up[node]
	earlier, err := trail.Once(ctx, key, func(ctx context.Context) []byte {
		end := trail.Begin(ctx, batch(0, "1"))
		*effects++
		during()
		end(ctx.Err() == nil, "")
		return []byte("sent")
	})
	return string(earlier), err
}

func TestRepeatHasNoSecondEffect(t *testing.T) {
	c, effects := newCluster(t, "a", "b"), 0
	_, err := c.send(t.Context(), "a", 7, &effects, func() {})
	c.must(err)
	c.start("late") // it has missed the entries
	repeat := func(node string) {
		t.Helper()
		if earlier, err := c.send(t.Context(), node, 7, &effects, func() {}); earlier != "sent" || err != nil || effects != 1 {
			t.Errorf("on %s: %q, %v, %d effects", node, earlier, err, effects)
		}
	}
	repeat("a")
	repeat("b")
	repeat("late")
	c.start("a")
	repeat("a")

	c.must(c.up["b"].Erase(t.Context(), "order=9"))
	_, err = c.send(t.Context(), "b", 7, &effects, func() {})
	if without, is := errors.AsType[*RepeatError](err); !is || without.Change.Outcome != Done || effects != 1 || c.stores("b", `"answer"`) {
		t.Errorf("after an erasure: %v, %d effects", err, effects)
	}
	for _, key := range []uint64{8, 0, 0} {
		_, err = c.send(t.Context(), "b", key, &effects, func() {})
		c.must(err)
	}
	if effects != 4 {
		t.Errorf("other requests had %d effects, want 3", effects-1)
	}
}

func TestRequestWithoutAChangeIsNotRemembered(t *testing.T) {
	c, effects := newCluster(t, "a"), 0
	_, err := c.up["a"].Once(t.Context(), 7, func(context.Context) []byte { return []byte("no master") })
	c.must(err)
	if earlier, err := c.send(t.Context(), "a", 7, &effects, func() {}); earlier != "" || err != nil || effects != 1 {
		t.Errorf("got %q, %v, %d effects", earlier, err, effects)
	}
}

func TestRepeatWhileTheChangeRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, effects, finish := newCluster(t, "a", "b"), 0, make(chan struct{})
		caller, leave := context.WithCancel(t.Context())
		if _, err := c.send(caller, "a", 7, &effects, func() { leave(); <-finish }); !errors.Is(err, context.Canceled) {
			t.Errorf("the caller that has left got %v", err)
		}
		for _, node := range []string{"a", "b"} {
			if _, err := c.send(t.Context(), node, 7, &effects, func() {}); !errors.Is(err, ErrUnderWay) {
				t.Errorf("on %s: %v", node, err)
			}
		}
		crashed := c.up["a"]
		delete(c.up, "a")
		_, err := c.send(t.Context(), "b", 7, &effects, func() {})
		if without, is := errors.AsType[*RepeatError](err); !is || without.Change.Outcome != Unknown {
			t.Errorf("without its node: %v", err)
		}
		c.up["a"] = crashed
		close(finish)
		if earlier, err := c.send(t.Context(), "b", 7, &effects, func() {}); earlier != "sent" || err != nil || effects != 1 {
			t.Errorf("at its end: %q, %v, %d effects", earlier, err, effects)
		}
		synctest.Wait()
		c.expect("done () 1=done")
	})
}

func TestDoneMessageStaysDone(t *testing.T) {
	c, ctx := newCluster(t, "a", "b"), t.Context()
	first := c.up["a"].Open(ctx, batch(0, "1"))
	first.Report(ctx, Result{0, Done, ""})
	c.up["a"].Open(ctx, batch(first.Token(), "2", "1")).Report(ctx, Result{0, Done, ""}, Result{1, Refused, "no such message"})
	c.expect("done (2 done) 1=done 2=done")
}

func TestAnotherNodeRecordsLostResults(t *testing.T) {
	c, ctx := newCluster(t, "a", "b"), t.Context()
	lost := c.up["a"].Open(ctx, batch(0, "reported", "lost", "late", "again"))
	lost.Report(ctx, Result{0, Done, ""}, Result{2, UnderWay, ""})
	c.up["b"].Open(ctx, batch(0, "again")) // still running
	unresolved := func(node string) ([]Unresolved, string) {
		found, err := c.up[node].Unresolved(ctx)
		c.must(err)
		slices.SortFunc(found, func(a, b Unresolved) int { return strings.Compare(a.MessageId, b.MessageId) })
		var ids []string
		for _, u := range found {
			ids = append(ids, u.MessageId)
		}
		return found, strings.Join(ids, " ")
	}
	found, ids := unresolved("b")
	if ids != "late lost" {
		t.Fatalf("unresolved are %q", ids)
	}
	c.up["b"].Resolve(ctx, found, []Result{{0, Done, ""}, {1, StillWaiting, "no such customer"}})
	c.expect("unknown () again=unknown", "unknown (2 done, 1 still waiting, 1 unknown) lost=still waiting again=unknown reported=done late=done")
	if _, ids := unresolved("b"); ids != "" {
		t.Errorf("still unresolved are %q", ids)
	}
	c.must(c.up["b"].Erase(ctx, "order=lost"))
	if c.stores("b", "no such customer") {
		t.Error("the reason of an erased message is still stored")
	}
}

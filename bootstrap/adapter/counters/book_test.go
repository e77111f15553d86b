package counters_test

import (
	"cmp"
	"errors"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/counters"
	"github.com/understudy-ha/understudy/internal/cluster/reunion"
)

// take returns the first number, and the write that has saved it.
func take(t *testing.T, b *counters.Book, count uint64) (uint64, counters.Write) {
	t.Helper()
	first, ticket, err := b.Take("c", count)
	if err != nil {
		t.Fatal(err)
	}
	write, _ := b.Unsaved(ticket)
	b.Saved(write)
	return first, write
}

func TestNumbersBeginAtOneAndContinueWithoutAGap(t *testing.T) {
	b := counters.New("1:a")
	first, old := take(t, b, 3)
	second, latest := take(t, b, 1)
	next := counters.New("2:b")
	next.Inherit(latest.ID, latest.Payload)
	next.Inherit(old.ID, old.Payload)
	third, write := take(t, next, 1)
	if first != 1 || second != 4 || third != 5 || len(write.Replaces) != 2 {
		t.Errorf("got %d, %d and %d, and the last write replaces %q", first, second, third, write.Replaces)
	}
}

func TestOneWriteCoversAllWaitingTickets(t *testing.T) {
	b := counters.New("1:a")
	_, early, _ := b.Take("c", 1)
	_, late, _ := b.Take("c", 1)
	write, _ := b.Unsaved(early)
	b.Saved(write)
	if _, needed := b.Unsaved(late); needed {
		t.Error("the second ticket needs a write of its own")
	}
}

func TestRaise(t *testing.T) {
	b := counters.New("1:a")
	take(t, b, 10)
	for next, want := range map[uint64]string{0: "cannot be lowered", 10: "is 11, and", counters.Max + 1: "above the limit"} {
		if _, err := b.Raise("c", next); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("raise to %d: got %v, want %q", next, err, want)
		}
	}
	if _, err := b.Raise("a/b", 1); err == nil {
		t.Error("a name with a slash is accepted")
	}
	if _, err := b.Raise("c", counters.Max); err != nil {
		t.Fatal(err)
	}
	last, _ := take(t, b, 1)
	if _, _, err := b.Take("c", 1); last != counters.Max || err == nil {
		t.Errorf("the last number is %d, and the one after it fails with %v", last, err)
	}
}

func TestEachSetbackSuspendsOnce(t *testing.T) {
	restored := counters.New("2:a")
	doubt := restored.Begin(counters.Start{Setback: "first"})
	if _, _, err := restored.Take("c", 1); !errors.Is(err, counters.ErrWaits) {
		t.Fatalf("a counter that the backup lacks: %v", err)
	}
	ticket, _ := restored.Raise("c", 50)
	write, _ := restored.Unsaved(ticket)
	for setback, waits := range map[string]bool{"first": false, "": false, "second": true} {
		b := counters.New("3:b")
		b.Inherit(write.ID, write.Payload)
		b.Begin(counters.Start{Doubt: doubt, Setback: setback})
		if s := b.Status("c"); s.Next != 50 || (s.Waits != "") != waits || b.Status("other").Waits == "" {
			t.Errorf("setback %q: %+v and %+v", setback, s, b.Status("other"))
		}
	}
}

func TestASkippedTermSuspendsOnce(t *testing.T) {
	doubt := counters.New("7:a").Begin(counters.Start{SkippedTerm: 5})
	for skipped, suspends := range map[uint64]bool{0: false, 5: false, 7: true, 8: true} {
		if got := counters.New("9:b").Begin(counters.Start{Doubt: doubt, SkippedTerm: skipped}); (got != "") != suspends {
			t.Errorf("term %d after the doubt %q: %q", skipped, doubt, got)
		}
	}
}

func TestDamageSuspends(t *testing.T) {
	b := counters.New("2:a")
	b.Inherit(counters.MemoPrefix+"c/1:a/1", []byte("{"))
	if b.Status("c").Waits == "" || b.Status("other").Waits != "" {
		t.Errorf("after a damaged memo: %+v and %+v", b.Status("c"), b.Status("other"))
	}
	if b.Begin(counters.Start{Doubt: "{"}) == "" || b.Status("other").Waits == "" {
		t.Error("a damaged doubt counts as none")
	}
}

func TestReturningMaster(t *testing.T) {
	old := counters.New("1:a")
	_, shared := take(t, old, 5)
	_, uncommitted := take(t, old, 3)
	_, alone := take(t, old, 1)
	b := counters.New("2:b")
	b.Inherit(shared.ID, shared.Payload)
	take(t, b, 2)
	if both, overlaps := b.Adopt(uncommitted.ID, uncommitted.Payload); overlaps {
		t.Errorf("numbers that were never committed count as given: %+v", both)
	}
	if both, overlaps := b.Adopt(alone.ID, alone.Payload); !overlaps || both.First != 6 || b.Status("c").Next != 10 {
		t.Errorf("after a second master: %+v, and %+v", both, b.Status("c"))
	}
}

// The second master may have found its mirror incomplete. The third can rule that out only by its record.
func TestMasterThatEndsBeforeItsFirstWrite(t *testing.T) {
	_, memo := take(t, counters.New("1:a"), 5)
	begin := func(term string, s counters.Start) (doubt string, waits bool) {
		b := counters.New(term)
		b.Inherit(memo.ID, memo.Payload)
		return b.Begin(s), b.Status("c").Waits != ""
	}
	recorded, waits := begin("2:b", counters.Start{Unproven: "1:a"})
	if waits {
		t.Error("it waits after a master that has given numbers")
	}
	for start, want := range map[counters.Start]bool{{Unproven: "2:b", Doubt: recorded}: false, {Unproven: "2:b"}: true, {}: false} {
		if _, waits := begin("3:b", start); waits != want {
			t.Errorf("%+v: waits is %t", start, waits)
		}
	}
	if text := counters.New("3:b").Begin(counters.Start{Unproven: "2:b"}); text != "" {
		t.Errorf("a cluster without counters records %s", text)
	}
}

// continued returns the book of a term that has inherited a memo.
func continued(term string, memo counters.Write) *counters.Book {
	b := counters.New(term)
	b.Inherit(memo.ID, memo.Confirmation)
	return b
}

func TestOverlapIsExact(t *testing.T) {
	first := counters.New("1:a")
	_, shared := take(t, first, 5)
	_, alone := take(t, first, 3)
	second := continued("2:b", shared)
	_, rival := take(t, second, 2)
	third := continued("3:a", alone)
	take(t, third, 1)
	fresh := counters.New("2:c")
	take(t, fresh, 20)
	for name, test := range map[string]struct {
		book        *counters.Book
		memo        counters.Write
		first, last uint64
	}{
		"the later master":           {second, alone, 6, 7},
		"the earlier master":         {continued("3:a", alone), rival, 6, 7},
		"after a further term":       {third, rival, 6, 7},
		"without a common number":    {fresh, alone, 1, 8},
		"a predecessor":              {continued("4:a", rival), shared, 0, 0},
		"a master that gave nothing": {continued("2:b", shared), alone, 0, 0},
	} {
		both, overlaps := test.book.Adopt(test.memo.ID, test.memo.Confirmation)
		if overlaps != (test.last != 0) || overlaps && (both.First != test.first || both.Last != test.last) {
			t.Errorf("%s: got %+v (%t), want %d to %d", name, both, overlaps, test.first, test.last)
		}
	}
}

func TestSettleEndsOnlyTheDoubtOfAnIncompleteMirror(t *testing.T) {
	own, other := reunion.Evidence{Term: "2:b", Through: 1}, reunion.Evidence{Term: "1:a"}
	inheriting := func(doubt string) reunion.Evidence { return reunion.Evidence{Term: "2:b", Through: 1, Doubt: doubt} }
	for name, test := range map[string]struct {
		start   counters.Start
		settled reunion.Evidence
		waits   bool
	}{
		"its own term":          {counters.Start{Incomplete: true}, own, false},
		"at the start":          {counters.Start{Incomplete: true, Completed: own}, reunion.Evidence{}, false},
		"another term":          {counters.Start{Incomplete: true, Completed: other}, other, true},
		"a skipped term":        {counters.Start{Incomplete: true, SkippedTerm: 1}, own, true},
		"a restore":             {counters.Start{Incomplete: true, Setback: "first"}, own, true},
		"a missing term":        {counters.Start{Incomplete: true, MissingTerm: 1}, own, false},
		"it is still missing":   {counters.Start{Incomplete: true, MissingTerm: 1}, reunion.Evidence{Term: "2:b"}, true},
		"it had no doubt":       {counters.Start{Incomplete: true}, inheriting(`{"checked":"1:a"}`), false},
		"it had a doubt":        {counters.Start{Incomplete: true}, inheriting(counters.New("1:a").Suspend("a loss")), true},
		"its record is damaged": {counters.Start{Incomplete: true}, inheriting("{"), true},
	} {
		b := counters.New("2:b")
		recorded := b.Begin(test.start)
		recorded = cmp.Or(b.Settle(test.settled), recorded)
		next := counters.New("3:a")
		next.Begin(counters.Start{Doubt: recorded})
		if now, later := b.Status("c"), next.Status("c"); (now.Waits != "") != test.waits || later.Waits != now.Waits {
			t.Errorf("%s: %+v, and in the next term %+v", name, now, later)
		}
	}
}

func TestNextTermSettlesWithTheEvidenceOfTheLast(t *testing.T) {
	doubt := counters.New("2:b").Begin(counters.Start{Incomplete: true})
	b := counters.New("3:a")
	if b.Begin(counters.Start{Doubt: doubt, Completed: reunion.Evidence{Term: "2:b"}}) == "" || b.Status("c").Waits != "" {
		t.Errorf("got %+v", b.Status("c"))
	}
}

func TestRaiseOutlastsASettledDoubt(t *testing.T) {
	b := counters.New("2:b")
	b.Begin(counters.Start{Setback: "first", Incomplete: true})
	ticket, _ := b.Raise("c", 50)
	memo, _ := b.Unsaved(ticket)
	next := continued("3:a", memo)
	next.Begin(counters.Start{Doubt: b.Settle(reunion.Evidence{Term: "2:b"})})
	if next.Status("c").Waits != "" || next.Status("other").Waits == "" {
		t.Errorf("got %+v and %+v", next.Status("c"), next.Status("other"))
	}
}

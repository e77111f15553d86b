package budget

import (
	"log/slog"
	"slices"
	"testing"
)

func TestGCPercentFollowsTheContentInFlight(t *testing.T) {
	var got []int
	b := New(1<<30, slog.New(slog.DiscardHandler))
	b.BoundGarbage(func(percent int) int {
		got = append(got, percent)
		return 0
	})
	reserve := func(bytes int64) *Reservation {
		t.Helper()
		r, err := b.Reserve(t.Context(), "w", bytes)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	expect := func(when string, want ...int) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Fatalf("%s: the percentage was set to %v, want %v", when, got, want)
		}
	}
	first := reserve(tightFrom - mib)
	expect("below the threshold")
	second := reserve(mib)
	expect("at the threshold", tightGCPercent)
	first = first.Move()
	second.Release()
	expect("just below the threshold again", tightGCPercent)
	first.Release()
	expect("with nothing in flight", tightGCPercent, usualGCPercent)
	got = got[:0]
	for _, live := range []int64{10 * mib, 21 * mib, 25 * mib, 38 * mib, 500 * mib} {
		b.heap = func(bool) int64 { return live }
		for range heapEvery {
			reserve(1).Release()
		}
	}
	expect("with many small messages while the heap grows", looseGCPercent, 200, usualGCPercent, largeGCPercent)
	got = got[:0]
	b.SetWorkflows(1000)
	for _, live := range []int64{300 * mib, 500 * mib} {
		b.heap = func(bool) int64 { return live }
		for range heapEvery {
			reserve(1).Release()
		}
	}
	expect("with many workflows, and then with waiting messages too", usualGCPercent, largeGCPercent)
}

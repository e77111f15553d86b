package ports_test

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

func TestMergeOfWrites(t *testing.T) {
	var tables []ports.Writes
	for n := range 60 {
		w := ports.Writes{Whole: ports.WriteState(n % 4), Unanswered: n%3 == 0, Here: n%7 < 3, Services: n % 11}
		if n%6 > 0 {
			w.Parts = &ports.PartWrites{}
			w.Parts.Raise(1, 1, ports.WriteState(n%5))
			w.Parts.Raise(ports.Digest(n%2), 2, ports.WriteState(n/12))
		}
		tables = append(tables, w)
	}
	same := sameStates
	for i, a := range tables {
		for k, b := range tables {
			c, both := tables[i*k%len(tables)], a.Merge(b)
			if !same(a.Merge(a), a) || !same(both, b.Merge(a)) || !same(both.Merge(c), a.Merge(b.Merge(c))) || !same(both.Merge(a), both) {
				t.Fatalf("%+v, %+v and %+v", a, b, c)
			}
			if both.Whole < a.Whole || both.Services < a.Services || a.Unanswered && !both.Unanswered ||
				a.Parts != nil && both.Parts.State(1, 1) < a.Parts.State(1, 1) {
				t.Fatalf("%+v lowers %+v", b, a)
			}
		}
	}
}

// sameStates compares two tables of TestMergeOfWrites. The order in which their writes were accepted does not count.
func sameStates(a, b ports.Writes) bool {
	first, second := a.Parts, b.Parts
	a.Parts, b.Parts = nil, nil
	if first == nil || second == nil {
		return a == b && first == second
	}
	for part := range ports.Digest(3) {
		for writer := range ports.Digest(3) {
			if first.State(part, writer) != second.State(part, writer) {
				return false
			}
		}
	}
	return a == b && first.Occurrence == second.Occurrence && first.CountAccepted() == second.CountAccepted()
}

func TestStoredFormOfWrites(t *testing.T) {
	const stored = "ffffffffffffffff 0000000000000000\n"
	w := ports.ParsePartWrites("", stored+"damaged\n")
	if w.Raise(1, 1, ports.MaybeSent); w.State(^ports.Digest(0), 0) != ports.Accepted || w.Encode() != stored {
		t.Errorf("the stored form is %q, want %q", w.Encode(), stored)
	}
}

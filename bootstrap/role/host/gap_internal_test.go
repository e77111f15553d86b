package host

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/plugins/contract"
)

func TestGap(t *testing.T) {
	a1, a2, b2 := contract.Term{Number: 1, Node: "a"}, contract.Term{Number: 2, Node: "a"}, contract.Term{Number: 2, Node: "b"}
	for _, c := range []struct {
		name   string
		before succession
		sealed contract.Term
		from   string
		want   string
	}{
		{name: "a new cluster", before: succession{unclean: true}},
		{name: "a standby in sync", before: succession{missed: a1, held: a1, inSync: true, unclean: true}, sealed: a1},
		{name: "all nodes have restarted with a mirror in memory", before: succession{held: a1}, want: "is empty"},
		{name: "a new node that never synced", before: succession{missed: a1, unclean: true}, want: "is empty"},
		{name: "a whole term is missing", before: succession{missed: a2, held: a1, unclean: true}, sealed: a1, want: "ends in term 1:a"},
		{name: "the mirror has lost a term", before: succession{held: a2, inSync: true}, sealed: a1, want: "ends in term 1:a"},
		{name: "a stale standby starts alone", before: succession{held: a1, unclean: true}, sealed: a1, want: "not in sync"},
		{name: "it has fetched the master's table", before: succession{held: a1, unclean: true}, sealed: a1, from: "a"},
		{name: "it has fetched another standby's table", before: succession{held: a1, unclean: true}, sealed: a1, from: "c", want: "not in sync"},
		{name: "it succeeds itself", before: succession{missed: b2, held: b2, unclean: true}, sealed: b2},
		{name: "the voters have checked the mirror", before: succession{missed: a2, held: a1}, sealed: a1},
	} {
		c.before.node = "b"
		got := c.before.gap(contract.Lead{Sealed: contract.Position{Term: c.sealed}, TakenFrom: c.from})
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestEmptyMirrorOutlastsTheMasterThatFoundIt(t *testing.T) {
	term := func(number uint64) contract.Term { return contract.Term{Number: number, Node: "a"} }
	for _, c := range []struct {
		name         string
		first, index uint64
		want         bool
	}{
		{"two masters have ended without a write", 1, 2, true},
		{"one of them has written", 1, 3, false},
		{"a cluster that has never worked", 5, 2, false},
		{"a node that has joined it", 6, 2, false},
	} {
		lead := contract.Lead{Sealed: contract.Position{Term: term(6), Index: c.index}, Ended: []contract.Term{term(5), term(6)}}
		if got := (succession{first: term(c.first)}).isStillEmpty(lead); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}

func TestSkippedTerm(t *testing.T) {
	term := func(number uint64) contract.Term { return contract.Term{Number: number, Node: "a"} }
	lead := contract.Lead{Ended: []contract.Term{term(3), term(4), term(6)}}
	for name, test := range map[string]struct {
		lost contract.Term
		want uint64
	}{
		"nothing was lost":                {},
		"an old copy was continued":       {term(5), 5},
		"another node has given it back":  {term(4), 0},
		"it is before the oldest of them": {term(2), 0},
	} {
		if got := (succession{lost: test.lost}).skippedTerm(lead); got != test.want {
			t.Errorf("%s: got %d", name, got)
		}
	}
}

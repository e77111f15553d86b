package adapter_test

import (
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

func TestTerm(t *testing.T) {
	t.Parallel()
	ascending := []string{"1:a", "2:a", "2:b", "10:a", "10:a:b", "18446744073709551615:z"}
	var terms []cluster.Term
	for _, text := range ascending {
		term, err := ports.ParseTerm(text)
		if err != nil || term.String() != text || !(cluster.Term{}).Less(term) {
			t.Errorf("%s: %v, %v", text, term, err)
		}
		terms = append(terms, term)
	}
	if !slices.IsSortedFunc(terms, func(a, b cluster.Term) int {
		if a.Less(b) {
			return -1
		}
		return 1
	}) {
		t.Errorf("not in order: %v", terms)
	}
	for _, text := range []string{"", "1", "1:", ":a", "-1:a", "x:a", "18446744073709551616:a"} {
		if term, err := ports.ParseTerm(text); err == nil {
			t.Errorf("%q is read as %v", text, term)
		}
	}
}

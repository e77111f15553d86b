package baseline_test

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
)

// value returns the removal of the key for 0.
func value(v byte) baseline.Item { return baseline.Item{Key: "k", Digest: baseline.Digest{v}} }

func TestKindFollowsTheOutcomeOfThePredecessor(t *testing.T) {
	for name, test := range map[string]struct {
		delivered, first, second byte
		outcome                  baseline.Outcome
		isUnsent                 bool
		want                     baseline.Start
	}{
		"added arrives":         {0, 1, 2, baseline.Delivered, false, baseline.Start{Kind: baseline.Changed}},
		"added is replaced":     {0, 1, 2, baseline.Undelivered, true, baseline.Start{Kind: baseline.Added}},
		"added is dropped":      {0, 1, 2, baseline.Undelivered, false, baseline.Start{Kind: baseline.Added, Repeats: true}},
		"added is forgotten":    {0, 1, 2, baseline.Unknown, false, baseline.Start{Kind: baseline.Added, Repeats: true}},
		"changed is dropped":    {1, 2, 3, baseline.Undelivered, false, baseline.Start{Kind: baseline.Changed}},
		"removed arrives":       {1, 0, 2, baseline.Delivered, false, baseline.Start{Kind: baseline.Added}},
		"removed is replaced":   {1, 0, 2, baseline.Undelivered, true, baseline.Start{Kind: baseline.Changed}},
		"removed is dropped":    {1, 0, 2, baseline.Undelivered, false, baseline.Start{Kind: baseline.Added, Repeats: true}},
		"a removal stays as is": {0, 1, 0, baseline.Undelivered, true, baseline.Start{Kind: baseline.Removed}},
	} {
		j := baseline.Load(nil, "a")
		if test.delivered != 0 {
			j.Offer(value(test.delivered), "earlier")
			j.Settle("k", "earlier", baseline.Delivered)
		}
		j.Offer(value(test.first), "first")
		second := j.Offer(value(test.second), "second")
		if test.isUnsent {
			j.NoteUnsent("k", "first")
		}
		j.Settle("k", "first", test.outcome)
		pieces := map[string][]byte{}
		for _, w := range j.Flush() {
			pieces[w.Name] = w.Data
		}
		if got := baseline.Load(pieces, "b").Start("k", second.ID, second.Kind); got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}

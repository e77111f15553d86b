package flow

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// The merge of waiting records has the highest of their exposures, so it is commutative, associative and idempotent.
func TestMergeKeepsTheHighestExposure(t *testing.T) {
	var records []Record
	for _, reason := range []string{"on hold", record.Failure{Step: "step", Text: "no", Attempts: 3}.String(), record.Failure{Step: "step", Text: strings.Repeat("x", 9000), Attempts: 1}.String()} {
		for _, exposure := range []ports.WriteState{ports.NotSent, ports.Expirable, ports.MaybeSent} {
			r := Record{Entry: ports.Entry{Entry: cluster.Entry{State: cluster.EntryHeld, Reason: reason}}}
			if r.Merge(ports.Writes{Whole: exposure}); record.EntryWrites(&r.Entry.Entry).Whole != exposure {
				t.Errorf("%.20q has the exposure %d, want %d", reason, record.EntryWrites(&r.Entry.Entry).Whole, exposure)
			}
			records = append(records, r)
		}
	}
	for _, a := range records {
		for _, b := range records {
			merged, underWay := a, Record{}
			merged.Merge(b.Writes())
			underWay.Merge(b.Writes())
			before, _ := record.ParseFailure(a.Reason)
			after, _ := record.ParseFailure(merged.Reason)
			if record.EntryWrites(&merged.Entry.Entry).Whole != max(a.Writes().Whole, b.Writes().Whole) || after.Attempts != before.Attempts || record.EntryWrites(&underWay.Entry.Entry).Whole < b.Writes().Whole {
				t.Errorf("%d and %d give %d, and %.40q", a.Writes().Whole, b.Writes().Whole, record.EntryWrites(&merged.Entry.Entry).Whole, merged.Reason)
			}
		}
	}
}

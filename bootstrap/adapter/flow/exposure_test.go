package flow

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// The merge of waiting records has the highest of their exposures, so it is commutative, associative and idempotent.
func TestMergeKeepsTheHighestExposure(t *testing.T) {
	var records []Record
	for _, reason := range []string{"on hold", FailedReason{"step", "no", 3}.String(), FailedReason{"step", strings.Repeat("x", 9000), 1}.String()} {
		for _, exposure := range []Exposure{NotSent, Expirable, MaybeSent} {
			r := Record{Entry: ports.Entry{Entry: cluster.Entry{State: cluster.EntryHeld, Reason: reason}}}
			if r.Expose(exposure); r.Exposure() != exposure {
				t.Errorf("%.20q has the exposure %d, want %d", reason, r.Exposure(), exposure)
			}
			records = append(records, r)
		}
	}
	for _, a := range records {
		for _, b := range records {
			merged, underWay := a, Record{}
			merged.Merge(&b)
			underWay.Merge(&b)
			before, _ := ParseReason(a.Reason)
			after, _ := ParseReason(merged.Reason)
			if merged.Exposure() != max(a.Exposure(), b.Exposure()) || after.Attempts != before.Attempts || underWay.Exposure() < b.Exposure() {
				t.Errorf("%d and %d give %d, and %.40q", a.Exposure(), b.Exposure(), merged.Exposure(), merged.Reason)
			}
		}
	}
}

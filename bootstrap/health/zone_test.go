package health

import (
	"strings"
	"testing"
	"time"
)

func TestZones(t *testing.T) {
	in := func(node string, hours int) Report {
		return Report{Node: node, Zone: ZoneOf(time.Unix(0, 0).In(time.FixedZone(node, hours*3600)))}
	}
	if got := zones([]Report{in("a", 1), {Node: "older"}, in("b", 1)}); got != nil {
		t.Errorf("equal offsets: %+v", got)
	}
	if got := zones([]Report{in("b", 1), in("a", 0)}); len(got) != 1 || !strings.HasSuffix(got[0].Text, "a has UTC+00:00, b has UTC+01:00") {
		t.Errorf("different offsets: %+v", got)
	}
}

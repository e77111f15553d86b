package health

import (
	"strings"
	"testing"
	"time"
)

func TestNodesThatDisagreeOnALevel(t *testing.T) {
	own := Report{Node: "a", Uptime: time.Hour, Levels: Levels{Cluster: "0.6", Assumed: "0.6"}}
	for name, c := range map[string]struct {
		other  Levels
		uptime time.Duration
		want   string
	}{
		"equal":                  {own.Levels, time.Hour, ""},
		"an older node":          {Levels{}, time.Hour, ""},
		"a worker":               {Levels{Assumed: "0.6"}, time.Hour, ""},
		"a node that starts":     {Levels{Cluster: "0.6", Assumed: "0.3"}, time.Second, ""},
		"no property":            {Levels{Cluster: "none"}, time.Hour, "cluster.compatibility: a has 0.6, b has none"},
		"another level of files": {Levels{Cluster: "0.5", Assumed: "0.3"}, time.Hour, "on the node: a has 0.6, b has 0.3"},
	} {
		reasons := levels([]Report{own, {Node: "b", Uptime: c.uptime, Levels: c.other}})
		if (len(reasons) == 0) != (c.want == "") || len(reasons) > 0 && !strings.HasSuffix(reasons[0].Text, c.want) {
			t.Errorf("%s: %+v", name, reasons)
		}
	}
}

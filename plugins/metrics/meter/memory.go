package meter

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// memoryMetrics are those of the memory budget. The node reports them among its figures, ahead of those of metric processors.
func memoryMetrics(s *controlv1.StatusResponse) (out []prometheus.Metric) {
	for name, help := range map[string]string{
		"memory_limit_bytes":        "The memory that the node and its plugins may use.",
		"memory_budget_bytes":       "How much message content may be in flight.",
		"memory_budget_used_bytes":  "How much message content is in flight.",
		"memory_budget_waiting":     "The messages that wait for room in the memory budget.",
		"memory_budget_waits_total": "How often a message has had to wait for room in the memory budget.",
	} {
		i := slices.IndexFunc(s.GetFigures(), func(f *controlv1.Figure) bool { return f.GetName() == "understudy_"+name })
		if i < 0 {
			continue
		}
		if metric, err := figure(s.GetFigures()[i], desc(name, help), nil); err == nil {
			out = append(out, metric)
		}
	}
	return out
}

package meter

import (
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func TestHealthMetrics(t *testing.T) {
	t.Parallel()
	stalled := &controlv1.HealthReason{Code: "stalled", Level: "failing", Workflow: "orders"}
	status := &controlv1.StatusResponse{NodeId: "a", Health: &controlv1.Health{
		Verdict: "failing", TurnedAway: 9, Reasons: []*controlv1.HealthReason{stalled, stalled},
		Workflows: []*controlv1.WorkflowHealth{{Id: "orders", Backlog: new(int64(49)), StalledNanos: 65e9, Filtered: 7}, {Id: "web", TurnedAway: 3}},
		Disks:     []*controlv1.DiskHealth{{Node: "b", FreeBytes: 1}, {Node: "a", FreeBytes: 2}},
	}}
	for leads, want := range map[bool]map[string][]float64{
		true: {
			"health": {2}, "health_reason": {2}, "backlog_messages": {49}, "workflow_stalled_seconds": {65, 0}, "disk_free_bytes": {2},
			"messages_filtered_total": {7, 0}, "requests_turned_away_total": {9, 0, 3},
		},
		false: {"health": {2}, "health_reason": {2}, "backlog_messages": nil, "workflow_stalled_seconds": nil, "disk_free_bytes": {2}},
	} {
		registry := prometheus.NewRegistry()
		registry.MustRegister(prometheus.CollectorFunc(func(to chan<- prometheus.Metric) {
			for _, m := range healthMetrics(status, leads) {
				to <- m
			}
		}))
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		got := map[string][]float64{}
		for _, family := range families {
			name := strings.TrimPrefix(family.GetName(), "understudy_")
			for _, m := range family.GetMetric() {
				got[name] = append(got[name], m.GetGauge().GetValue()+m.GetCounter().GetValue())
			}
		}
		for name, values := range want {
			if !slices.Equal(got[name], values) {
				t.Errorf("master %v: %s is %v, want %v", leads, name, got[name], values)
			}
		}
	}
}

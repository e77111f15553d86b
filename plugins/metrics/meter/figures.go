package meter

import (
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// reserved lists the name prefixes that users' metrics may not have.
var reserved = []string{"understudy_", "go_", "process_", "promhttp_"}

// figures exports the values of metric processors under their configured names. It omits any that Prometheus would refuse, because that
// would fail the whole scrape.
func figures(s *controlv1.StatusResponse) []prometheus.Metric {
	var out []prometheus.Metric
	kinds := map[string]string{}
	for _, f := range s.GetFigures() {
		name := f.GetName()
		if slices.ContainsFunc(reserved, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			continue
		}
		if kind, known := kinds[name]; known && kind != f.GetKind() {
			continue
		}
		keys := slices.Sorted(maps.Keys(f.GetLabels()))
		values := make([]string, len(keys))
		for i, key := range keys {
			values[i] = f.GetLabels()[key]
		}
		metric, err := figure(f, prometheus.NewDesc(name, "The value of a metric processor.", keys, nil), values)
		if err != nil {
			continue
		}
		kinds[name] = f.GetKind()
		out = append(out, metric)
	}
	return out
}

func figure(f *controlv1.Figure, desc *prometheus.Desc, values []string) (prometheus.Metric, error) {
	switch f.GetKind() {
	case "counter":
		return prometheus.NewConstMetric(desc, prometheus.CounterValue, f.GetValue(), values...)
	case "timer":
		return prometheus.NewConstSummary(desc, f.GetCount(), f.GetValue(), nil, values...)
	}
	return prometheus.NewConstMetric(desc, prometheus.GaugeValue, f.GetValue(), values...)
}

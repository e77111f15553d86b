package meter

import (
	"github.com/prometheus/client_golang/prometheus"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

var (
	componentLabels = []string{"workflow", "component", "type", "name"}

	stepsTotal   = desc("steps_total", "Finished steps of messages.", componentLabels...)
	stepsFailed  = desc("steps_failed_total", "Steps that failed.", componentLabels...)
	stepAverage  = desc("step_recent_average_seconds", "Average duration of the last 100 steps.", componentLabels...)
	stepDuration = desc("step_duration_seconds", "How long steps took.", componentLabels...)

	// Nested steps have metrics of their own, because a sum over those above would count their time twice.
	nestedTotal    = desc("steps_nested_total", "Finished steps inside other steps.", componentLabels...)
	nestedFailed   = desc("steps_failed_nested_total", "Steps inside other steps that failed.", componentLabels...)
	nestedDuration = desc("step_duration_seconds_sum_nested_total", "The time spent in steps inside other steps.", componentLabels...)

	eventsDelivered = desc("step_events_delivered_total", "Step events that agents have taken, such as trace; this one needs none.")
	eventsDropped   = desc("step_events_dropped_total", "Step events that agents have missed.")
)

func stepMetrics(status *controlv1.StatusResponse) []prometheus.Metric {
	out := []prometheus.Metric{counter(eventsDelivered, status.GetStepEvents()), counter(eventsDropped, status.GetStepEventsDropped())}
	for _, s := range status.GetSteps() {
		labels := stepLabels(s)
		buckets := make(map[float64]uint64, len(s.GetBuckets()))
		for _, b := range s.GetBuckets() {
			buckets[seconds(b.GetMostNanos())] = b.GetCount()
		}
		out = append(out, counter(stepsTotal, s.GetCount(), labels...), counter(stepsFailed, s.GetFailed(), labels...),
			gauge(stepAverage, seconds(s.GetRecentAverageNanos()), labels...),
			prometheus.MustNewConstHistogram(stepDuration, s.GetCount(), seconds(s.GetTotalNanos()), buckets, labels...))
	}
	for _, s := range status.GetNestedSteps() {
		labels := stepLabels(s)
		out = append(out, counter(nestedTotal, s.GetCount(), labels...), counter(nestedFailed, s.GetFailed(), labels...),
			prometheus.MustNewConstMetric(nestedDuration, prometheus.CounterValue, seconds(s.GetTotalNanos()), labels...))
	}
	return out
}

func stepLabels(s *controlv1.StepTotals) []string {
	return []string{text(s.GetWorkflowId()), text(s.GetStepInstanceId()), text(s.GetStepType()), text(s.GetStepName())}
}

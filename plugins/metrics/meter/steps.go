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

	// A failure of a nested step may be caught, so it must not raise an alert on stepsFailed.
	nestedFailed = desc("nested_steps_failed_total", "Steps inside other steps that failed.", componentLabels...)

	eventsDelivered = desc("step_events_delivered_total", "Step events that agents have taken, such as trace; this one needs none.")
	eventsDropped   = desc("step_events_dropped_total", "Step events that agents have missed.")
)

func stepMetrics(status *controlv1.StatusResponse) []prometheus.Metric {
	out := []prometheus.Metric{counter(eventsDelivered, status.GetStepEvents()), counter(eventsDropped, status.GetStepEventsDropped())}
	for _, s := range status.GetSteps() {
		labels := stepLabels(s, s.GetStepType())
		out = append(out, counter(stepsTotal, s.GetCount(), labels...), counter(stepsFailed, s.GetFailed(), labels...),
			gauge(stepAverage, seconds(s.GetRecentAverageNanos()), labels...), durations(s, labels))
	}
	for _, s := range status.GetNestedSteps() {
		labels := stepLabels(s, "nested-"+s.GetStepType()) // so that a sum by type counts no time twice
		out = append(out, counter(nestedFailed, s.GetFailed(), labels...), durations(s, labels))
	}
	return out
}

func stepLabels(s *controlv1.StepTotals, stepType string) []string {
	return []string{text(s.GetWorkflowId()), text(s.GetStepInstanceId()), text(stepType), text(s.GetStepName())}
}

func durations(s *controlv1.StepTotals, labels []string) prometheus.Metric {
	buckets := make(map[float64]uint64, len(s.GetBuckets()))
	for _, b := range s.GetBuckets() {
		buckets[seconds(b.GetMostNanos())] = b.GetCount()
	}
	return prometheus.MustNewConstHistogram(stepDuration, s.GetCount(), seconds(s.GetTotalNanos()), buckets, labels...)
}

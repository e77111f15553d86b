package meter

import (
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

var (
	position           = desc("position", "The saved position of a consumer that polls: a number, or a time in seconds since 1970.", workflowLabels...)
	positionLag        = desc("position_lag_seconds", "For how long a complete poll has been due.", workflowLabels...)
	positionRemembered = desc("position_remembered_items", "Items above the position that are known to have been sent.", workflowLabels...)
)

func positionMetrics(p *controlv1.ReadPosition, labels []string) []prometheus.Metric {
	if p == nil {
		return nil
	}
	out := []prometheus.Metric{gauge(positionLag, seconds(p.GetLagNanos()), labels...), gauge(positionRemembered, float64(p.GetRemembered()), labels...)}
	if value, known := positionValue(p.GetValue()); known {
		out = append(out, gauge(position, value, labels...))
	}
	return out
}

// positionValue reads a time without an offset as UTC.
func positionValue(text string) (float64, bool) {
	if number, err := strconv.ParseFloat(text, 64); err == nil {
		return number, true
	}
	for _, offset := range []string{"Z07:00", "Z0700", "Z07", ""} {
		if at, err := time.Parse("2006-01-02T15:04:05"+offset, strings.Replace(text, " ", "T", 1)); err == nil {
			return float64(at.Unix()) + seconds(int64(at.Nanosecond())), true
		}
	}
	return 0, false
}

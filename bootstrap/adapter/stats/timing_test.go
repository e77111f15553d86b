package stats

import (
	"testing"
	"time"
)

func TestHistogramIsAccurate(t *testing.T) {
	for took := time.Duration(0); took < time.Hour; took += took/7 + 1 {
		var timing Timing
		timing.AddGroup(took, 3, 1)
		got := timing.Times()
		if got.Count != 3 || got.Errors != 1 || got.Total != took {
			t.Fatalf("%s: %+v", took, got)
		}
		for middle := range got.Histogram {
			if (time.Duration(middle) - took).Abs() > took/32 {
				t.Errorf("%s is counted as %s", took, time.Duration(middle))
			}
		}
	}
	var timing Timing
	if timing.Add(1000*time.Hour, false); timing.Times().Count != 1 {
		t.Error("a call beyond the last bucket is not counted")
	}
}

func TestIdleHasOnlyTheCurrentWaits(t *testing.T) {
	var idle Idle
	since := Now() - time.Hour
	idle.Add(3, since)
	if idle.Add(-1, since); idle.Total().Round(time.Hour) != 2*time.Hour {
		t.Errorf("two workers have waited %s", idle.Total())
	}
}

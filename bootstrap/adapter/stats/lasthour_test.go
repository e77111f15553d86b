package stats

import (
	"slices"
	"testing"
	"time"
)

func TestLastHour(t *testing.T) {
	start := time.Date(2026, 12, 23, 3, 0, 30, 0, time.UTC)
	at := func(minutes int) time.Time { return start.Add(time.Duration(minutes) * time.Minute) }
	var h lastHour
	h.begin(at(0))
	h.begin(at(1)) // it has begun
	h.add(at(0))
	h.add(at(0))
	h.add(at(2))
	if got, want := h.list(at(3)), []uint32{2, 0, 1, 0}; !slices.Equal(got, want) {
		t.Errorf("after 3 minutes: %v, want %v", got, want)
	}
	h.add(at(1)) // the clock was set back
	if got, want := h.list(at(3)), []uint32{2, 0, 1, 1}; !slices.Equal(got, want) {
		t.Errorf("after the clock was set back: %v, want %v", got, want)
	}
	h.add(at(61))
	got := h.list(at(61))
	if len(got) != 60 || got[0] != 1 || got[1] != 1 || got[59] != 1 {
		t.Errorf("after 61 minutes: %v", got)
	}
	if got := h.list(at(1000)); len(got) != 60 || slices.Max(got) != 0 {
		t.Errorf("after a long time without a message: %v", got)
	}
}

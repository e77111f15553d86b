package floor

import (
	"testing"
	"time"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// scanAt makes a scan of one batch, and returns the number of its messages.
func scanAt(t *testing.T, tracker *Tracker, now time.Time, positions ...string) int {
	t.Helper()
	batch := Batch{Last: true, Clock: now}
	for _, position := range positions {
		batch.Items = append(batch.Items, Item{Key: position, Position: parse(t, position)})
	}
	tracker.Begin(now)
	messages, err := tracker.Take(batch, now)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range messages {
		tracker.Accept(m)
	}
	tracker.Advance()
	return len(messages)
}

func TestAListThatEndsEarlyHidesNothing(t *testing.T) {
	tracker := NewTracker(State{}, time.Minute, 10)
	scanAt(t, tracker, noon, "1", "3")
	scanAt(t, tracker, noon.Add(time.Hour), "1")
	if got := tracker.State.Floor.Highest().String(); got != "1" {
		t.Errorf("the floor is at %s, so a late 2 is skipped", got)
	}
}

func TestAnEmptyListDoesNotForgetItemsAheadOfTheClock(t *testing.T) {
	const ahead = "2026-01-01 14:00:00"
	tracker := NewTracker(State{}, time.Minute, 2)
	if sent := scanAt(t, tracker, noon, ahead) + scanAt(t, tracker, noon) + scanAt(t, tracker, noon, ahead); sent != 1 {
		t.Errorf("the item was sent %d times", sent)
	}
}

func TestAClockThatFallsBehindTheFloorIsNoticedOnce(t *testing.T) {
	preset := parse(t, "2026-01-01T11:55:00Z")
	tracker, earlier := NewTracker(State{Floor: Cursor{Value: preset}, Preset: preset}, time.Minute, 2), noon.Add(-time.Hour)
	for i, step := range []struct {
		clock time.Time
		want  bool
	}{{earlier, false}, {noon, false}, {noon.Add(-time.Minute), false}, {earlier, true}, {earlier, false}} {
		if got := tracker.FallsBehindFloor(step.clock); got != step.want {
			t.Errorf("step %d: got %t", i, got)
		}
		scanAt(t, tracker, step.clock)
	}
}

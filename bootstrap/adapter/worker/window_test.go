package worker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestWindowFollowsThePaceOfItsWorkflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindow(1, 8)
		for i, round := range []struct {
			stay   time.Duration
			bytes  int64
			places int
		}{
			{2 * maxStay, 1, 1}, {maxStay / 2, 1, 1}, {maxStay / 2, 1, 2}, {maxStay / 2, 1, 4}, {maxStay / 2, 1, 8},
			{maxStay / 2, maxAutomaticBytes / 2, 2}, {maxStay / 2, 2 * maxAutomaticBytes, 1}, {2 * maxStay, 1, 8}, {maxStay / 2, 1, 1},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), round.stay)
			var tasks []*task
			for p := w.enter(ctx, round.bytes); p != nil; p = w.enter(ctx, round.bytes) {
				tasks = append(tasks, &task{place: p})
			}
			cancel()
			if w.leave(tasks...); len(tasks) != round.places {
				t.Errorf("round %d had %d places, want %d", i, len(tasks), round.places)
			}
		}
	})
}

// Package schedule makes a changed schedule count from its change. A consumer that makes up for a missed time would otherwise take the
// past times of the new schedule for missed ones.
package schedule

import (
	"context"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// saveTimeout bounds the write of the memo.
const saveTimeout = 5 * time.Second

// Written is a schedule with its text in the adapter file, including the time zone.
type Written struct {
	component.Schedule
	Text string
}

// Resume returns a schedule without its times before its last change, which it records in the mirror under the name of its owner. ctx is
// that of Consumer.Open. The schedule is returned as it is if it is not Written, or if there is no mirror.
func Resume(ctx context.Context, owner string, schedule component.Schedule) component.Schedule {
	written, isWritten := schedule.(Written)
	memory := ports.CallOf(ctx).Memory
	if !isWritten || memory == nil {
		return schedule
	}
	memo, now := "schedule/"+owner, time.Now().Round(0)
	stamp, text, known := strings.Cut(memory.Recall(memo), " ")
	changed, _ := time.Parse(time.RFC3339Nano, stamp) // zero for a schedule that is not known to have changed
	if known && text != written.Text || changed.After(now) {
		changed = now
	}
	if text != written.Text {
		ctx, cancel := context.WithTimeout(ctx, saveTimeout)
		defer cancel()
		_ = memory.Remember(ctx, memo, changed.UTC().Format(time.RFC3339Nano)+" "+written.Text) // the next Open tries again
	}
	return resumed{written.Schedule, changed}
}

type resumed struct {
	schedule component.Schedule
	changed  time.Time
}

// Next implements component.Schedule.
func (r resumed) Next(after time.Time) time.Time {
	if after.Before(r.changed) {
		after = r.changed.In(after.Location())
	}
	return r.schedule.Next(after)
}

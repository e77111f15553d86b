package cron

import (
	"time"

	"github.com/robfig/cron/v3"
)

// everyHour are the hours of a schedule that names them all.
const everyHour = 1<<24 - 1

// zoned is a schedule by the clocks of a time zone, which are set forward and back. Its ticks are the same from whatever time it is
// asked, so that all nodes have them. Next of cron.SpecSchedule has others there, and can miss a whole day that begins at 01:00.
type zoned struct {
	// shown has the times that clocks show, as times in UTC.
	shown cron.SpecSchedule
	zone  *time.Location
}

func newZoned(spec cron.SpecSchedule, zone *time.Location) zoned {
	spec.Location = time.UTC
	return zoned{shown: spec, zone: zone}
}

// Next implements cron.Schedule. It looks from one change of the clock to the next: between them the clock is ahead of UTC by the
// same time.
func (z zoned) Next(t time.Time) time.Time {
	for from := t.In(z.zone); ; {
		start, end := from.ZoneBounds()
		if !end.IsZero() && !end.After(from) { // so it is on the last day of a leap year: Go takes each for 365 days (go1.26, time.tzset)
			end = from.Add(24 * time.Hour)
		}
		next := z.unchanged(t, from, start)
		if next.IsZero() || end.IsZero() || next.Before(end) {
			return next.In(t.Location())
		}
		from = end
	}
}

// unchanged returns the first tick after t, and not before start, if clocks went on for ever as they do at from. At start they were
// set; a schedule for every hour takes no notice of that. Any other one passes over what they show for the second time, and does what
// they have left out as if they had not been set.
func (z zoned) unchanged(t, from, start time.Time) time.Time {
	_, ahead := from.Zone()
	if start.IsZero() {
		return z.tick(t, ahead)
	}
	after := later(t, start.Add(-time.Second))
	if z.shown.Hour&everyHour == everyHour {
		return z.tick(after, ahead)
	}
	_, before := start.Add(-time.Second).Zone()
	forward := time.Duration(ahead-before) * time.Second
	next := z.tick(later(after, start.Add(-forward-time.Second)), ahead)
	if leftOut := start.Add(forward); after.Before(leftOut) {
		if tick := z.tick(after, before); tick.Before(leftOut) && tick.Before(next) {
			return tick
		}
	}
	return next
}

// tick returns the first tick after t by a clock that is so many seconds ahead of UTC.
func (z zoned) tick(t time.Time, ahead int) time.Time {
	by := time.Duration(ahead) * time.Second
	next := z.shown.Next(t.UTC().Add(by))
	if next.IsZero() {
		return next
	}
	return next.Add(-by)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

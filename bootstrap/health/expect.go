package health

import (
	"cmp"
	"slices"
	"time"
)

// Expectation declares when a workflow expects messages. Exactly one of Every and Deadline is set.
//
// Each of the Days has a window from From to Until. If From is not before Until, the window begins on the previous day, so the zero values
// cover the whole day.
type Expectation struct {
	// Every is the longest time without a message. Only time within the windows counts.
	Every time.Duration
	// Deadline requires a message in each window, by Until.
	Deadline    bool
	From, Until TimeOfDay
	// Days are the days on which a window ends; empty for all.
	Days []time.Weekday
	// Zone is nil for UTC.
	Zone *time.Location
	// Filtered is set if a message meets the expectation by its arrival. Otherwise one must also be delivered.
	Filtered bool
	// Origin is empty for a workflow's own expectation. Otherwise it is the workflow that expects the messages, and passes them to this one
	// through queues. Silence is reported only there.
	Origin string
}

// TimeOfDay is a reading of the wall clock, in minutes after 00:00. As the end of a window, 0 is the midnight that ends the day.
type TimeOfDay int

const minutesPerDay = 24 * 60

// Arrival is what the cluster has recorded about the messages of a workflow with an Expectation.
type Arrival struct {
	// Since is when the recording began. Last is when the newest message arrived, or zero.
	Since time.Time `json:"since"`
	Last  time.Time `json:"last,omitzero"`
}

// Merge combines the records of two nodes.
func (a Arrival) Merge(b Arrival) Arrival {
	if a.Since.IsZero() || !b.Since.IsZero() && b.Since.Before(a.Since) {
		a.Since = b.Since
	}
	if b.Last.After(a.Last) {
		a.Last = b.Last
	}
	return a
}

// Missed reports whether a message is overdue, and since when. It remains overdue until a message arrives.
func (e *Expectation) Missed(a Arrival, now time.Time) (due time.Time, missed bool) {
	from := a.Last
	if from.IsZero() {
		from = a.Since
	}
	// Ten years bound the search if a clock was wrong.
	if earliest := now.AddDate(-10, 0, 0); from.Before(earliest) {
		from = earliest
	}
	year, month, day := from.In(cmp.Or(e.Zone, time.UTC)).Date()
	left := e.Every
	for date := time.Date(year, month, day, 0, 0, 0, 0, time.UTC); ; date = date.AddDate(0, 0, 1) {
		begin, end := e.window(date)
		switch {
		case begin.After(now):
			return time.Time{}, false
		case len(e.Days) > 0 && !slices.Contains(e.Days, date.Weekday()), !end.After(from):
		case e.Deadline:
			if a.Last.Before(begin) && end.After(a.Since) {
				return end, !now.Before(end)
			}
		default:
			if begin.Before(from) {
				begin = from
			}
			if end.Sub(begin) >= left {
				due = begin.Add(left)
				return due, now.After(due)
			}
			left -= end.Sub(begin)
		}
	}
}

// window returns the window that ends on a date, which is given as midnight in UTC.
func (e *Expectation) window(date time.Time) (begin, end time.Time) {
	from, until := e.From, cmp.Or(e.Until, minutesPerDay)
	if from >= until {
		from -= minutesPerDay
	}
	zone := cmp.Or(e.Zone, time.UTC)
	return firstReached(date.Add(time.Duration(from)*time.Minute), zone), firstReached(date.Add(time.Duration(until)*time.Minute), zone)
}

// firstReached returns the first instant at which the clocks of a zone show a reading or a later one. The reading is given as a time in
// UTC. time.Date leaves the result open for a reading that daylight saving time skips or repeats.
func firstReached(reading time.Time, zone *time.Location) time.Time {
	for t := reading.Add(-24 * time.Hour).In(zone); ; { // no zone is a day ahead of UTC
		_, offset := t.Zone()
		instant := reading.Add(-time.Duration(offset) * time.Second)
		if instant.Before(t) { // the clocks were put forward at t, past the reading
			return t
		}
		_, change := t.ZoneBounds()
		if !change.After(t) || instant.Before(change) {
			return instant
		}
		t = change
	}
}

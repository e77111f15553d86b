// Package calendar calculates with the wall clock of a time zone, as java.time and PostgreSQL do. Package time lets 31 January plus one
// month overflow into March, rounds in UTC, and does not specify its result where a zone skips or repeats an hour.
package calendar

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/rickb777/period"
)

const maxYear = 9999

var errRange = fmt.Errorf("the result is outside of the years 0 to %d", maxYear)

// Add adds the months and years of a period, then its days, and then its hours, minutes and seconds. A day that the month lacks becomes
// the last day of that month. A fraction of a day counts as hours.
func Add(t time.Time, p period.Period) (time.Time, error) {
	years, _ := p.YearsDecimal().Float64() // a decimal always has a nearest float
	months, _ := p.MonthsDecimal().Float64()
	days, _ := p.DaysIncWeeksDecimal().Float64()
	if months += 12 * years; months != math.Trunc(months) {
		return t, errors.New("a fraction of a month has no fixed length; write the duration in days")
	}
	days, fraction := math.Modf(days)
	clock, exact := p.OnlyHMS().Duration()
	if math.Abs(months) > 12*maxYear || math.Abs(days) > 366*maxYear {
		return t, errRange
	}
	if !exact || math.Abs(clockSeconds(p)) > time.Duration(math.MaxInt64).Seconds() {
		return t, errors.New("the hours, minutes and seconds of the duration are below a nanosecond or above 292 years")
	}
	if months != 0 || days != 0 {
		wall := wallClock(t)
		first := wall.AddDate(0, int(months), 1-wall.Day())
		lastDay := first.AddDate(0, 1, -1).Day()
		t = resolve(first.AddDate(0, 0, min(wall.Day(), lastDay)-1+int(days)), t)
	}
	t = t.Add(time.Duration(fraction * 24 * float64(time.Hour)).Round(time.Microsecond)).Add(clock)
	if t.Year() < 0 || t.Year() > maxYear {
		return t, errRange
	}
	return t, nil
}

// clockSeconds estimates the hours, minutes and seconds of a period, where a time.Duration could overflow.
func clockSeconds(p period.Period) float64 {
	return float64(p.Hours())*3600 + float64(p.Minutes())*60 + float64(p.Seconds())
}

// Round rounds the wall clock to a multiple of a duration, so that a day begins at the local midnight. A half is rounded up.
func Round(t time.Time, d time.Duration) (time.Time, error) {
	if d <= 0 {
		return t, errors.New("the duration must be positive")
	}
	return resolve(wallClock(t).Round(d), t), nil
}

// wallClock returns the time in UTC that has the same date and clock.
func wallClock(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// resolve is the inverse of wallClock, in the zone of origin. A clock that is repeated keeps the offset of origin if it can, and otherwise
// is the earlier one. A clock that is skipped moves on by the length of the gap.
func resolve(wall, origin time.Time) time.Time {
	const day = 24 * time.Hour
	zone := origin.Location()
	withOffsetOf := func(other time.Time) time.Time {
		_, offset := other.In(zone).Zone()
		return wall.Add(-time.Duration(offset) * time.Second).In(zone)
	}
	before := withOffsetOf(wall.Add(-day))
	for _, candidate := range []time.Time{withOffsetOf(origin), before, withOffsetOf(wall.Add(day))} {
		if wallClock(candidate).Equal(wall) {
			return candidate
		}
	}
	return before
}

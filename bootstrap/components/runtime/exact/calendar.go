package exact

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/rickb777/period"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/calendar"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
)

// This file has the results for dates and durations.

// zonedTimeOf is timeOf for a calculation on the wall clock. Text has an offset but no zone, although package time gives it the node's
// zone if that has the same offset.
func zonedTimeOf(value any) (time.Time, error) {
	t, err := timeOf(value)
	if _, isText := textOf(value); isText && t.Location() == time.Local {
		_, offset := t.Zone()
		t = t.In(time.FixedZone("", offset))
	}
	return t, err
}

func checkPeriod(arguments []any) error {
	_, err := period.Parse(bloblang.ValueToString(arguments[0]))
	return err
}

// addPeriod returns ts_add_iso8601, or with subtracts ts_sub_iso8601.
func addPeriod(subtracts bool) method {
	return func(target any, arguments []any) (any, error) {
		t, err := zonedTimeOf(target)
		p, invalid := period.Parse(bloblang.ValueToString(arguments[0]))
		if err != nil || invalid != nil {
			return nil, errUnaffected
		}
		if subtracts {
			p = p.Negate()
		}
		return calendar.Add(t, p)
	}
}

func roundTime(target any, arguments []any) (any, error) {
	t, err := zonedTimeOf(target)
	if err != nil {
		return nil, err
	}
	nanoseconds, _ := arguments[0].(int64)
	return calendar.Round(t, time.Duration(nanoseconds))
}

// requireFixedLength refuses the durations whose length Benthos would estimate, or that would overflow.
func requireFixedLength(target any, _ []any) (any, error) {
	text, _ := textOf(target)
	if math.Abs(secondsIn(text)) >= time.Duration(math.MaxInt64).Seconds() {
		return nil, errors.New("the duration is longer than 292 years; use ts_add_iso8601() instead")
	}
	p, invalid := period.Parse(text)
	if invalid == nil && (!p.YearsDecimal().IsZero() || !p.MonthsDecimal().IsZero()) {
		return nil, errors.New("months and years have no fixed length; use ts_add_iso8601() instead")
	}
	return nil, errUnaffected // the original reports an invalid duration
}

// compareTimes compares two operands of which one is a timestamp, and the other may be its text. Benthos compares their texts, which
// depend on the offset and on the number of decimal places. isTime is false if neither is a timestamp.
func compareTimes(a, b operand) (order int, isTime bool, err error) {
	_, timeA := a.value.(time.Time)
	_, timeB := b.value.(time.Time)
	if !timeA && !timeB || a.value == nil || b.value == nil {
		return 0, false, nil
	}
	var times [2]time.Time
	for i, o := range [...]operand{a, b} {
		if times[i], err = timeOf(o.value); err != nil || isNumber(o.value) {
			return 0, true, fmt.Errorf("%s is compared with a timestamp, but is none; convert it, for example with ts_parse()", o.source)
		}
	}
	return times[0].Compare(times[1]), true, nil
}

// requireTime prepares the target of a method of timestamps.
func requireTime(value any, source builtins.Target) (any, error) {
	t, err := timeOf(value)
	if _, isText := textOf(value); isText && err != nil {
		return nil, fmt.Errorf(`%s is not a timestamp such as 2026-03-31T08:30:00Z; parse it first, a date with ts_strptime("%%F")`, source)
	}
	if _, noNumber := fractionOf(value); noNumber != nil {
		return value, nil //nolint:nilerr // the method reports a value that is no time
	}
	const lastSecond = 253402300799 // of the year 9999
	if err == nil && t.Unix() > lastSecond {
		return nil, fmt.Errorf("%s is beyond the year 9999 as seconds since 1970; divide milliseconds by 1000", source)
	}
	return t, err
}

var (
	literalPattern = regexp.MustCompile(`^\(\s*(?:format:\s*)?"([^"\\]+)"\s*[,)]`)
	foreignYear    = regexp.MustCompile(`(?i)yyyy|%y`)
)

// hasForeignPattern reports whether a call formats a time by a literal pattern that is meant for another method.
func hasForeignPattern(name, arguments string) bool {
	literal := literalPattern.FindStringSubmatch(arguments)
	if literal == nil {
		return false
	}
	switch pattern := literal[1]; name {
	case "ts_format", "format_timestamp":
		other := time.Date(1999, time.November, 28, 9, 37, 48, 123456789, time.UTC) // differs from Go's layout in every field
		return foreignYear.MatchString(pattern) || other.Format(pattern) == pattern
	case "ts_strftime", "format_timestamp_strftime":
		return !strings.Contains(pattern, "%")
	}
	return false
}

func refusePattern(any, builtins.Target) (any, error) {
	return nil, errors.New(`the date pattern is of the wrong kind; write ts_format("2006-01-02"), ts_strftime("%Y-%m-%d") or ts_format_pattern("yyyy-MM-dd")`)
}

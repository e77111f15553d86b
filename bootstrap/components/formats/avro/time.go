package avro

import (
	"math/big"
	"strings"
	"time"
)

// clock converts between the text of a date or a time, and the units that Avro counts from midnight or from 1970.
type clock struct {
	layout string
	unit   time.Duration
}

const (
	day         = 24 * time.Hour
	layoutOfDay = "15:04:05.999999999"
	layoutLocal = time.DateOnly + "T" + layoutOfDay
	// firstSecond and lastSecond are the ends of the years 1 and 9999.
	firstSecond, lastSecond = -62135596800, 253402300799
)

// clocks has the logical types that are dates or times.
var clocks = map[string]clock{
	"date":                   {time.DateOnly, day},
	"time-millis":            {layoutOfDay, time.Millisecond},
	"time-micros":            {layoutOfDay, time.Microsecond},
	"timestamp-millis":       {time.RFC3339Nano, time.Millisecond},
	"timestamp-micros":       {time.RFC3339Nano, time.Microsecond},
	"timestamp-nanos":        {time.RFC3339Nano, time.Nanosecond},
	"local-timestamp-millis": {layoutLocal, time.Millisecond},
	"local-timestamp-micros": {layoutLocal, time.Microsecond},
	"local-timestamp-nanos":  {layoutLocal, time.Nanosecond},
}

// format returns the text for so many units. fits is false if the layout cannot express them.
func (c clock) format(units int64) (text string, fits bool) {
	var seconds, nanoseconds int64
	if c.unit == day {
		seconds = units * int64(day/time.Second) // a date has 32 bits
	} else {
		perSecond := int64(time.Second / c.unit)
		seconds, nanoseconds = units/perSecond, units%perSecond*int64(c.unit)
	}
	if nanoseconds < 0 {
		seconds, nanoseconds = seconds-1, nanoseconds+int64(time.Second)
	}
	first, last := int64(firstSecond), int64(lastSecond)
	if c.layout == layoutOfDay {
		first, last = 0, int64(day/time.Second)-1
	}
	if seconds < first || seconds > last {
		return "", false
	}
	return time.Unix(seconds, nanoseconds).UTC().Format(c.layout), true
}

// parse is the inverse of format. It does not round.
func (c clock) parse(text string) (int64, error) {
	if c.layout == layoutLocal {
		text = strings.TrimSuffix(text, "Z") // the sql components read a column without a zone so
	}
	at, err := time.Parse(c.layout, text)
	if err != nil {
		example := time.Date(2026, 3, 31, 14, 30, 0, 0, time.UTC).Format(c.layout)
		return 0, misfit("the string is no valid date or time of the form %s", example)
	}
	if c.layout == layoutOfDay {
		at = at.AddDate(1970, 0, 0)
	}
	units := big.NewInt(at.Unix())
	units.Mul(units, big.NewInt(int64(time.Second))).Add(units, big.NewInt(int64(at.Nanosecond())))
	_, rest := units.QuoRem(units, big.NewInt(int64(c.unit)), new(big.Int))
	switch {
	case rest.Sign() != 0, fractionDigits(text) > 9: // time.Parse drops what is finer than a nanosecond
		return 0, misfit("the time is finer than the %s of its type; round it in a mapping, as with ts_round", c.unit)
	case !units.IsInt64():
		return 0, misfit("the time is outside of the range of its type")
	}
	return units.Int64(), nil
}

// fractionDigits counts the decimal places of the seconds, without zeros at their end.
func fractionDigits(text string) int {
	point := strings.IndexAny(text, ".,")
	if point < 0 {
		return 0
	}
	fraction := text[point+1:]
	if zone := strings.IndexAny(fraction, "Z+-"); zone >= 0 {
		fraction = fraction[:zone]
	}
	return len(strings.TrimRight(fraction, "0"))
}

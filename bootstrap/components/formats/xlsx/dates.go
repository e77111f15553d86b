package xlsx

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// A workbook stores a date as a number of days. Only the format of its cell distinguishes it from other numbers.

// numberKind is what a format shows.
type numberKind uint8

const (
	kindPlain numberKind = iota
	kindDate
	kindDateTime
	kindTime
	kindDuration
	// kindDateOrTime is a date in some languages, and a time in others.
	kindDateOrTime
)

// kindOfBuiltin knows the formats that a workbook names only by their number, including those for East Asia and Thailand.
func kindOfBuiltin(id int) numberKind {
	within := func(from, to int) bool { return id >= from && id <= to }
	switch {
	case id == 22, id == 77:
		return kindDateTime
	case id == 46, id == 79:
		return kindDuration
	case id == 34, id == 35, id == 52, id == 53, id == 55, id == 56:
		return kindDateOrTime
	case within(18, 21), id == 32, id == 33, id == 45, id == 47, within(75, 80):
		return kindTime
	case within(14, 17), within(27, 36), within(50, 58), within(71, 81):
		return kindDate
	}
	return kindPlain
}

var (
	// literals are the pieces of a format that are shown as they are, and the words whose letters mean nothing by themselves.
	literals = regexp.MustCompile(`"[^"]*"|[\\_*].|general|standard|e[+-]`)
	elapsed  = regexp.MustCompile(`\[(h+|m+|s+)\]`)
	// brackets hold colours, conditions, currencies and languages.
	brackets = regexp.MustCompile(`\[[^\]]*\]`)
	// exceptions are first sections such as [=0]""; that show a fixed text for some values. They have lost their literals.
	exceptions = regexp.MustCompile(`^(?:(?:\[[a-z]+\d*\])?\[[<=>][^\]]*\](?:\[[a-z]+\d*\])?[ -]*;)+`)
	// fractionOfSecond has the only zeros in the format of a time.
	fractionOfSecond = regexp.MustCompile(`s[.,]0+`)
)

// kindOfCode classifies a format such as dd.mm.yyyy by the first section that shows the value.
func kindOfCode(code string) numberKind {
	code, _, _ = strings.Cut(exceptions.ReplaceAllString(literals.ReplaceAllString(strings.ToLower(code), ""), ""), ";")
	if elapsed.MatchString(code) {
		return kindDuration
	}
	code = fractionOfSecond.ReplaceAllString(brackets.ReplaceAllString(code, ""), "s")
	clock := strings.ContainsAny(code, "hs")
	switch day := strings.ContainsAny(code, "dy"); {
	case strings.ContainsAny(code, "0#?"): // a number with a unit that is not quoted
		return kindPlain
	case day && clock:
		return kindDateTime
	case clock:
		return kindTime
	case day || strings.Contains(code, "m"):
		return kindDate
	}
	return kindPlain
}

// calendar is how a workbook counts days.
type calendar struct {
	from1904 bool
	// libreOffice is set if that program has saved the workbook.
	libreOffice bool
}

const (
	dayMillis = 24 * 60 * 60 * 1000
	// march1900 is the first day from which all programs agree. Excel counts a 29 February before it, which did not exist.
	march1900 = 61
	// maxDays is more than the days from the year 1 to 9999.
	maxDays = 4e6
)

// The layouts of the results.
const dateLayout, timeLayout, dateTimeLayout = "2006-01-02", "15:04:05.999", "2006-01-02T15:04:05.999"

func (c calendar) epoch() time.Time {
	if c.from1904 {
		return time.Date(1904, time.January, 1, 0, 0, 0, 0, time.UTC)
	}
	return time.Date(1899, time.December, 30, 0, 0, 0, 0, time.UTC)
}

// format returns ISO 8601 text, to the millisecond. It includes a day or a time that the cell has but does not show.
func (c calendar) format(days float64, shown numberKind) (string, error) {
	if math.Abs(days) > maxDays {
		return "", noDate(days)
	}
	millis := int64(math.Round(days * dayMillis))
	switch {
	case shown == kindDuration:
		return formatDuration(millis), nil
	case (shown == kindTime || shown == kindDateOrTime) && millis >= 0 && millis < dayMillis:
		return time.UnixMilli(millis).UTC().Format(timeLayout), nil
	case shown == kindTime && millis < march1900*dayMillis: // a difference or a sum of times
		return formatDuration(millis), nil
	case c.from1904 || millis < 0 || millis >= march1900*dayMillis:
	case c.libreOffice:
		return "", fmt.Errorf("has a date before March 1900 (day %v), which Excel and LibreOffice read differently: have it written as text", days)
	case millis < dayMillis || millis >= (march1900-1)*dayMillis:
		return "", noDate(days)
	default:
		millis += dayMillis
	}
	at := time.UnixMilli(c.epoch().UnixMilli() + millis).UTC()
	if at.Year() < 1 || at.Year() > 9999 {
		return "", noDate(days)
	}
	return formatDate(at, shown), nil
}

func formatDate(at time.Time, shown numberKind) string {
	if shown != kindDateTime && shown != kindTime && at.UnixMilli()%dayMillis == 0 {
		return at.Format(dateLayout)
	}
	return at.Format(dateTimeLayout)
}

// formatISO gives a date or a time that is stored as text the form that it would have as a number. Anything else, such as a timestamp
// with a zone, stays as it is.
func formatISO(stored string, shown numberKind) string {
	for _, layout := range []string{dateLayout, dateTimeLayout} {
		if at, err := time.Parse(layout, stored); err == nil {
			return formatDate(at.Round(time.Millisecond), shown)
		}
	}
	if at, err := time.Parse(timeLayout, strings.TrimPrefix(stored, "T")); err == nil && at.Round(time.Millisecond).Day() == at.Day() {
		return at.Round(time.Millisecond).Format(timeLayout)
	}
	return stored
}

func noDate(days float64) error {
	return fmt.Errorf("is formatted as a date, but its number %s is no day of the calendar: correct the value or the format",
		strconv.FormatFloat(days, 'f', -1, 64))
}

func formatDuration(millis int64) string {
	sign := ""
	if millis < 0 {
		sign, millis = "-", -millis
	}
	return fmt.Sprintf("%sPT%dH%dM%gS", sign, millis/3_600_000, millis/60_000%60, float64(millis%60_000)/1000)
}

// parseDate returns the number of days for a date, or for a date with a time, as format writes them. A space may stand for the T.
func parseDate(text string) (days float64, shown numberKind, err error) {
	shown = kindDate
	at, err := time.Parse(dateLayout, text)
	if err != nil {
		shown = kindDateTime
		at, err = time.Parse(dateTimeLayout, strings.Replace(text, " ", "T", 1))
	}
	millis := at.UnixMilli() - calendar{}.epoch().UnixMilli()
	switch {
	case err != nil:
		return 0, shown, fmt.Errorf(`%.60q is not a date such as 2026-03-31 or 2026-03-31T08:30:00; a workbook has no time zones, so convert `+
			`a timestamp with ts_strftime("%%FT%%T", "Europe/Berlin")`, text)
	case millis < march1900*dayMillis:
		return 0, shown, fmt.Errorf("%q is before March 1900, where spreadsheets disagree: remove the column from dates", text)
	case at.Nanosecond()%int(time.Millisecond) != 0:
		return 0, shown, fmt.Errorf("%q is finer than the millisecond that a workbook keeps: round it", text)
	}
	return float64(millis) / dayMillis, shown, nil
}

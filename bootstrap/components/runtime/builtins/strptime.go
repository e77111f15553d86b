package builtins

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/itchyny/timefmt-go"
	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

// maxUnixSeconds is the largest value of %s. A larger one is in milliseconds, or in a smaller unit.
const maxUnixSeconds = 9_999_999_999

var (
	secondsBeforeFraction = regexp.MustCompile(`(\d{10})\d`)
	offsetDirective       = regexp.MustCompile(`%:*z`)
	fullYearDirective     = regexp.MustCompile(`%[YFG]`)
)

// newStrptime returns the constructor of ts_strptime, or with asText that of its older form, which returns RFC 3339.
func newStrptime(asText bool) bloblang.MethodConstructorV2 {
	return func(args *bloblang.ParsedParams) (bloblang.Method, error) {
		format, err := args.GetString("format")
		format = withCalendarYear(format)
		hasOffset := offsetDirective.MatchString(strings.ReplaceAll(format, "%%", ""))
		return bloblang.StringMethod(func(text string) (any, error) {
			text, format := separateFraction(text, format)
			parsed, err := strptime(text, format)
			day := parsed.Day()
			if err == nil && !hasOffset {
				parsed, err = resolveZone(parsed)
			}
			switch {
			case err != nil:
				return nil, err
			case hasShortYear(text, format, parsed.Year()):
				return nil, fmt.Errorf("failed to parse %q with %q: the year has less than four digits; use %%y for two", text, format)
			case day <= 3 && overflowsMonth(text, format):
				return nil, fmt.Errorf("failed to parse %q with %q: the month has no such day", text, format)
			case asText:
				return parsed.Format(time.RFC3339Nano), nil
			}
			return parsed, nil
		}), err
	}
}

// strptime corrects or refuses the times that timefmt misreads. It finds them as overflowsMonth does, by parsing again with one field replaced.
func strptime(text, format string) (time.Time, error) {
	parsed, err := timefmt.ParseInLocation(text, format, time.UTC)
	if err != nil {
		return parsed, err
	}
	with := func(directive, value string) time.Time {
		t, _ := timefmt.ParseInLocation(text+"|"+value, format+"|"+directive, time.UTC) // both halves are valid
		return t
	}
	isoYear := func(t time.Time) int { year, _ := t.ISOWeek(); return year }
	switch {
	case hasDirective(format, "%s") && max(parsed.Unix(), -parsed.Unix()) > maxUnixSeconds:
		return parsed, fmt.Errorf("failed to parse %q with %q: the seconds have more than ten digits; use %%s%%f for milliseconds", text, format)
	case parsed.Year() < 0: // a hyphen was read as a sign
		return parsed, fmt.Errorf("failed to parse %q with %q: the year is negative", text, format)
	case hasDirective(format, "%j") && with("%H", "0").Year() != with("%j", "1").Year():
		return parsed, fmt.Errorf("failed to parse %q with %q: the year has no such day", text, format)
	case hasDirective(format, "%V") && isoYear(with("%H", "0")) != isoYear(with("%V", "1")):
		return parsed, fmt.Errorf("failed to parse %q with %q: the year has no such week", text, format)
	case hasDirective(format, "%p", "%P") && contradictsAM(text, format):
		return parsed, fmt.Errorf("failed to parse %q with %q: the hour contradicts AM; use %%I for hours from 1 to 12", text, format)
	}
	return parsed, nil
}

func hasDirective(format string, directives ...string) bool {
	format = strings.ReplaceAll(format, "%%", "")
	return slices.ContainsFunc(directives, func(directive string) bool { return strings.Contains(format, directive) })
}

// withCalendarYear replaces the year of the ISO week by that of the calendar, unless a week gives the date. timefmt refuses %G-%m-%d.
func withCalendarYear(format string) string {
	if hasDirective(format, "%V") && !hasDirective(format, "%d", "%e", "%F", "%D") {
		return format
	}
	return strings.NewReplacer("%%", "%%", "%G", "%Y", "%g", "%y").Replace(format)
}

// separateFraction puts a point between the ten digits of %s and those of %f, because timefmt would read them all as seconds.
func separateFraction(text, format string) (separatedText, separatedFormat string) {
	if !hasDirective(format, "%s%f") {
		return text, format
	}
	digits := secondsBeforeFraction.FindStringSubmatchIndex(text)
	if digits == nil {
		return text, format
	}
	return text[:digits[3]] + "." + text[digits[3]:], strings.Replace(format, "%s%f", "%s.%f", 1)
}

// contradictsAM reports whether a text has AM and an hour from 12 to 23, from which timefmt subtracts 12.
func contradictsAM(text, format string) bool {
	return slices.ContainsFunc([]string{"AM", "am", "Am", "aM"}, func(am string) bool {
		literal := strings.NewReplacer("%%", "%%", "%p", am, "%P", am).Replace(format)
		written, err := timefmt.Parse(text+"|0", literal+"|%S") // without a leap second
		return err == nil && written.Hour() >= 12
	})
}

// hasShortYear reports whether timefmt has read a year such as 26 for a directive that stands for four digits.
func hasShortYear(text, format string, year int) bool {
	return year < 1000 && fullYearDirective.MatchString(format) && !strings.Contains(text, fmt.Sprintf("%04d", year))
}

// overflowsMonth reports whether timefmt has moved a day that its month lacks into the next month. It does not return the day that it has
// read, but the last of two equal directives counts: so the text is parsed again as a day of January, which has all days. The second is
// replaced too, because a leap second rightly leads into the next day.
func overflowsMonth(text, format string) bool {
	inMonth, err := timefmt.Parse(text+"|0", format+"|%S")
	if err != nil {
		return false
	}
	inJanuary, err := timefmt.Parse(text+"|0|1", format+"|%S|%m")
	return err == nil && inJanuary.Day() != inMonth.Day()
}

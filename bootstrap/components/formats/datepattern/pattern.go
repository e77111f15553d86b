// Package datepattern formats and parses times by patterns such as yyyy-MM-dd'T'HH:mm:ssXXX, as Java's SimpleDateFormat defines them.
// Names are English, and the calendar is Gregorian.
package datepattern

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Pattern is a compiled pattern.
type Pattern []field

// field is a letter and how often it is repeated or, if letter is 0, a text.
type field struct {
	letter byte
	width  int
	text   string
	// british selects the names Sept, am and pm.
	british bool
}

const letters = "yMdDEuaHkKhmsSZX"

// Compile parses a pattern.
func Compile(source string) (pattern Pattern, err error) {
	quoted := false
	for i := 0; i < len(source); i++ {
		switch c := source[i]; {
		case strings.HasPrefix(source[i:], "''"):
			pattern, i = append(pattern, field{text: "'"}), i+1
		case c == '\'':
			quoted = !quoted
		case quoted || c|0x20 < 'a' || c|0x20 > 'z':
			pattern = append(pattern, field{text: source[i : i+1]})
		default:
			width := len(source[i:]) - len(strings.TrimLeft(source[i:], source[i:i+1]))
			if strings.IndexByte(letters, c) < 0 || c == 'X' && width > 3 {
				return nil, fmt.Errorf("date pattern %q: %s is not supported; the letters are %s", source, source[i:i+width], letters)
			}
			pattern, i = append(pattern, field{letter: c, width: width}), i+width-1
		}
	}
	if quoted {
		return nil, fmt.Errorf("date pattern %q: a quote is not closed", source)
	}
	return pattern, nil
}

// In returns the pattern with the names of a language, as Java 17 has them.
func (p Pattern) In(language string) (Pattern, error) {
	if language != "en" && language != "en-US" && language != "en-GB" {
		return nil, fmt.Errorf("dates in the language %s are not supported; the languages are en, en-US and en-GB", language)
	}
	p = slices.Clone(p)
	for i := range p {
		p[i].british = language == "en-GB"
	}
	return p, nil
}

// HasNames reports whether the pattern has a part that depends on the language.
func (p Pattern) HasNames() bool {
	for _, f := range p {
		if f.letter == 'E' || f.letter == 'a' || f.letter == 'M' && f.width > 2 {
			return true
		}
	}
	return false
}

var fixedZone = regexp.MustCompile(`^GMT([-+])([01]?\d|2[0-3])(?::?([0-5]\d))?$`)

// Zone returns the zone with a name such as Europe/Berlin, UTC, GMT+02:00 or Local.
func Zone(name string) (*time.Location, error) {
	if groups := fixedZone.FindStringSubmatch(name); groups != nil {
		return time.FixedZone(name, offsetSeconds(groups[1], groups[2], groups[3])), nil
	}
	return time.LoadLocation(name)
}

func offsetSeconds(sign, hours, minutes string) int {
	h, _ := strconv.Atoi(sign + hours) // the callers pass digits, or nothing for 0
	m, _ := strconv.Atoi(sign + minutes)
	return h*3600 + m*60
}

// numeric reports whether a field is written in digits.
func (f field) numeric() bool {
	return f.letter != 0 && strings.IndexByte("EaZX", f.letter) < 0 && (f.letter != 'M' || f.width <= 2)
}

// numberOf returns the value of a field.
func numberOf(letter byte, t time.Time) int {
	switch letter {
	case 'y':
		return t.Year()
	case 'M':
		return int(t.Month())
	case 'd':
		return t.Day()
	case 'D':
		return t.YearDay()
	case 'E', 'u':
		return (int(t.Weekday())+6)%7 + 1
	case 'a':
		return t.Hour() / 12
	case 'H':
		return t.Hour()
	case 'k':
		return (t.Hour()+23)%24 + 1
	case 'K':
		return t.Hour() % 12
	case 'h':
		return (t.Hour()+11)%12 + 1
	case 'm':
		return t.Minute()
	case 's':
		return t.Second()
	}
	return t.Nanosecond() / int(time.Millisecond)
}

// Format writes a time in its zone.
func (p Pattern) Format(t time.Time) string {
	var out []byte
	for _, f := range p {
		switch {
		case f.letter == 0:
			out = append(out, f.text...)
		case f.letter == 'y' && f.width == 2:
			out = t.AppendFormat(out, "06")
		case f.british && f.letter == 'a':
			out = t.AppendFormat(out, "pm")
		case f.british && f.letter == 'M' && f.width == 3 && t.Month() == time.September:
			out = append(out, "Sept"...)
		case f.numeric():
			out = fmt.Appendf(out, "%0*d", f.width, numberOf(f.letter, t))
		default:
			out = t.AppendFormat(out, map[byte][4]string{
				'M': {2: "Jan", 3: "January"}, 'E': {"Mon", "Mon", "Mon", "Monday"}, 'a': {"PM", "PM", "PM", "PM"},
				'Z': {"-0700", "-0700", "-0700", "-0700"}, 'X': {"Z07", "Z0700", "Z07:00"},
			}[f.letter][min(f.width, 4)-1])
		}
	}
	return string(out)
}

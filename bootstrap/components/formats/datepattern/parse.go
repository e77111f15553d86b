package datepattern

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// firstYear is the first year that is Gregorian in every implementation. It also catches a year of two digits where four are expected.
const firstYear = 1583

var (
	generalZone = regexp.MustCompile(`^(?:([-+])([01]\d|2[0-3])([0-5]\d)|(?:GMT|UTC)(?: ?([-+])(2[0-3]|[01]?\d)(?::?([0-5]\d))?)?)`)
	isoZones    = [3]*regexp.Regexp{
		regexp.MustCompile(`^(?:Z|([-+])([01]\d|2[0-3])(?::?([0-5]\d))?)`),
		regexp.MustCompile(`^(?:Z|([-+])([01]\d|2[0-3])([0-5]\d))`),
		regexp.MustCompile(`^(?:Z|([-+])([01]\d|2[0-3]):([0-5]\d))`),
	}
	// moreOffset matches the rest of an offset that was read only in part.
	moreOffset = regexp.MustCompile(`^(?::| ?[-+−] ?)?\d`)
)

// reading is the state of one Parse.
type reading struct {
	rest   string
	values map[byte]int
	zone   *time.Location
	// shortYear is set if the year has two digits.
	shortYear bool
}

// Parse reads a time from the start of a text, and ignores what follows unless that would change the time; see OtherZoneError.
// now gives the zone of a text without an offset, and the century of a year with two digits.
// Missing fields are those of 1 January 1970, 00:00.
func (p Pattern) Parse(text string, now time.Time) (time.Time, error) {
	r, matches := p.read(text, now.Location())
	if !matches {
		return time.Time{}, fmt.Errorf("%.60q does not match the date pattern at %.20q", text, r.rest)
	}
	if r.shortYear {
		earliest := now.AddDate(-80, 0, 0)
		r.values['y'] += earliest.Year() / 100 * 100
		if r.time().Before(earliest) {
			r.values['y'] += 100
		}
	}
	t := r.time()
	if t.Year() < firstYear || t.Year() > 9999 {
		return time.Time{}, fmt.Errorf("%.60q is in the year %d, but must be between %d and 9999", text, t.Year(), firstYear)
	}
	for letter, value := range r.values {
		if numberOf(letter, t) != value {
			return time.Time{}, fmt.Errorf("%.60q is not a time that exists in the zone %s", text, r.zone)
		}
	}
	if p.has("ZX") && p[len(p)-1:].has("ZX") && moreOffset.MatchString(r.rest) {
		return time.Time{}, fmt.Errorf("%.60q does not match the date pattern at %.20q", text, r.rest)
	}
	if !p.HasTime() {
		return t, nil
	}
	return p.checkRest(t, text, r.rest)
}

// read consumes the fields up to the first that does not match.
func (p Pattern) read(text string, zone *time.Location) (r *reading, matches bool) {
	r = &reading{rest: text, values: map[byte]int{}, zone: zone}
	for i, f := range p {
		if !r.read(f, i+1 < len(p) && p[i+1].numeric()) {
			return r, false
		}
	}
	return r, true
}

// has reports whether the pattern has one of some letters.
func (p Pattern) has(letters string) bool {
	return slices.ContainsFunc(p, func(f field) bool { return strings.IndexByte(letters, f.letter) >= 0 })
}

// read consumes one field. A number directly before another one has exactly the width of its field.
func (r *reading) read(f field, beforeNumber bool) (found bool) {
	if f.letter == 0 {
		r.rest, found = strings.CutPrefix(r.rest, f.text)
		return found
	}
	switch f.letter {
	case 'Z', 'X':
		pattern := generalZone
		if f.letter == 'X' {
			pattern = isoZones[f.width-1]
		}
		r.rest = strings.TrimLeft(r.rest, " \t")
		groups := pattern.FindStringSubmatch(r.rest)
		if groups == nil {
			return false
		}
		g := make([]string, 7) // a pattern may have fewer groups
		copy(g, groups)
		r.zone, r.rest = time.FixedZone(g[0], offsetSeconds(g[1]+g[4], g[2]+g[5], g[3]+g[6])), r.rest[len(g[0]):]
		return true
	case 'a':
		return r.name('a', 0, "AM", "PM")
	case 'E':
		return r.name('E', 1, "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")
	}
	if !f.numeric() {
		if head := strings.ToLower(r.rest[:min(len(r.rest), len("septe"))]); f.british && strings.HasPrefix(head, "sept") && head != "septe" {
			return r.name('M', int(time.September), "Sept")
		}
		return r.name('M', 1, "January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November", "December")
	}
	text := strings.TrimLeft(r.rest, " \t")
	length := len(text) - len(strings.TrimLeft(text, "0123456789"))
	if beforeNumber {
		length = min(length, f.width-(len(r.rest)-len(text)))
	}
	value, err := strconv.ParseInt(text[:max(length, 0)], 10, 32)
	if err != nil {
		return false
	}
	r.shortYear = r.shortYear || f.letter == 'y' && f.width <= 2 && length == 2
	r.values[f.letter], r.rest = int(value), text[length:]
	return true
}

// name consumes a name or its first three letters.
func (r *reading) name(letter byte, first int, names ...string) bool {
	for i, full := range names {
		for _, name := range []string{full, full[:min(len(full), 3)]} {
			if len(r.rest) >= len(name) && strings.EqualFold(r.rest[:len(name)], name) {
				r.values[letter], r.rest = first+i, r.rest[len(name):]
				return true
			}
		}
	}
	return false
}

// time combines the fields.
func (r *reading) time() time.Time {
	value := func(letter byte, fallback int) int {
		if v, found := r.values[letter]; found {
			return v
		}
		return fallback
	}
	hour := value('H', value('k', value('K', value('h', 0)%12)+12*value('a', 0))%24)
	month, day := value('M', 1), value('d', 1)
	if yearDay, found := r.values['D']; found {
		month, day = 1, yearDay
	}
	return later(time.Date(value('y', 1970), time.Month(month), day, hour, value('m', 0), value('s', 0), value('S', 0)*int(time.Millisecond), r.zone))
}

// later returns the second occurrence of a local time that occurs twice.
func later(t time.Time) time.Time {
	if _, end := t.ZoneBounds(); !end.IsZero() {
		_, before := t.Zone()
		_, after := end.Zone()
		if second := t.Add(time.Duration(before-after) * time.Second); after < before && !second.Before(end) {
			return second
		}
	}
	return t
}

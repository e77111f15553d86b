package builtins_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

func TestStrptimeAcceptsTheDatesThatExist(t *testing.T) {
	for _, call := range []string{`ts_strptime("%d.%m.%Y").ts_format()`, `parse_timestamp_strptime(format: "%d.%m.%Y")`} {
		query, err := bloblang.Parse("root = this." + call)
		if err != nil {
			t.Fatal(err)
		}
		for i := range 2 * 12 * 31 {
			text := fmt.Sprintf("%02d.%02d.%d", 1+i%31, 1+i/31%12, 2023+i/(12*31))
			want, invalid := time.Parse("02.01.2006", text)
			if got, err := query.Query(text); (err == nil) != (invalid == nil) || err == nil && got != want.Format(time.RFC3339) {
				t.Errorf("%q.%s: %v, %v; want %v, %v", text, call, got, err, want, invalid)
			}
		}
	}
}

func TestStrptimeAcceptsOtherFormsOfTheFirstDay(t *testing.T) {
	for _, c := range []struct{ text, format, want string }{
		{"2015-06-30 23:59:60", "%F %T", "2015-07-01T00:00:00Z"},
		{"2024-03-01 00:30 +0200", "%F %R %z", "2024-03-01T00:30:00+02:00"},
		{"2024-061", "%Y-%j", "2024-03-01T00:00:00Z"},
		{"2024-W09-5", "%G-W%V-%u", "2024-03-01T00:00:00Z"},
		{"Mar 2024", "%b %Y", "2024-03-01T00:00:00Z"},
		{"1709251200", "%s", "2024-03-01T00:00:00Z"},
	} {
		query, err := bloblang.Parse(fmt.Sprintf("root = this.ts_strptime(%q).ts_format()", c.format))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := query.Query(c.text); err != nil || got != c.want {
			t.Errorf("%q with %q: %v, %v; want %s", c.text, c.format, got, err, c.want)
		}
	}
}

// Each of these texts has the result or the refusal of release 0.8.0, although timefmt reads it differently.
func TestStrptimeKeepsItsResults(t *testing.T) {
	for _, c := range []struct{ text, format, want string }{
		{"1709251200123", "%s%f", "2024-03-01T00:00:00.123Z"},
		{"/Date(1709251200123+0100)/", "/Date(%s%f%z)/", "2024-03-01T01:00:00.123+01:00"},
		{"1709251200123", "%s", "more than ten digits"},
		{"03-2024", "%m%Y", "the year is negative"},
		{"2024-12-30", "%G-%m-%d", "2024-12-30T00:00:00Z"},
		{"2025-03", "%G-%m", "2025-03-01T00:00:00Z"},
		{"2024-03-01 week 09", "%G-%m-%d week %V", "2024-03-01T00:00:00Z"},
		{"2024 14:30 am", "%Y %R %P", "contradicts AM"},
		{"2024 12:30 AM", "%Y %R %p", "contradicts AM"},
		{"2024 12:30 AM", "%Y %I:%M %p", "2024-01-01T00:30:00Z"},
		{"2024 11:59:60 AM", "%Y %T %p", "2024-01-01T12:00:00Z"},
		{"2024 14:30 PM", "%Y %R %p", "2024-01-01T14:30:00Z"},
	} {
		query, err := bloblang.Parse(fmt.Sprintf("root = this.ts_strptime(%q).ts_format()", c.format))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := query.Query(c.text); got != c.want && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%q with %q: %v, %v; want %s", c.text, c.format, got, err, c.want)
		}
	}
}

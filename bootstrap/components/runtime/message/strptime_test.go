package message_test

import (
	"fmt"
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

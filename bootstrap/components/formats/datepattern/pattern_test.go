package datepattern_test

import (
	"errors"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/datepattern"
)

func TestParseAndFormat(t *testing.T) {
	zone, err := datepattern.Zone("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	output, _ := datepattern.Compile("EEE d MMMM yyyy' 'h:mm:ss.SSS a XXX, ''D")
	for _, c := range [][3]string{
		{"dd.MM.yyyy HH:mm", "1.2.2021 3:04 or later", "Mon 1 February 2021 3:04:00.000 AM +01:00, '32"},
		{"yyyyMMddHHmmss", "20240229235959", "Thu 29 February 2024 11:59:59.000 PM +01:00, '60"},
		{"dd-MMM-yy hh a", "05-jan-99 12 AM", "Tue 5 January 1999 12:00:00.000 AM +01:00, '5"},
		{"yy-DDD kk Z", "30-200 24 -0230", "Fri 19 July 2030 12:00:00.000 AM -02:30, '200"},
		{"yyyy-MM-dd HH:mm", "2021-10-31 02:30", "Sun 31 October 2021 2:30:00.000 AM +01:00, '304"},
		{"yyyy-MM-dd HH:mm", "2021-03-28 02:30", "error"},
		{"dd.MM.yyyy", "31.02.2021", "error"}, {"dd.MM.yyyy", "01.02.21", "error"}, {"EEE dd.MM.yyyy", "Tue 01.02.2021", "error"},
		{"YYYY", "2021", "error"}, {"'open", "open", "error"},
	} {
		var parsed time.Time
		pattern, err := datepattern.Compile(c[0])
		if err == nil {
			parsed, err = pattern.Parse(c[1], time.Date(2026, 1, 1, 0, 0, 0, 0, zone))
		}
		if got := output.Format(parsed); err == nil && got != c[2] || err != nil && c[2] != "error" {
			t.Errorf("%q: got %s, %v", c, got, err)
		}
	}
}

func TestZoneAfterThePattern(t *testing.T) {
	pattern, _ := datepattern.Compile("yyyy-MM-dd HH:mm")
	for want, rests := range map[string][]string{
		"09:00":     {"", "Z", ":00.5 UTC", "-14:00", "-1", " POST", " In/Out"},
		"07:00":     {"+02:00", ":00+02", " +0200", " GMT+2", " CEST", " cest", " Uhr MESZ", "\u00a0(Europe/Berlin)", " Etc/GMT-2"},
		"14:00":     {":00-05:00", ":00.123−05:00", " -0500", " UTC-5", " EST", " US/Central"},
		"ambiguous": {"-11:00", ":00-11:00:00", "+1", " IST", " CST", " UTC + 2", " CET+1", " GMT+5.5", "+02:17"},
	} {
		for _, rest := range rests {
			parsed, err := pattern.Parse("2026-06-10 09:00"+rest, time.Unix(0, 0).UTC())
			if other, is := errors.AsType[*datepattern.OtherZoneError](err); is {
				parsed, err = other.Instant, nil
			}
			got := parsed.UTC().Format("15:04")
			if parsed.IsZero() {
				got = "ambiguous"
			}
			if got != want || err != nil {
				t.Errorf("%q: got %s, %v; want %s", rest, got, err, want)
			}
		}
	}
}

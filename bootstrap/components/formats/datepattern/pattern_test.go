package datepattern_test

import (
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

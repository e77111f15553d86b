package cron_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/cron"
)

// Where clocks are set, each node has the ticks that are written here, from whatever time it asks, and also one that starts meanwhile.
func TestClocksAreSet(t *testing.T) {
	const day = "2006-01-02 "
	for _, test := range []struct {
		zone, from, schedule string
		// want are the ticks of the 24 hours after from, and what clocks are ahead of UTC at each.
		want string
	}{
		{"Europe/Berlin", "2026-03-28 12:00", "30 2 * * *", "03:30+02"},
		{"Europe/Berlin", "2026-10-24 12:00", "30 2 * * *", "02:30+02"},
		{"Europe/Berlin", "2026-03-28 12:00", "*/30 1-4 * * *", "01:00+01 01:30+01 03:00+02 03:30+02 04:00+02 04:30+02"},
		{"Europe/Berlin", "2026-10-24 12:00", "*/30 1-3 * * *", "01:00+02 01:30+02 02:00+02 02:30+02 03:00+01 03:30+01"},
		{"Europe/Berlin", "2026-03-28 12:00", "15,45 2,3,5 * * *", "03:15+02 03:45+02 05:15+02 05:45+02"},
		{"Europe/Berlin", "2026-10-24 12:00", "15,45 0,2,5 * * *", "00:15+02 00:45+02 02:15+02 02:45+02 05:15+01 05:45+01"},
		{"Europe/Berlin", "2026-03-28 22:30", "0 * * 3 SUN", "00:00+01 01:00+01 03:00+02 04:00+02 05:00+02 06:00+02 07:00+02 08:00+02 " +
			"09:00+02 10:00+02 11:00+02 12:00+02 13:00+02 14:00+02 15:00+02 16:00+02 17:00+02 18:00+02 19:00+02 20:00+02 21:00+02 22:00+02 23:00+02"},
		{"Europe/Berlin", "2026-10-24 22:30", "0 0-23 25 * *", "00:00+02 01:00+02 02:00+02 02:00+01 03:00+01 04:00+01 05:00+01 06:00+01 07:00+01 08:00+01 " +
			"09:00+01 10:00+01 11:00+01 12:00+01 13:00+01 14:00+01 15:00+01 16:00+01 17:00+01 18:00+01 19:00+01 20:00+01 21:00+01"},
		{"America/New_York", "2026-03-07 12:00", "30 2 * * *", "03:30-04"},
		{"America/New_York", "2026-10-31 12:00", "30 1 * * *", "01:30-04"},
		{"America/New_York", "2026-03-07 12:00", "*/20 1,2,3 * * *", "01:00-05 01:20-05 01:40-05 03:00-04 03:20-04 03:40-04"},
		{"America/New_York", "2026-10-31 12:00", "*/20 1,2 * * *", "01:00-04 01:20-04 01:40-04 02:00-05 02:20-05 02:40-05"},
		// Half an hour: what is left out comes between what is shown.
		{"Australia/Lord_Howe", "2026-10-03 12:00", "10,35 2 * * *", "02:35+11 02:40+11"},
		{"Australia/Lord_Howe", "2026-04-04 12:00", "10,35 1 * * *", "01:10+11 01:35+11"},
		{"Australia/Lord_Howe", "2026-10-03 12:00", "15,45 1-3 * * *", "01:15+1030 01:45+1030 02:45+11 03:15+11 03:45+11"},
		{"Australia/Lord_Howe", "2026-04-04 12:00", "15,45 1-2 * * *", "01:15+11 01:45+11 02:15+1030 02:45+1030"},
		// A day that begins at 01:00, and one that is not there at all.
		{"Africa/Cairo", "2026-04-23 12:00", "0 0,8 * * FRI", "01:00+03 08:00+03"},
		{"Pacific/Apia", "2011-12-29 12:00", "0 8 * * *", "08:00+14"},
		// The last day of leap years, by short and by long files of zones.
		{"Europe/Berlin", "2028-12-30 12:00", "0 8 * * *", "08:00+01"},
		{"America/New_York", "2028-12-31 12:00", "0 8 * * *", "08:00-05"},
		{"Europe/Berlin", "2040-12-30 12:00", "0 8 * * *", "08:00+01"},
		{"America/New_York", "2040-12-31 12:00", "0 8 * * *", "08:00-05"},
	} {
		t.Run(test.zone+" "+test.from+" "+test.schedule, func(t *testing.T) {
			zone, err := time.LoadLocation(test.zone)
			if err != nil {
				t.Skip(err)
			}
			s, err := cron.Parse(test.schedule, zone)
			if err != nil {
				t.Fatal(err)
			}
			from, err := time.ParseInLocation(day+"15:04", test.from, zone)
			if err != nil {
				t.Fatal(err)
			}
			end := from.Add(24 * time.Hour)
			var ticks []time.Time
			var said []string
			for at := s.Next(from); at.Before(end); at = s.Next(at) {
				ticks, said = append(ticks, at), append(said, at.Format("15:04Z07"))
				if _, offset := at.Zone(); offset%3600 != 0 {
					said[len(said)-1] = at.Format("15:04Z0700")
				}
			}
			if got := strings.Join(said, " "); got != test.want {
				t.Fatalf("ticks\n%s, want\n%s", got, test.want)
			}
			for at := from; len(ticks) > 0; at = at.Add(25 * time.Second) {
				for len(ticks) > 0 && !ticks[0].After(at) {
					ticks = ticks[1:]
				}
				if len(ticks) > 0 && !s.Next(at.UTC()).Equal(ticks[0]) {
					t.Fatalf("asked at %s: %s, want %s", at, s.Next(at).In(zone), ticks[0])
				}
			}
		})
	}
}

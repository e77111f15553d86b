package health

import (
	"testing"
	"time"
	_ "time/tzdata"
)

func loadZone(t *testing.T, name string) *time.Location {
	t.Helper()
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

func TestMissed(t *testing.T) {
	t.Parallel()
	berlin := loadZone(t, "Europe/Berlin")
	weekdays := []time.Weekday{time.Monday, time.Tuesday, time.Wednesday, time.Thursday, time.Friday}
	by := func(t TimeOfDay) Expectation { return Expectation{Deadline: true, Until: t, Zone: berlin} }
	office := Expectation{Every: 2 * time.Hour, From: 8 * 60, Until: 18 * 60, Days: weekdays, Zone: berlin}
	at := func(text string) time.Time {
		if text == "" {
			return time.Time{}
		}
		parsed, err := time.Parse("2006-01-02 15:04Z07", text)
		if err != nil {
			t.Fatal(err)
		}
		return parsed
	}
	// 2026-03-06 is a Friday. Berlin skips 02:00 to 03:00 on 03-29, and repeats that hour on 10-25.
	for _, c := range []struct {
		name             string
		e                Expectation
		since, last, due string
	}{
		{"every hour", Expectation{Every: time.Hour}, "2026-03-01 00:00Z", "2026-03-06 23:30Z", "2026-03-07 00:30Z"},
		{"no message yet", Expectation{Every: time.Hour}, "2026-03-01 00:00Z", "", "2026-03-01 01:00Z"},
		{"every week", Expectation{Every: 168 * time.Hour, Zone: berlin}, "2026-03-01 00:00Z", "2026-03-25 10:00Z", "2026-04-01 10:00Z"},
		{"the weekend does not count", office, "2026-03-01 00:00Z", "2026-03-06 17:30+01", "2026-03-09 09:30+01"},
		{"a message at night counts", office, "2026-03-01 00:00Z", "2026-03-05 03:00+01", "2026-03-05 10:00+01"},
		{"the office opens in summer time", office, "2026-03-01 00:00Z", "2026-03-27 19:00+01", "2026-03-30 10:00+02"},
		{"in time", by(6 * 60), "2026-03-01 00:00Z", "2026-03-05 05:00+01", "2026-03-06 06:00+01"},
		{"late, but it has come", by(6 * 60), "2026-03-01 00:00Z", "2026-03-05 09:00+01", "2026-03-06 06:00+01"},
		{"yesterday evening is not today", by(6 * 60), "2026-03-01 00:00Z", "2026-03-05 23:00+01", "2026-03-06 06:00+01"},
		{"the window begins the evening before", Expectation{Deadline: true, From: 22 * 60, Until: 6 * 60, Zone: berlin},
			"2026-03-01 00:00Z", "2026-03-05 23:00+01", "2026-03-07 06:00+01"},
		{"set before the deadline", by(6 * 60), "2026-03-05 05:59+01", "", "2026-03-05 06:00+01"},
		{"set after the deadline", by(6 * 60), "2026-03-05 06:01+01", "", "2026-03-06 06:00+01"},
		{"set after the deadline, with an old message", by(6 * 60), "2026-03-05 06:01+01", "2026-03-01 00:00Z", "2026-03-06 06:00+01"},
		{"by midnight", by(0), "2026-03-01 00:00Z", "2026-03-05 23:59+01", "2026-03-07 00:00+01"},
		{"weekdays", Expectation{Deadline: true, Until: 6 * 60, Days: weekdays, Zone: berlin}, "2026-03-01 00:00Z", "2026-03-06 05:00+01", "2026-03-09 06:00+01"},
		{"summer time begins", by(6 * 60), "2026-03-01 00:00Z", "2026-03-28 05:00+01", "2026-03-29 06:00+02"},
		{"a skipped deadline", by(150), "2026-03-01 00:00Z", "2026-03-28 01:00+01", "2026-03-29 03:00+02"},
		{"a repeated deadline", by(150), "2026-03-01 00:00Z", "2026-10-24 01:00+02", "2026-10-25 02:30+02"},
	} {
		a, want := Arrival{Since: at(c.since), Last: at(c.last)}, at(c.due)
		if _, missed := c.e.Missed(a, want.Add(-time.Second)); missed {
			t.Errorf("%s: missed a second early", c.name)
		}
		for _, later := range []time.Duration{time.Second, 100 * 24 * time.Hour} {
			if due, missed := c.e.Missed(a, want.Add(later)); !missed || !due.Equal(want) {
				t.Errorf("%s, %s later: got %v, %v; want %v", c.name, later, due, missed, want)
			}
		}
	}
}

// firstReached agrees with a search through the readings of the clock, around the changes of zones that shift by half an hour, at midnight,
// and by a whole day.
func TestFirstReachedAgainstSearch(t *testing.T) {
	t.Parallel()
	const step = 30 * time.Minute
	for _, name := range []string{"Europe/Berlin", "America/New_York", "America/Sao_Paulo", "Australia/Lord_Howe", "Pacific/Apia", "Asia/Kolkata"} {
		zone := loadZone(t, name)
		shown := func(t time.Time) time.Time {
			_, offset := t.In(zone).Zone()
			return t.Add(time.Duration(offset) * time.Second)
		}
		for _, year := range []int{2011, 2040} {
			begin := time.Date(year, time.January, 1, 0, 0, 0, 0, time.UTC)
			want := begin.Add(-24 * time.Hour)
			for reading := begin; reading.Before(begin.AddDate(1, 0, 2)); reading = reading.Add(step) {
				for shown(want).Before(reading) {
					want = want.Add(step)
				}
				if got := firstReached(reading, zone); !got.Equal(want) {
					t.Fatalf("%s, %v: got %v, want %v", name, reading, got.UTC(), want)
				}
			}
		}
	}
}

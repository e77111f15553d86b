package cron_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/cron"
)

// A schedule copied from Interlok would mean other days here, and nobody would be told.
func TestNumberedWeekdaysOfQuartz(t *testing.T) {
	for text, refused := range map[string]bool{
		"0 0 8 ? * 2-6":       true,
		"0 0 8 ? * 2-6 *":     true,
		"0 8 ? * 1":           true,
		"0 0 8 ? * MON,4 ":    true,
		"0 0 8 ? * 7":         true,
		"0 0 8 ? * 2/2":       true,
		"0 0 8 ? * MON-FRI":   false,
		"0 0 8 ? * MON-FRI/2": false,
		"0 0 8 ? * */2 *":     false,
		"0 0 8 1 * ?":         false,
		"0 0 8 1-7 2 ? *":     false,
		"0 0 8 * * 2-6":       false,
		"0 8 * * 1":           false,
	} {
		_, err := cron.Parse(text, time.UTC)
		if refused && (err == nil || !strings.Contains(err.Error(), "Want names, such as MON-FRI")) || !refused && err != nil {
			t.Errorf("%s: %v, want it refused: %t", text, err, refused)
		}
	}
}

func TestWeekdaysOfCrontab(t *testing.T) {
	for field, want := range map[string]string{
		"7": "Sun", "07": "Sun", "SAT-SUN": "SatSun", "6-7": "SatSun", "1-7/3": "MonThuSun", "fri-mon": "MonFriSatSun", "Monday,7": "MonSun",
		"0-7": "MonTueWedThuFriSatSun", "7-2": "MonTueSun", "*/3": "WedSatSun", "4/2": "ThuSat", "8": "", "6-8": "", "1-7/0": "", "1-": "",
	} {
		got := ""
		if s, err := cron.Parse("0 8 * * "+field, time.UTC); err == nil {
			for at := s.Next(time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)); at.Day() <= 7; at = s.Next(at) {
				got += at.Format("Mon")
			}
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", field, got, want)
		}
	}
}

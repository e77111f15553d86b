package cron

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// site is a cluster whose clock can be set. Like the mirror, it keeps the state and drops ticks whose id it has seen.
type site struct {
	component.Standalone
	t      *testing.T
	config Config
	log    strings.Builder
	offset time.Duration
	saved  string
	seen   map[string]bool
	master *Consumer
	// files are the state files of two nodes; the first is the master's.
	files [2]string
}

func (s *site) LoadState(context.Context) (string, error) { return s.saved, nil }

func (s *site) SaveState(_ context.Context, text string) error {
	s.saved = text
	return nil
}

func newSite(t *testing.T, text string, once bool) *site {
	t.Helper()
	schedule, err := Parse(text, time.UTC)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	s := &site{t: t, seen: map[string]bool{}, files: [2]string{filepath.Join(dir, "a"), filepath.Join(dir, "b")}}
	s.config = Config{Path: "job", Schedule: schedule, Text: text, Once: once, MissedWithin: 12 * time.Hour, Logger: slog.New(slog.NewTextHandler(&s.log, nil))}
	time.Sleep(1500 * time.Millisecond) // off the ticks
	s.takeOver()
	return s
}

// takeOver makes the other node the master.
func (s *site) takeOver() {
	s.t.Helper()
	s.files[0], s.files[1] = s.files[1], s.files[0]
	s.config.StateFile = s.files[0]
	s.master = NewConsumer(s.config)
	s.master.clock = func() time.Time { return clock().Add(s.offset) }
	if err := s.master.Open(component.WithHost(s.t.Context(), s)); err != nil {
		s.t.Fatal(err)
	}
}

// want lets time pass, and checks how often the job has run.
func (s *site) want(runs int, within time.Duration) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), within)
	defer cancel()
	got := 0
	for d, err := s.master.Receive(ctx); err == nil; d, err = s.master.Receive(ctx) {
		if !s.seen[d.ID] {
			got++
		}
		s.seen[d.ID] = true
		if err := d.Settle(ctx, nil); err != nil {
			s.t.Fatal(err)
		}
	}
	if got != runs {
		s.t.Errorf("%d runs within %s, want %d\n%s", got, within, runs, s.log.String())
	}
}

func (s *site) wantWarnings(count int) {
	s.t.Helper()
	if got := strings.Count(s.log.String(), `level=WARN msg="the clock`); got != count {
		s.t.Errorf("%d warnings, want %d\n%s", got, count, s.log.String())
	}
}

// eachWay runs a test with both values of missed, for a master that continues and for one that takes over after the clock is set.
func eachWay(t *testing.T, schedule string, test func(s *site, set func(by time.Duration))) {
	for _, once := range []bool{false, true} {
		for _, takeover := range []bool{false, true} {
			t.Run(fmt.Sprintf("once %v, takeover %v", once, takeover), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newSite(t, schedule, once)
					test(s, func(by time.Duration) {
						if s.offset += by; takeover {
							s.takeOver()
						}
					})
				})
			})
		}
	}
}

// TestSetBack: a frequent job keeps its rate over two set-backs and over takeovers, and has its usual ids again afterwards.
func TestSetBack(t *testing.T) {
	eachWay(t, "@every 5m", func(s *site, set func(time.Duration)) {
		s.want(12, time.Hour)
		set(-50 * time.Minute)
		s.want(4, 20*time.Minute)
		s.takeOver() // Its state file is from before the set-back.
		s.want(2, 10*time.Minute)
		s.wantWarnings(1)
		set(-25 * time.Minute)
		s.want(12, time.Hour)
		s.wantWarnings(2)
		if !s.seen["job@2000-01-01T01:15:00Z"] || s.saved != "2000-01-01T01:15:00Z @every 5m\n" {
			s.t.Errorf("state %q, ids %v", s.saved, s.seen)
		}
	})
}

// TestSetBackOverADailyJob: a daily job does not run twice.
func TestSetBackOverADailyJob(t *testing.T) {
	eachWay(t, "0 2 * * *", func(s *site, set func(time.Duration)) {
		s.want(1, 2*time.Hour+5*time.Minute)
		set(-50 * time.Minute)
		s.want(0, 24*time.Hour)
		s.wantWarnings(1)
		s.want(1, time.Hour)
	})
}

// TestSkew: clocks that differ a little repeat nothing.
func TestSkew(t *testing.T) {
	eachWay(t, "@every 1s", func(s *site, set func(time.Duration)) {
		s.want(6, 5*time.Second)
		set(-5 * time.Second)
		s.want(0, 5*time.Second)
		s.want(3, 3*time.Second)
		s.wantWarnings(0)
	})
}

// TestClockWasBehind: the tick that was done before a clock went wrong is not done late when the clock is corrected.
func TestClockWasBehind(t *testing.T) {
	eachWay(t, "0 2 * * *", func(s *site, set func(time.Duration)) {
		s.want(1, 3*time.Hour)
		set(-12 * time.Hour)
		s.want(0, time.Hour)
		set(12 * time.Hour)
		s.want(0, time.Hour)
		s.want(1, 24*time.Hour)
	})
}

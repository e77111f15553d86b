package stats_test

import (
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestLagLastsThroughRestarts(t *testing.T) {
	var lag stats.Lag
	at := func(minute int) time.Time { return time.Unix(1e9, 0).Add(time.Duration(minute) * time.Minute) }
	for _, c := range []struct {
		name           string
		minute         int
		reported, want component.Position
	}{
		{"between polls", 1, component.Position{CaughtUp: at(0)}, component.Position{CaughtUp: at(0)}},
		{"outage", 3, component.Position{CaughtUp: at(0), Lag: time.Minute}, component.Position{CaughtUp: at(0), Lag: time.Minute}},
		{"closed", 4, component.Position{}, component.Position{CaughtUp: at(0), Lag: 2 * time.Minute}},
		{"restarted", 10, component.Position{Lag: time.Minute}, component.Position{CaughtUp: at(0), Lag: 8 * time.Minute}},
		{"caught up", 11, component.Position{CaughtUp: at(9)}, component.Position{CaughtUp: at(9)}},
		{"late report", 11, component.Position{CaughtUp: at(0), Lag: time.Minute}, component.Position{CaughtUp: at(9), Lag: time.Minute}},
		{"closed again", 12, component.Position{}, component.Position{CaughtUp: at(9)}},
	} {
		if got := lag.Continue(c.reported, at(c.minute)); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

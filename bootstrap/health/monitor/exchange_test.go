package monitor

import (
	"encoding/json"
	"log/slog"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/health"
)

func TestWhichReportsSettleTheLevel(t *testing.T) {
	var got []string
	m := New(&fakeNode{pair: &pair{t: t}, id: "a"}, Options{
		NodeID: "a", DataDir: t.TempDir(), Problems: new(health.Board), Log: slog.New(slog.DiscardHandler),
		SettleLevel: func(level string) { got = append(got, level) },
	})
	for _, c := range []struct {
		node, level string
		standing    LevelStanding
	}{
		{"master", "", ""}, {"master", "0.6", LevelTentative},
		{"standby", "0.6", ""}, {"standby", "", LevelTentative}, {"standby", "0.3", LevelHasRun},
	} {
		e := envelope{Compatibility: c.level, LevelStanding: c.standing}
		e.Report.Node, e.Report.View.Master = c.node, "master"
		request, err := json.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := m.Serve(request); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(got, []string{"", "0.3"}) {
		t.Errorf("got the levels %q", got)
	}
}

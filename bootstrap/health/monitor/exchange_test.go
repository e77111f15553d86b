package monitor

import (
	"encoding/json"
	"log/slog"
	"slices"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/health"
)

func TestOnlyTheMasterReportsTheLevelOfTheCluster(t *testing.T) {
	var got []string
	m := New(&fakeNode{pair: &pair{t: t}, id: "a"}, Options{
		NodeID: "a", DataDir: t.TempDir(), Problems: new(health.Board), Log: slog.New(slog.DiscardHandler),
		MasterCompatibility: func(level string) { got = append(got, level) },
	})
	for node, level := range map[string]string{"b": "", "c": "0.6"} {
		e := envelope{Compatibility: level}
		e.Report.Node, e.Report.View.Master = node, "b"
		request, err := json.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := m.Serve(request); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(got, []string{""}) {
		t.Errorf("got the levels %q", got)
	}
}

package node

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/role/fitness"
)

func TestReasonsOfConnectionTests(t *testing.T) {
	var board health.Board
	f := &testFailures{nodeID: "node-2", log: slog.New(slog.DiscardHandler), board: &board, byPath: map[string]health.Reason{}}
	connections, refusal := []Connection{{Path: "busy"}, {Path: "refused"}, {Path: "removed"}}, errors.New("login of partner7 refused")
	for i := range connections {
		f.record(&connections[i], refusal, i > 0)
	}
	first := board.Reasons()
	f.record(&connections[1], refusal, true)
	if got := board.Reasons(); len(got) != 2 || !got[0].Since.Equal(first[0].Since) || strings.Contains(fmt.Sprint(got), "partner7") {
		t.Errorf("want two reasons since the first regular test, without their errors; got %v", got)
	}
	if f.keep(connections[:2]); len(board.Reasons()) != 1 {
		t.Errorf("after a reload that removes a component, want the other's reason; got %v", board.Reasons())
	}
	if f.record(&connections[1], nil, false); len(board.Reasons()) != 0 {
		t.Errorf("after the correction, got %v", board.Reasons())
	}
}

func TestReasonsOfProbesNameTheCause(t *testing.T) {
	var board health.Board
	full, log := errors.New("the disk of the folder /srv/partner7 is full: no space left on device"), slog.New(slog.DiscardHandler)
	tests := &testFailures{nodeID: "node-2", log: log, board: &board, byPath: map[string]health.Reason{}}
	tests.record(&Connection{Path: "out"}, full, true)
	probes := fitnessReasons{node: "node-2", log: log}
	reasons := append(board.Reasons(), probes.of([]fitness.Fault{{Text: full.Error(), Repeated: true}}, nil)...)
	if text := fmt.Sprint(reasons); strings.Count(text, "on node-2: no space left on device") != 2 || strings.Contains(text, "partner7") {
		t.Errorf("want two reasons with the cause, and without the path; got %s", text)
	}
}

package health

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/internal/logid"
)

// A source that waits at the limit has a backlog without progress, which must not be a second reason.
func TestBlockedKeysAreOneReason(t *testing.T) {
	for full, level := range map[bool]Level{false: Degraded, true: Failing} {
		w := Workflow{ID: "w", State: Running, Failed: 2, Blocked: Blocked{Keys: 2, Messages: 7, By: "m1", Behind: 5, Full: full}}
		if full {
			w.Stalled, w.Backlog = time.Hour, new(int64(100))
		}
		reasons := (&Observations{}).workflow(&Total{Workflow: w, Nodes: []string{"a"}, each: []Workflow{w}})
		if len(reasons) != 1 || reasons[0].Level != level || !strings.Contains(reasons[0].Text, "message "+logid.Of("m1")+" blocks 5 messages") {
			t.Errorf("at the limit %t: %+v", full, reasons)
		}
	}
}

func TestMessageThatBlocksEverythingIsFailing(t *testing.T) {
	w := Workflow{ID: "w", State: Running, Failed: 1, Blocked: Blocked{Keys: 1, Messages: 4, By: "m1", Behind: 4, All: true}}
	reasons := (&Observations{}).workflow(&Total{Workflow: w, Nodes: []string{"a"}, each: []Workflow{w}})
	if len(reasons) != 1 || reasons[0].Level != Failing || !strings.Contains(reasons[0].Text, logid.Of("m1")+" blocks the whole workflow") ||
		!strings.Contains(reasons[0].Text, "5 messages") {
		t.Errorf("got %+v", reasons)
	}
}

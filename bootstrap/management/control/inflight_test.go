package control

import (
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// What the mirror has, and what the engine makes of it.
func TestOverlay(t *testing.T) {
	e := &contract.ListedEntry{Entry: contract.Entry{
		MessageID: "m\xff", WorkflowID: "w", State: contract.EntryProducing, Step: "stamp", Received: time.Unix(5, 0), Changed: time.Unix(6, 0),
		Position: contract.Position{Term: contract.Term{Number: 7, Node: "b"}, Index: 3}, PossibleDuplicate: true,
	}, PayloadBytes: 9}
	m := mirroredMessage(e)
	if m.State != "producing" || m.Term != "7:b" || m.NodeId != "b" || m.Bytes != 9 || !m.Mirrored || !m.PossibleDuplicate || m.MessageId != "m\uFFFD" ||
		m.ReceivedUnixNano != 5e9 || m.ChangedUnixNano != 6e9 || m.Activity != "" {
		t.Errorf("%v", m)
	}
	e.State, e.Reason = contract.EntryHeld, "failed: stamp: no JSON"
	if m := mirroredMessage(e); m.State != "failed" || m.Reason != "stamp: no JSON" {
		t.Errorf("%v", m)
	}
	e.Reason = "on-takeover is hold"
	for _, test := range []struct {
		flight                      adapter.Flight
		state, activity, at, reason string
	}{
		{adapter.Flight{Activity: adapter.ActivityWorking, At: "next", Step: "stamp"}, "received", "working", "next", ""},
		{adapter.Flight{Activity: adapter.ActivityWorking, Producing: true}, "producing", "working", "", ""},
		{adapter.Flight{Activity: adapter.ActivityWorking, Due: time.Unix(5, 0)}, "received", "working", "", ""},
		{
			adapter.Flight{Activity: adapter.ActivityWorking, Due: time.Date(2200, 1, 2, 3, 0, 0, 0, time.UTC)},
			"received", "working", "", "waits as planned, until 2200-01-02T03:00:00Z at the latest",
		},
		{adapter.Flight{Activity: adapter.ActivityQueued}, "held", "waiting", "", "waits for a free worker"},
		{adapter.Flight{Activity: adapter.ActivityAwaited}, "held", "waiting", "", "waits for its source to deliver it again"},
		{adapter.Flight{Activity: adapter.ActivityStopped}, "held", "waiting", "", "waits for the start of its workflow"},
		{adapter.Flight{Activity: adapter.ActivityHeld, Reason: "new"}, "held", "", "", "new"},
		{adapter.Flight{Activity: adapter.ActivityFailed, Reason: "failed: stamp: again"}, "failed", "", "", "stamp: again"},
	} {
		m := mirroredMessage(e)
		addFlight(m, test.flight, "a")
		if m.State != test.state || m.Activity != test.activity || m.At != test.at || m.Reason != test.reason {
			t.Errorf("%+v: %v", test.flight, m)
		}
		if works := test.activity == "working"; works != (m.NodeId == "a") {
			t.Errorf("%+v is on %s", test.flight, m.NodeId)
		}
	}
}

func TestShownParts(t *testing.T) {
	parts := []failedstore.Part{{Content: []byte("12345"), Metadata: map[string]string{"k\xff": "v"}}, {Content: []byte("67890")}, {}}
	out, truncated := shownParts(parts, 7)
	if !truncated || len(out) != 3 || string(out[0].Content) != "12345" || string(out[1].Content) != "67" || len(out[2].Content) != 0 || out[0].Metadata["k\uFFFD"] != "v" {
		t.Errorf("%v %t", out, truncated)
	}
	if _, truncated = shownParts(parts, 10); truncated {
		t.Error("cut, and there was room")
	}
}

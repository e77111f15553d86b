package stats_test

import (
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
)

// An alert on the rate of failures must keep firing while a message fails, so only the console's counts omit redeliveries.
func TestRedeliveredMessageIsOneDistinctMessage(t *testing.T) {
	var w stats.Workflow
	w.Configure(time.Minute, 1)
	for range 6 {
		w.Delivered("a", time.Now())
		w.Observe("a", &flow.Note{Kind: flow.NoteFailed})
		w.Observe("a", &flow.Note{Kind: flow.NoteReturned})
	}
	if c := w.Counts(); c.Received != 6 || c.Failed != 6 || c.DistinctReceived != 1 || c.DistinctFailed != 1 {
		t.Errorf("%+v", c)
	}
}

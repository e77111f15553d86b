package incident

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/health"
)

// described returns the alarm of a verdict with one reason, about one workflow.
func described(r health.Reason, w health.Workflow) *Alarm {
	r.Workflow, w.ID = "orders", "orders"
	verdict := &health.Verdict{Reasons: []health.Reason{r}, Workflows: []health.Total{{Workflow: w}}}
	return new((&Adapter{}).Describe(verdict)[r.Key()])
}

func TestALaterOutageIsNotTheCauseOfAFailedMessage(t *testing.T) {
	failed := func(count int64, cause string) *Alarm {
		steps := []health.Step{{ID: "producer", ErrorsPerSecond: 1, Cause: cause}}
		return described(health.Reason{Code: health.FailedMessages, Count: count}, health.Workflow{Steps: steps})
	}
	a := failed(1, "status 400")
	if a.update(failed(1, "connection refused")); a.Cause != "status 400" {
		t.Errorf("the cause is %q", a.Cause)
	}
	if a.update(failed(2, "connection refused")); a.Cause != "connection refused" {
		t.Errorf("after another failure the cause is %q", a.Cause)
	}
}

func TestRecentFailuresKeepTheirPeak(t *testing.T) {
	a := described(health.Reason{Code: health.RecentFailures, Text: "75 times"}, health.Workflow{Diverted: 75})
	if a.update(described(health.Reason{Code: health.RecentFailures, Text: "once"}, health.Workflow{Diverted: 1})); a.Text != "75 times" {
		t.Errorf("the text is %q", a.Text)
	}
}

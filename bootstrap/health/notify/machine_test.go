package notify

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
)

// bench runs one machine with one destination.
type bench struct {
	machine  *Machine
	now      time.Time
	duty     Duty
	routes   Routes
	down     bool
	stalling bool
	diverts  bool
	sent     []Notification
}

func newBench() *bench {
	config := Config{Node: "a", Cluster: "shop", Destinations: []string{"mail"}, Delay: 15 * time.Second, Interval: 5 * time.Minute}
	return &bench{machine: New(config), now: epoch, duty: AllIncidents}
}

// hold keeps a verdict for some time.
func (b *bench) hold(d time.Duration, reasons ...health.Reason) {
	v := health.Verdict{Reasons: reasons, Workflows: []health.Total{{Workflow: health.Workflow{ID: "orders", DivertedForGood: b.diverts}, Stalling: b.stalling}}}
	if len(reasons) > 0 {
		v.Level = reasons[0].Level
	}
	for end := b.now.Add(d); b.now.Before(end); b.now = b.now.Add(tick) {
		for _, n := range b.machine.Step(Input{Now: b.now, Duty: b.duty, Verdict: v, Routes: b.routes, Cleared: func(health.Reason) bool { return true }}) {
			if b.machine.Done(n, !b.down, b.now); !b.down {
				b.sent = append(b.sent, n)
			}
		}
	}
}

// want compares the kinds of the events; a bar separates two notifications.
func (b *bench) want(t *testing.T, want string) {
	t.Helper()
	var got []string
	for _, n := range b.sent {
		var kinds []string
		for _, e := range n.Events {
			kinds = append(kinds, string(e.Kind))
		}
		got = append(got, strings.Join(kinds, " "))
	}
	if strings.Join(got, " | ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func reason(code health.Code, level health.Level, count int64) health.Reason {
	return health.Reason{Code: code, Level: level, Workflow: "orders", Text: "it is " + code.String(), Remedy: "Act.", Count: count}
}

func TestShortChangesAreNotNotified(t *testing.T) {
	t.Parallel()
	b, stalled := newBench(), reason(health.Stalled, health.Failing, 0)
	b.hold(time.Minute)
	b.hold(10*time.Second, stalled)
	b.hold(time.Minute)
	b.want(t, "")
	b.hold(time.Minute, stalled)
	b.hold(10 * time.Second)
	b.hold(time.Hour, stalled)
	b.want(t, "opened")
	b.hold(time.Minute)
	b.want(t, "opened | resolved")
	if got := b.sent[1].Summarize(); got.Title != "shop is ok: stalled/orders resolved" || !strings.HasPrefix(got.Body(), "RESOLVED after 1h1m26s: it is stalled\n\n") {
		t.Errorf("got %+v", got)
	}
}

func TestChangeOfLevelIsNotified(t *testing.T) {
	t.Parallel()
	b := newBench()
	b.hold(time.Minute, reason(health.DiskFilling, health.Degraded, 0))
	b.hold(time.Minute, reason(health.DiskFilling, health.Failing, 0))
	b.want(t, "opened | updated")
}

func TestFurtherFailuresAreSummarized(t *testing.T) {
	t.Parallel()
	b := newBench()
	for count := range int64(20) {
		b.hold(time.Minute, reason(health.FailedMessages, health.Degraded, 1+count))
	}
	b.want(t, "opened | updated")
	b.hold(time.Hour, reason(health.FailedMessages, health.Degraded, 2))
	b.want(t, "opened | updated")
	b.hold(time.Minute, reason(health.FailedMessages, health.Degraded, 3))
	b.want(t, "opened | updated | updated")
}

func TestAlarmPassesTheRateLimit(t *testing.T) {
	t.Parallel()
	b := newBench()
	for range 3 {
		b.hold(30*time.Second, reason(health.NodeMissing, health.Degraded, 0))
		b.hold(30 * time.Second)
	}
	b.want(t, "opened | resolved | opened | resolved | opened")
	b.hold(30*time.Second, reason(health.Stalled, health.Failing, 0))
	b.want(t, "opened | resolved | opened | resolved | opened | resolved opened")
}

func TestFlappingIsSummarized(t *testing.T) {
	t.Parallel()
	b := newBench()
	for range 60 {
		b.hold(30*time.Second, reason(health.Stalled, health.Failing, 0))
		b.hold(30 * time.Second)
	}
	b.hold(10 * time.Minute)
	events := 0
	for _, n := range b.sent {
		events += len(n.Events)
	}
	if events != 120 || len(b.sent) > Burst+13 {
		t.Errorf("%d events in %d notifications; want all 120, and one notification in five minutes after the burst", events, len(b.sent))
	}
	if s := b.sent[Burst+2].Summarize(); len(s.Items) != 1 || !strings.Contains(s.Items[0].Text, "(5 times since") {
		t.Errorf("the summary is %+v", s)
	}
}

func TestManyIncidentsAreOneNotification(t *testing.T) {
	t.Parallel()
	b := newBench()
	var reasons []health.Reason
	for i := range 100 {
		reasons = append(reasons, reason(health.ParseCode(fmt.Sprint("code-", i)), health.Degraded, 0))
	}
	b.hold(time.Hour, append([]health.Reason{reason(health.Stalled, health.Failing, 0)}, reasons...)...)
	s := b.sent[0].Summarize()
	if len(b.sent) != 1 || s.Title != "shop is failing: stalled/orders and 100 more" || len(s.Items) != maxItems+1 {
		t.Errorf("%d notifications; the first is %+v", len(b.sent), s)
	}
}

func TestIncidentWhileTheDestinationIsDown(t *testing.T) {
	t.Parallel()
	b := newBench()
	b.down = true
	b.hold(time.Minute, reason(health.Stalled, health.Failing, 0), health.Reason{Code: health.DestinationDown, Step: "mail", Level: health.Degraded})
	b.hold(time.Hour)
	b.down = false
	b.hold(2 * time.Minute)
	b.want(t, "opened resolved")

	b.now = b.now.Add(Retention)
	if b.hold(tick); len(b.machine.Ledger.Incidents) > 0 {
		t.Errorf("closed incidents remain: %v", b.machine.Ledger.Incidents)
	}
}

func TestTwoMastersOpenOneIncident(t *testing.T) {
	t.Parallel()
	a, b, stalled := newBench(), newBench(), reason(health.Stalled, health.Failing, 0)
	a.hold(time.Minute, stalled)
	b.down, b.now = true, epoch.Add(time.Second)
	b.hold(time.Minute, stalled)
	a.machine.Ledger.Merge(b.machine.Ledger, a.now)
	a.hold(time.Minute, stalled)
	a.hold(time.Minute)
	a.want(t, "opened | resolved")
}

func TestWitnessResolvesItsOwnVacancy(t *testing.T) {
	t.Parallel()
	b := newBench()
	b.duty = Vacancy
	b.hold(time.Minute, health.Reason{Code: health.NoMaster, Level: health.Failing}, health.Reason{Code: health.NodeMissing, Level: health.Degraded})
	b.duty = OwnVacancy
	b.hold(time.Minute)
	b.want(t, "opened | resolved")
}

func TestDutyOf(t *testing.T) {
	t.Parallel()
	alive, dead := health.Member{Node: "a", Alive: true}, health.Member{Node: "a"}
	witness, later := health.Member{Node: "a", Alive: true, Witness: true}, health.Member{Node: "c", Alive: true}
	for i, c := range []struct {
		view    health.View
		member  health.Member
		partial bool
		want    Duty
	}{
		{health.View{Master: "b"}, alive, false, AllIncidents},
		{health.View{Master: "b", Lapsed: true}, alive, false, Vacancy},
		{health.View{Master: "a"}, alive, false, NoDuty},
		{health.View{Master: "a"}, alive, true, OwnVacancy},
		{health.View{}, alive, false, NoDuty},
		{health.View{}, dead, false, Vacancy},
		{health.View{}, later, false, Vacancy},
		{health.View{}, witness, false, Vacancy},
		{health.View{Witness: true}, later, false, NoDuty},
		{health.View{Witness: true}, dead, false, Vacancy},
	} {
		c.view.Members = slices.Concat(c.view.Members, []health.Member{c.member})
		if got := DutyOf(&health.Report{Node: "b", View: c.view}, &health.Verdict{Partial: c.partial}); got != c.want {
			t.Errorf("case %d: got %d, want %d", i, got, c.want)
		}
	}
}

func TestTakeoverDoesNotHideAnOpenIncident(t *testing.T) {
	t.Parallel()
	b := newBench()
	b.hold(time.Minute, reason(health.Stalled, health.Failing, 0))
	b.machine.TookOver(b.now, "a has taken over", "")
	due := b.machine.Step(Input{Now: b.now.Add(2 * Propagation), Duty: AllIncidents, Cleared: func(health.Reason) bool { return false }})
	if len(due) != 1 || due[0].Summarize().Title != "shop is failing: takeover" {
		t.Errorf("got %+v", due)
	}
}

func TestWithdrawalKeepsAnEarlierTakeover(t *testing.T) {
	t.Parallel()
	b := newBench()
	destination := b.machine.config.Destinations[0]
	b.machine.WithdrawTakeover(b.machine.TookOver(b.now, "a handover", ""))
	if b.machine.Owes(destination) {
		t.Error("a withdrawn takeover would be sent")
	}
	b.machine.TookOver(b.now, "a crash", "")
	b.machine.WithdrawTakeover(b.machine.TookOver(b.now, "another handover", ""))
	if !b.machine.Owes(destination) {
		t.Error("the crash would not be sent")
	}
}

func TestAPositionIsNotNotified(t *testing.T) {
	t.Parallel()
	b, skipped := newBench(), reason(health.RowsSkipped, health.Degraded, 0)
	skipped.Remedy = "Run bootstrap workflow position orders --set 987654321 to read them."
	b.hold(time.Minute, skipped)
	b.hold(time.Minute)
	b.want(t, "opened | resolved")
	if sent := fmt.Sprint(b.sent); strings.Contains(sent, "987654321") {
		t.Errorf("got %s", sent)
	}
}

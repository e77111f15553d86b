package health

import (
	"testing"
	"time"
)

func TestNothingDelivered(t *testing.T) {
	t.Parallel()
	const alarm = "nothing-delivered/orders"
	ago := func(minutes time.Duration) time.Time { return noon.Add(-minutes * time.Minute) }
	record := func(o *Observations, delivered, undelivered time.Time) {
		o.Deliveries = map[string]Deliveries{"orders": {Since: noon.AddDate(0, 0, -1), Last: delivered, Undelivered: undelivered}}
	}
	expect := func(o *Observations, e *Expectation) {
		o.Limits["orders"] = Limits{StalledAfter: time.Minute, Expect: e}
	}
	// Each case changes a workflow that expects a message every hour, and has filtered all for 90 minutes.
	for name, c := range map[string]struct {
		change func(*Observations)
		want   string
	}{
		"everything is filtered":         {func(*Observations) {}, alarm},
		"nothing was ever delivered":     {func(o *Observations) { record(o, time.Time{}, ago(1)) }, alarm},
		"a message is in flight":         {func(o *Observations) { orders(o).InFlight = 1 }, alarm},
		"the deadline has passed":        {func(o *Observations) { expect(o, &Expectation{Deadline: true, From: 11 * 60, Until: 12 * 60}) }, alarm},
		"the messages have stopped":      {func(o *Observations) { expectHourly(o, ago(61)); record(o, ago(90), ago(61)) }, "silence/orders"},
		"the receiver is down":           {func(o *Observations) { stalls(orders(o)) }, "stalled/orders"},
		"the deadline is still ahead":    {func(o *Observations) { expect(o, &Expectation{Deadline: true, From: 10 * 60, Until: 13 * 60}) }, ""},
		"an earlier workflow expects it": {func(o *Observations) { expect(o, &Expectation{Every: time.Hour, Origin: "accept"}) }, alarm},
		"that workflow is silent": {func(o *Observations) {
			expectHourly(o, ago(61))
			record(o, ago(90), ago(61))
			expect(o, &Expectation{Every: time.Hour, Origin: "accept"})
		}, ""},
		"some messages pass":           {func(o *Observations) { record(o, ago(59), ago(1)) }, ""},
		"one has just been delivered":  {func(o *Observations) { orders(o).LastDelivery = noon }, ""},
		"filtering is expected":        {func(o *Observations) { expect(o, &Expectation{Every: time.Hour, Filtered: true}) }, ""},
		"nothing is expected":          {func(o *Observations) { expect(o, nil) }, ""},
		"a batch is being collected":   {func(o *Observations) { orders(o).FillsBatch = true }, ""},
		"a message is on its way":      {func(o *Observations) { record(o, ago(90), time.Time{}) }, ""},
		"the first after a silence":    {func(o *Observations) { record(o, ago(300), ago(290)) }, ""},
		"the level was raised lately":  {func(o *Observations) { o.Deliveries["orders"] = Deliveries{Since: ago(5), Undelivered: ago(1)} }, ""},
		"another node has delivered":   {func(o *Observations) { onAllNodes(o); o.Others[0].Workflows[0].LastDelivery = ago(5) }, ""},
		"it is outside of its periods": {func(o *Observations) { expect(o, &Expectation{Every: time.Hour, From: 14 * 60, Until: 18 * 60}) }, ""},
	} {
		o := healthy()
		expectHourly(&o, ago(1))
		record(&o, ago(90), ago(1))
		c.change(&o)
		got := ""
		for _, r := range Judge(o).Reasons {
			got += r.Key()
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestSilenceDoesNotResolveNothingDelivered(t *testing.T) {
	t.Parallel()
	o := healthy()
	expectHourly(&o, noon.Add(-2*time.Hour))
	if o.Cleared(Judge(o), Reason{Code: NothingDelivered, Workflow: "orders", Since: noon.Add(-3 * time.Hour)}) {
		t.Error("it is cleared without a delivery")
	}
}

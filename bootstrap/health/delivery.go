package health

import (
	"cmp"
	"slices"
	"time"
)

// This file has the reasons for a workflow that gets traffic and delivers nothing.

// Traffic has the times at which a workflow on one node last received a message, delivered a part, and ended a message without a delivery.
// Each may be zero.
type Traffic struct{ Arrived, Delivered, Undelivered time.Time }

// Merge returns the later of each time.
func (t Traffic) Merge(other Traffic) Traffic {
	return Traffic{later(t.Arrived, other.Arrived), later(t.Delivered, other.Delivered), later(t.Undelivered, other.Undelivered)}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Deliveries is what the cluster has recorded about a workflow whose Expectation covers deliveries.
type Deliveries struct {
	// Since is when the recording began. Last and Undelivered are Traffic.Delivered and Traffic.Undelivered.
	Since       time.Time `json:"since"`
	Last        time.Time `json:"last,omitzero"`
	Undelivered time.Time `json:"undelivered,omitzero"`
}

// Merge combines the records of two nodes.
func (d Deliveries) Merge(other Deliveries) Deliveries {
	merged := Arrival{Since: d.Since, Last: d.Last}.Merge(Arrival{Since: other.Since, Last: other.Last})
	return Deliveries{Since: merged.Since, Last: merged.Last, Undelivered: later(d.Undelivered, other.Undelivered)}
}

// WatchesDeliveries reports whether the workflow is expected to deliver messages, and not only to receive them.
func (l Limits) WatchesDeliveries() bool { return l.Expect != nil && !l.Expect.Filtered }

// undelivered reports a workflow whose expectation is met only by messages that have ended without a delivery. A message that is still
// on its way is no evidence, and neither is a gap between two batches.
func (o *Observations) undelivered(t *Total, limits Limits) []Reason {
	d, recorded := o.Deliveries[t.ID]
	d.Last = later(d.Last, t.LastDelivery)
	if !limits.WatchesDeliveries() || !recorded || t.FillsBatch || !d.Undelivered.After(d.Last) {
		return nil
	}
	due, missed := limits.Expect.Missed(Arrival{Since: d.Since, Last: d.Last}, o.Own.Time)
	_, outdated := limits.Expect.Missed(Arrival{Since: d.Since, Last: d.Undelivered}, o.Own.Time)
	if !missed || outdated {
		return nil
	}
	zone := cmp.Or(limits.Expect.Zone, time.UTC)
	last := "it has delivered none since " + d.Since.In(zone).Format(timeLayout) + ", when the expectation was set"
	if !d.Last.IsZero() {
		last = "it delivered the last one on " + d.Last.In(zone).Format(timeLayout)
	}
	setting := "its `expect`"
	if origin := limits.Expect.Origin; origin != "" {
		setting = "the `expect` of workflow " + origin
	}
	return []Reason{{
		Code: NothingDelivered, Level: Failing, Since: due,
		Text: "receives messages, but has not delivered one by " + due.In(zone).Format(timeLayout) + "; " + last,
		Remedy: "`bootstrap watch " + t.ID + "` shows the step at which they end. Compare its filter, its cases or its `message-id` with what the " +
			"sender now sends. If the workflow may filter every message for so long, set `filtered: true` in " + setting + ".",
	}}
}

// lockouts returns one reason of each code for a workflow, and for a port whose requests belong to no workflow.
func (o *Observations) lockouts(workflows []Total) (reasons []Reason) {
	for _, l := range o.Lockouts {
		r := Reason{
			Code: TurnedAway, Level: Degraded, Since: l.Since,
			Text: "every request of a sender that used to be accepted is turned away: " + l.Cause,
			Remedy: "The log has the sender's address; search it for \"turned away\". Compare what the sender now sends with the settings of the " +
				"consumer, and correct one of them. Then have the sender repeat its requests.",
		}
		if l.Invalid {
			r.Code, r.Text = RequestsInvalid, "every request of a sender that used to be accepted is answered as invalid: "+l.Cause
			r.Remedy = "The history shows why, and the log has the sender's address; search it for \"invalid\". Correct the sender or the " +
				"validation. Then have the sender repeat its requests."
		}
		if slices.ContainsFunc(workflows, func(t Total) bool { return t.ID == l.Workflow }) {
			r.Workflow, r.Text = l.Workflow, "workflow "+l.Workflow+": "+r.Text
		} else {
			r.Step, r.Text = l.Port, l.Port+": "+r.Text
		}
		if !slices.ContainsFunc(reasons, func(older Reason) bool { return older.Key() == r.Key() }) {
			reasons = append(reasons, r)
		}
	}
	return reasons
}

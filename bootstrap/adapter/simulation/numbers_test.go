package simulation_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/plugins/component"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// TestNumbersAddUp compares the counts of all terms with the source, and with the outcomes that the history derives from its events.
// A crash may cost counts, so these plans have a handover in its place. TestSimulation checks that no crash leaves a message counted as
// unfinished.
func TestNumbersAddUp(t *testing.T) {
	from, count := *firstSeed, cmp.Or(*schedules, map[bool]uint64{true: 60, false: 300}[testing.Short()])
	if *onlySeed != 0 {
		from, count = *onlySeed, 1
	}
	var seen stats.Outcomes
	for seed := from; seed < from+count; seed++ {
		var w *world
		switch seed % 6 {
		case 0:
			w = simulateQueue(t, counted(newQueuePlan(seed)))
		case 1:
			w = simulate(t, counted(newKeyedPlan(seed)))
		default:
			w = simulate(t, counted(newPlan(seed)))
		}
		report(t, w)
		seen = seen.Plus(w.numbers.compared)
	}
	t.Logf("%d schedules have compared %+v", count, seen)
	if m := seen.Messages; count >= 300 && min(m.Delivered, m.Partial, m.Filtered, m.OnError, m.Dropped, m.Failed, m.Held, seen.SplitOff.Failed) == 0 {
		t.Error("an outcome has never been compared")
	}
}

// counted removes from a plan whatever loses counts.
func counted(p *plan) *plan {
	p.Counted, p.Poison, p.Blackout, p.Twin = true, "", 0, false
	for call, event := range p.Events {
		if event == "crash" || event == "restore" {
			p.Events[call] = "handover"
		}
	}
	return p
}

// numbers has what the counts of a plan.Counted are compared with. The world's lock guards it.
type numbers struct {
	// nodes are all masters and workers that there have been.
	nodes []*master
	// records has one for each event, by the id of its message. The number of an event is its time.
	records map[string][]*historyv1.Record
	events  int64
	// texts has all that the history has got for each message, without the times.
	texts map[string][]string
	// refusedBy has the master that has last refused the content of a request. recounted is how many were repeated to another, which
	// counts them again.
	refusedBy map[string]*master
	recounted uint64
	// hasTwins is set if a worker has returned a message that the master may have stored, so that both may finish it.
	hasTwins bool
	// compared is the sum of what the checks have compared.
	compared stats.Outcomes
}

// describes begins the text of a ports.Description, which has no place among the events.
const describes = "describes "

// countedHistory is a ports.Recorder and a ports.Trail that keeps the events.
type countedHistory struct {
	master  *master
	subject ports.Subject
}

func (h countedHistory) Open(s ports.Subject) ports.Trail { return countedHistory{h.master, s} }
func (h countedHistory) Describe(d ports.Description)     { h.addText(fmt.Sprintf("%s%v", describes, d)) }
func (h countedHistory) Answer(a ports.Answer)            { h.addText(fmt.Sprintf("%v", a)) }
func (countedHistory) Keep([]byte)                        {}
func (countedHistory) KeepContent(ports.Content)          {}

func (h countedHistory) addText(text string) {
	w, id := h.master.world, h.subject.MessageID
	defer w.lock()()
	if w.numbers.texts == nil {
		w.numbers.texts = map[string][]string{}
	}
	w.numbers.texts[id] = append(w.numbers.texts[id], text)
}

func (h countedHistory) Add(e ports.Event) {
	e.At = time.Time{}
	h.addText(fmt.Sprintf("%v", e))
	w, id := h.master.world, h.subject.MessageID
	defer w.lock()()
	if e.Outcome != "" {
		w.logf("    the outcome of %s is %s", id, e.Outcome)
	}
	n := &w.numbers
	if n.records == nil {
		n.records, n.refusedBy = map[string][]*historyv1.Record{}, map[string]*master{}
	}
	if by := n.refusedBy[id]; by != nil && by != h.master {
		n.recounted++
	}
	delete(n.refusedBy, id)
	if e.Outcome == ports.OutcomeReturned && component.IsContent(e.Err) && w.Source == sender && !record.IsPart(id) {
		n.refusedBy[id] = h.master
	}
	n.events++
	event := &historyv1.Event{Kind: string(e.Kind), Outcome: string(e.Outcome), Step: e.Step, UnixNano: n.events, Rebuilt: e.Rebuilt}
	n.records[id] = append(n.records[id], &historyv1.Record{MessageId: id, Workflow: h.subject.Workflow, UnixNano: n.events, Events: []*historyv1.Event{event}})
}

// inHistory counts the messages of a workflow by the outcomes that a search shows. A part that has returned is in its parent again.
func (n *numbers) inHistory(workflow string) (o stats.Outcomes) {
	for id, records := range n.records {
		summary, events := timeline.Merge(records)
		isMessage := slices.ContainsFunc(events, func(e *historyv1.Event) bool { return e.Kind == string(ports.EventReceived) })
		switch outcome := ports.Outcome(summary.Outcome); {
		case summary.Workflow != workflow || !isMessage:
		case !record.IsPart(id):
			*o.Messages.Of(outcome)++
		case outcome != ports.OutcomeReturned:
			*o.SplitOff.Of(outcome)++
		}
	}
	return o
}

// clusterCounts adds up the tallies as the console does. A worker's failed messages are with the master.
func (c checker) clusterCounts(workflow string) stats.Outcomes {
	total := c.master.adapter.Tally(workflow).Unfinished
	for _, m := range c.numbers.nodes {
		tally := m.adapter.Tally(workflow)
		tally.Ended.Messages.Failed, tally.Ended.SplitOff.Failed = 0, 0
		total = total.Plus(tally.Ended)
	}
	total.Messages.Returned -= c.numbers.recounted
	return total
}

// checkNumbers is called without the lock. settled is set at the end of the run.
func (c checker) checkNumbers(settled bool) {
	// The master has stopped during such a drop, so that no node knows its result.
	isUnanswered := func(d *drop) bool { return !d.confirmed && !d.refused && d.term != c.master.term }
	if !c.Counted || c.numbers.hasTwins || slices.ContainsFunc(c.drops, isUnanswered) {
		return
	}
	flights := operator(c).flights(c.master)
	isBusy := slices.ContainsFunc(slices.Collect(maps.Values(flights)), func(f adapter.Flight) bool {
		return f.Activity == adapter.ActivityWorking || f.Activity == adapter.ActivityQueued
	})
	for _, status := range c.master.adapter.Status().Workflows {
		got := c.clusterCounts(status.ID)
		unlock := c.lock()
		c.checkReceived(status, got, settled)
		if settled || !isBusy && c.Source != broker {
			c.checkOutcomes(status, got, settled)
		}
		unlock()
	}
}

// checkReceived compares the counts with the source, and in one term with the history. A delivery that waits for a worker is in neither the
// counts nor the history. A message that went back to it may be uncounted until the next master receives it.
func (c checker) checkReceived(status adapter.WorkflowStatus, got stats.Outcomes, settled bool) {
	want := uint64(len(c.source.delivered))
	if c.Queue != nil {
		if want = uint64(len(c.Queue.Sent[status.ID])); status.ID == "w" {
			return
		}
	}
	isOneTerm := len(c.numbers.nodes) == 1 && c.Queue == nil
	unrecognised := c.unrecognisedRepeats()
	if received := got.Messages.Received(); received > want+unrecognised || received < want && settled {
		c.violate("numbers: the source has delivered %d messages to %s, which has counted %+v", want, status.ID, got.Messages)
	}
	recorded := c.numbers.inHistory(status.ID).Messages
	if received := got.Messages.Received(); isOneTerm && (received < recorded.Received() || received > recorded.Received()+unrecognised) {
		c.violate("numbers: the history of %s has %+v, and it has counted %+v", status.ID, recorded, got.Messages)
	}
	if isOneTerm && settled && status.DistinctReceived != want && c.Keys == nil {
		c.violate("numbers: the source has delivered %d messages, and the chart has %d", want, status.DistinctReceived)
	}
}

// unrecognisedRepeats returns how many finished requests their senders still repeat. A blocked value of order-by returns those before the
// mirror can recognise them.
func (c checker) unrecognisedRepeats() (n uint64) {
	for id := range c.source.delivered {
		if finished, _ := c.mirror.table.Finished(id); finished && c.Keys != nil && !c.source.acknowledged[id] {
			n++
		}
	}
	return n
}

// checkOutcomes compares the counts with the history and with the failed messages, while no worker has a message.
func (c checker) checkOutcomes(status adapter.WorkflowStatus, got stats.Outcomes, settled bool) {
	want := c.numbers.inHistory(status.ID)
	if !settled { // checkReceived covers these
		want.Messages.InFlight, want.Messages.Returned = got.Messages.InFlight, got.Messages.Returned
	}
	if got != want {
		c.violate("numbers: %s has counted %+v, and its history has %+v", status.ID, got, want)
	}
	if both := got.Messages.Plus(got.SplitOff); both.Failed != status.Stored || both.Held != status.Held {
		c.violate("numbers: %s has counted %+v, and has %d stored and %d held messages", status.ID, got, status.Stored, status.Held)
	}
	c.numbers.compared = c.numbers.compared.Plus(got)
}

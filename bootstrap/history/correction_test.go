package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// resume begins another trail of an order, a minute later.
func resume(h *History, number int, term string) ports.Trail {
	settle(time.Minute)
	t := h.Open(ports.Subject{MessageID: orderID(number), Workflow: "orders", Term: term})
	t.Add(ports.Event{Kind: ports.EventResumed})
	return t
}

func failOrder(h *History, number int, payload string) {
	t := receive(h, number, "orders")
	t.Keep([]byte(payload))
	produce(t, errors.New("HTTP 422"))
	finish(t, ports.OutcomeFailed)
}

// retryCorrected records a retry that begins with a correction.
func retryCorrected(h *History, term, step string, payload []byte) {
	t := resume(h, 1, term)
	t.(worker.CorrectionKeeper).KeepCorrection(step, payload)
	produce(t, nil)
	finish(t, ports.OutcomeDelivered)
}

func TestWhatIsKeptForACopy(t *testing.T) {
	large := strings.Repeat("x", 3*chunkSize)
	edit := func(h *History) {
		settle(time.Minute)
		h.Action(time.Now(), "1:a", "alice", timeline.ActionEdit, orderID(1), "")
	}
	correct := func(step string, payload []byte) func(*History) {
		return func(h *History) {
			edit(h)
			retryCorrected(h, "1:a", step, payload)
		}
	}
	first := correct("", []byte("first"))
	reportAgain := func(h *History) {
		h.Action(time.Now().Add(-30*time.Second), "2:a", timeline.FileEditor, timeline.ActionEdit, orderID(1), "")
	}
	arriveAgain := func(h *History) {
		settle(time.Minute)
		failOrder(h, 1, "again")
	}
	repeat := func(h *History) {
		settle(time.Minute)
		finish(receive(h, 1, "orders"), ports.OutcomeRepeat)
	}
	for name, c := range map[string]struct {
		steps []func(*History)
		want  Kept
	}{
		"no correction":            {nil, Kept{Payload: []byte("received")}},
		"one in several chunks":    {[]func(*History){correct("rate", []byte(large))}, Kept{Payload: []byte(large), Corrected: true, Step: "rate"}},
		"two":                      {[]func(*History){first, correct("rate", []byte("second"))}, Kept{Payload: []byte("second"), Corrected: true, Step: "rate"}},
		"an edit without a retry":  {[]func(*History){edit}, Kept{Payload: []byte("received"), Outdated: true}},
		"one that is too large":    {[]func(*History){correct("", make([]byte, maxPayload+1))}, Kept{Payload: []byte("received"), Outdated: true}},
		"a second one is not kept": {[]func(*History){first, correct("rate", nil)}, Kept{Payload: []byte("first"), Corrected: true, Outdated: true}},
		"an edit is found again":   {[]func(*History){first, reportAgain}, Kept{Payload: []byte("first"), Corrected: true}},
		"a repeat":                 {[]func(*History){first, repeat}, Kept{Payload: []byte("first"), Corrected: true}},
		"the id is used again":     {[]func(*History){first, arriveAgain}, Kept{Payload: []byte("again")}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, n *network) {
				a, b := n.start("a"), n.start("b")
				failOrder(a, 1, "received")
				for _, step := range c.steps {
					step(a)
				}
				settle(time.Second)
				got, err := b.Kept(t.Context(), orderID(1))
				must(t, err)
				describe := func(k Kept) string {
					return fmt.Sprintf("%.10s (%d bytes), corrected %t after %q, outdated %t", k.Payload, len(k.Payload), k.Corrected, k.Step, k.Outdated)
				}
				if describe(got) != describe(c.want) {
					t.Errorf("got %s, want %s", describe(got), describe(c.want))
				}
			})
		})
	}
}

func TestErasureCoversCorrections(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		h := n.start("a")
		failOrder(h, 1, "received")
		retryCorrected(h, "1:a", "rate", []byte("for Meier"))
		if _, received, err := h.Show(t.Context(), &historyv1.ShowHistoryRequest{MessageId: orderID(1), Payload: true}); string(received) != "received" {
			t.Errorf("the message was received as %q, %v", received, err)
		}
		erased, err := h.Erase(t.Context(), &historyv1.EraseHistoryRequest{Key: "customer=Meier"})
		if err != nil || !strings.Contains(strings.Join(erased.Warnings, " "), orderID(1)) {
			t.Errorf("the erasure does not name the message whose correction has the value: %v, %v", erased, err)
		}
		_, err = h.Erase(t.Context(), &historyv1.EraseHistoryRequest{Key: "order=1"})
		must(t, err)
		if _, err := h.Kept(t.Context(), orderID(1)); !errors.Is(err, ErrNotFound) || stored(h)[orderID(1)] {
			t.Errorf("after the erasure: %v, and the store has %v", err, stored(h))
		}
	})
}

func TestCopiesAndEditsBehindQueues(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		h := n.start("a")
		recordOrders(h)
		h.Action(time.Now(), "", "alice", timeline.ActionResend, fromQueue(3), "copy")
		h.Action(time.Now(), "", "alice", timeline.ActionEdit, fromQueue(3), "")
		for _, c := range []struct {
			request *historyv1.SearchHistoryRequest
			want    []string
		}{
			{&historyv1.SearchHistoryRequest{Text: "PO-A"}, []string{"copy", "file"}},
			{&historyv1.SearchHistoryRequest{Text: "PO-B"}, []string{"file"}},
			{&historyv1.SearchHistoryRequest{Keys: []string{"order=PO-A"}, Workflow: "book"}, []string{"copy", fromQueue(3)}},
			{&historyv1.SearchHistoryRequest{Text: "PO-A", Workflows: workflowSet("book"), KeyWorkflows: workflowSet("book")}, nil},
		} {
			found, err := h.SearchThroughQueues(t.Context(), c.request)
			must(t, err)
			if got := idsOf(found.Messages); !slices.Equal(got, c.want) {
				t.Errorf("%v: got %v, want %v", c.request, got, c.want)
			}
		}
		for id, want := range map[string][]string{"file": {fromQueue(3)}, fromQueue(2): nil, fromQueue(3): nil} {
			if edited, complete := h.EditedDescendants(t.Context(), id); !complete || !slices.Equal(idsOf(edited), want) {
				t.Errorf("%s has the edited descendants %v, want %v", id, edited, want)
			}
		}
	})
}

func idsOf(messages []*historyv1.Summary) (ids []string) {
	for _, m := range messages {
		ids = append(ids, m.MessageId)
	}
	return ids
}

// fakeMirror has finished some messages.
type fakeMirror struct {
	leads    atomic.Bool
	finished []string
	waiting  map[string]ports.Outcome
	table    inflight.Table
}

func (m *fakeMirror) Counts() Counts { return &m.table }

func (m *fakeMirror) WaitsAs(id string) ports.Outcome { return m.waiting[id] }

func (m *fakeMirror) Leads() (string, bool) { return "2:b", m.leads.Load() }

func (m *fakeMirror) FinishedMessages(_ context.Context, ids []string) ([]string, error) {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !slices.Contains(m.finished, id) }), nil
}

func TestTheNextMasterRecordsLostEnds(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		const lostEnd, lostRetry, stillFailed, delivered = 1, 2, 3, 4
		mirror := &fakeMirror{finished: []string{orderID(lostEnd), orderID(lostRetry), orderID(delivered)}}
		a, b := n.start("a"), n.start("b", func(o *Options) { o.Mirror = mirror })
		for number := 1; number <= 4; number++ {
			failOrder(a, number, "received")
		}
		unfinished := resume(a, lostEnd, "1:a")
		finish(resume(a, delivered, "1:a"), ports.OutcomeDelivered)
		expect := func(outcome string, want ...int) {
			t.Helper()
			settle(time.Minute)
			found, err := b.Search(t.Context(), &historyv1.SearchHistoryRequest{Outcome: outcome})
			must(t, err)
			isWanted := func(number int) bool { return slices.Contains(idsOf(found.Messages), orderID(number)) }
			if len(found.Messages) != len(want) || slices.ContainsFunc(want, func(number int) bool { return !isWanted(number) }) {
				t.Fatalf("%s are %v, want %v", outcome, found.Messages, want)
			}
			if outcome == "finished" && b.LostEnds()[found.Messages[0].Workflow].Messages != uint64(len(want)) {
				t.Errorf("the overview counts %+v as finished, want %d", b.LostEnds(), len(want))
			}
			if outcome == "finished" && found.Messages[0].Error != "" {
				t.Errorf("it has its old error: %v", found.Messages[0])
			}
		}
		expect("in-flight", lostEnd)
		mirror.leads.Store(true)
		expect("finished", lostEnd, lostRetry)
		expect("in-flight")
		expect("failed", stillFailed)
		finish(unfinished, ports.OutcomeDelivered) // the old master returns with its last record
		expect("delivered", lostEnd, delivered)
		expect("finished", lostRetry)
	})
}

func TestTheNextMasterRecordsLostFailures(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		const lostFailure, lostHold, recorded, continues = 1, 2, 3, 4
		mirror := &fakeMirror{waiting: map[string]ports.Outcome{
			orderID(lostFailure): ports.OutcomeFailed, orderID(lostHold): ports.OutcomeHeld, orderID(recorded): ports.OutcomeFailed,
		}}
		a, b := n.start("a"), n.start("b", func(o *Options) { o.Mirror = mirror })
		unfinished := resume(a, lostFailure, "1:a")
		resume(a, lostHold, "1:a")
		resume(a, continues, "1:a")
		endsLate := resume(a, recorded, "1:a")
		settle(time.Minute)
		finish(endsLate, ports.OutcomeFailed)
		expect := func(number int, outcome ports.Outcome, details ...string) {
			t.Helper()
			settle(time.Minute)
			shown, _, err := b.Show(t.Context(), &historyv1.ShowHistoryRequest{MessageId: orderID(number)})
			must(t, err)
			var ends []string
			for _, e := range shown.Events {
				if e.Kind == string(ports.EventEnd) {
					ends = append(ends, e.Detail)
				}
			}
			if shown.Message.Outcome != string(outcome) || !slices.Equal(ends, details) {
				t.Errorf("order %d is %s with the ends %q, want %s with %q", number, shown.Message.Outcome, ends, outcome, details)
			}
		}
		expect(lostFailure, ports.OutcomeInFlight)
		mirror.leads.Store(true)
		expect(lostFailure, ports.OutcomeFailed, timeline.LostFailure)
		expect(lostHold, ports.OutcomeHeld, timeline.LostFailure)
		expect(recorded, ports.OutcomeFailed, "")
		expect(continues, ports.OutcomeInFlight)
		finish(unfinished, ports.OutcomeFailed) // the old master returns with its last record
		expect(lostFailure, ports.OutcomeFailed, "")
	})
}

func TestTheNextMasterCountsReturnedMessages(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		const expected, refused, delivered, lostEnd, comesLater = 1, 2, 3, 4, 5
		mirror := &fakeMirror{finished: []string{orderID(lostEnd)}}
		a := n.start("a")
		n.start("b", func(o *Options) { o.Mirror = mirror })
		for number := 1; number <= 5; number++ {
			end := ports.Event{Kind: ports.EventEnd, Outcome: ports.OutcomeReturned, Detail: ports.ExpectedAgain}
			if number == refused { // its own term has counted it as ended
				end.Detail = ""
			}
			trail := a.Open(ports.Subject{MessageID: orderID(number), Workflow: "w", Term: "1:a"})
			trail.Add(ports.Event{Kind: ports.EventReceived})
			trail.Add(end)
		}
		settle(time.Second)
		finish(resume(a, delivered, "1:a"), ports.OutcomeDelivered)
		settle(time.Minute)
		mirror.leads.Store(true)
		settle(time.Minute)
		if got := mirror.table.Tally("w").Outcomes().Messages; got.Returned != 2 || got.Received() != 2 {
			t.Fatalf("the next master counts %+v, want %d and %d as returned", got, expected, comesLater)
		}
		isNew := mirror.table.Begin("w", orderID(comesLater))
		mirror.table.DisinheritReturned(orderID(comesLater))
		mirror.table.End(orderID(comesLater), inflight.Ending{Outcome: ports.OutcomeDelivered})
		if got := mirror.table.Tally("w").Outcomes().Messages; isNew || got.Returned != 1 || got.Delivered != 1 || got.Received() != 2 {
			t.Errorf("after a redelivery, which is new: %t, it counts %+v", isNew, got)
		}
	})
}

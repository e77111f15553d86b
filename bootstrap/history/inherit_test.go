package history

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/internal/cluster"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

func memberID(n int) string { return fmt.Sprintf("%sq/%032x", cluster.MemberPrefix, n) }

// fromQueue is the id of the message that delivers a member.
func fromQueue(n int) string { return queues.MessageID(memberID(n)) }

// recordOrders records a file with the orders A and B, which are the members 1 and 2. Workflow enrich passes A on as member 3, which
// fails in book, and is sent again as "copy". Both orders also form the group 4, of which "piece" is split off.
func recordOrders(h *History) {
	record := func(subject ports.Subject, outcome ports.Outcome, d ports.Description, events ...ports.Event) {
		time.Sleep(time.Minute)
		trail := h.Open(subject)
		trail.Describe(d)
		trail.Add(ports.Event{Kind: ports.EventReceived, Parts: 1})
		for _, e := range events {
			trail.Add(e)
		}
		if subject.MessageID == "file" {
			trail.Describe(ports.Description{Results: []ports.PartResult{
				{Answer: ports.Answer{Part: 1, Destination: "queue", Text: memberID(1)}, Outcome: ports.OutcomeDelivered},
				{Answer: ports.Answer{Part: 2, Destination: "queue", Text: memberID(2)}, Outcome: ports.OutcomeDelivered},
			}})
		}
		finish(trail, outcome)
	}
	writtenBy := func(id string, members ...string) ports.Event {
		return ports.Event{Kind: ports.EventMember, Related: id, Members: members}
	}
	none := ports.Description{}
	record(ports.Subject{MessageID: "file", Workflow: "accept"}, ports.OutcomeDelivered, ports.Description{Keys: []ports.Key{
		{Name: "order", Values: []string{"PO-A", "PO-B"}, Parts: []ports.PartValue{{Part: 1}, {Part: 2, Value: 1}}},
		{Name: "note", Values: []string{"urgent"}, Parts: []ports.PartValue{{Part: 2}}},
		{Name: "batch", Values: []string{"7"}, Parts: []ports.PartValue{{Part: 9}}},
		{Name: "list", Values: []string{"x", "y"}, Parts: []ports.PartValue{{Part: 9}, {Part: 9, Value: 1}}},
	}}, ports.Event{Kind: ports.EventService, Parts: 2})
	record(ports.Subject{MessageID: fromQueue(1), Workflow: "enrich"}, ports.OutcomeDelivered,
		ports.Description{Keys: []ports.Key{{Name: "invoice", Values: []string{"R1"}}}}, writtenBy("file"))
	record(ports.Subject{MessageID: fromQueue(2), Workflow: "enrich"}, ports.OutcomeFiltered,
		ports.Description{Keys: []ports.Key{{Name: "batch", Values: []string{"8"}}}}, writtenBy("file"))
	record(ports.Subject{MessageID: fromQueue(3), Workflow: "book"}, ports.OutcomeFailed, none, writtenBy(fromQueue(1)))
	record(ports.Subject{MessageID: "copy", Workflow: "book", Original: fromQueue(3)}, ports.OutcomeDelivered, none)
	record(ports.Subject{MessageID: fromQueue(4), Workflow: "report"}, ports.OutcomePartial, none, writtenBy("file", memberID(1), memberID(2)))
	record(ports.Subject{MessageID: "piece", Workflow: "report", Parent: fromQueue(4)}, ports.OutcomeHeld, none)
	settle(time.Second)
}

func workflowSet(ids ...string) *historyv1.WorkflowSet { return &historyv1.WorkflowSet{Ids: ids} }

func TestKeysAreInheritedThroughQueues(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		h := n.start("a")
		recordOrders(h)
		for _, c := range []struct {
			stage *historyv1.Stage
			from  *historyv1.WorkflowSet
			want  string
		}{
			{&historyv1.Stage{Id: memberID(2), WrittenBy: "file"}, nil, "batch=7 note=urgent order=PO-B"},
			{&historyv1.Stage{Id: fromQueue(1)}, nil, "invoice=R1 batch=7 order=PO-A"},
			{&historyv1.Stage{Id: fromQueue(2)}, nil, "batch=8 note=urgent order=PO-B"},
			{&historyv1.Stage{Id: fromQueue(3)}, nil, "batch=7 invoice=R1 order=PO-A"},
			{&historyv1.Stage{Id: fromQueue(3)}, workflowSet("enrich", "book"), "invoice=R1"},
			{&historyv1.Stage{Id: memberID(3), WrittenBy: fromQueue(1)}, workflowSet("book"), ""},
			{&historyv1.Stage{Id: "copy"}, nil, "batch=7 invoice=R1 order=PO-A"},
			{&historyv1.Stage{Id: fromQueue(4)}, nil, "batch=7 note=urgent order=PO-A,PO-B"},
			{&historyv1.Stage{Id: "piece"}, nil, "batch=7"},
		} {
			h.AddKeys(t.Context(), []*historyv1.Stage{c.stage}, c.from)
			var got []string
			for _, key := range c.stage.Keys {
				got = append(got, key.Name+"="+strings.Join(key.Values, ","))
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%s, from %v: got %v, want %s", c.stage.Id, c.from, got, c.want)
			}
		}

		if heirs, err := h.Descendants(t.Context(), []string{fromQueue(1)}); err != nil || !slices.Equal(heirs, []string{fromQueue(3), "copy"}) {
			t.Errorf("the descendants are %v, %v", heirs, err)
		}

		ids := []string{fromQueue(2), fromQueue(3), "piece"}
		for from, want := range map[*historyv1.WorkflowSet][]string{nil: {fromQueue(3)}, workflowSet("book"): nil} {
			found, err := h.WithInheritedKey(t.Context(), ids, &historyv1.SearchHistoryRequest{Text: "PO-A", KeyWorkflows: from})
			must(t, err)
			if !slices.Equal(found, want) {
				t.Errorf("from %v: got %v, want %v", from, found, want)
			}
		}
	})
}

func TestSearchListsTheFirstMessageOfAJourneyThatMatches(t *testing.T) {
	type request = historyv1.SearchHistoryRequest
	bubble(t, func(t *testing.T, n *network) {
		h := n.start("a")
		afterFile := time.Now().Add(90 * time.Second).UnixNano()
		recordOrders(h)
		for name, c := range map[string]struct {
			request *request
			want    []string
		}{
			"the key alone":   {&request{Text: "PO-A"}, []string{"file"}},
			"a workflow":      {&request{Text: "po-a", Match: "words", Workflow: "book"}, []string{fromQueue(3)}},
			"an outcome":      {&request{Keys: []string{"order=PO-A"}, Outcome: "failed"}, []string{fromQueue(3)}},
			"another order":   {&request{Text: "PO-B", Outcome: "failed"}, nil},
			"a channel":       {&request{Text: "PO-A", Workflows: workflowSet("enrich", "book")}, []string{fromQueue(1)}},
			"a limited user":  {&request{Text: "PO-A", Workflow: "book", Workflows: workflowSet("book"), KeyWorkflows: workflowSet("book")}, nil},
			"without a login": {&request{Text: "PO-A", Workflow: "book", WithoutKeys: true}, nil},
			"two keys":        {&request{Keys: []string{"invoice=R1", "order=PO-A"}}, []string{fromQueue(1)}},
			"pages":           {&request{Text: "PO-A", SinceUnixNano: afterFile, Limit: 1}, []string{fromQueue(4), fromQueue(1)}},
		} {
			var got []string
			for more := true; more; more = c.request.Cursor != "" {
				found, err := h.SearchThroughQueues(t.Context(), c.request)
				must(t, err)
				for _, m := range found.Messages {
					got = append(got, m.MessageId)
				}
				c.request.Cursor = found.Cursor
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: got %v, want %v", name, got, c.want)
			}
		}
	})
}

package journey

import (
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues/groups"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/internal/cluster"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// recorded has messages by their ids, and the group of a member under "group of" and its id.
type recorded map[string]*Message

func (r recorded) Message(id, _ string) *Message      { return r[id] }
func (r recorded) Successors(string) ([]string, bool) { return []string{"next"}, false }

func (r recorded) Group(_ []string, member string) string { return "group of " + member }

func TestAJourneyEndsOnlyWithAllItsBranches(t *testing.T) {
	digits := 2 * len(groups.Key{})
	a, b := cluster.MemberPrefix+"q/"+strings.Repeat("a", digits), cluster.MemberPrefix+"q/"+strings.Repeat("b", digits)
	many := strings.Repeat(a+"; ", 5) + "and 9 more"
	waits := func(s *historyv1.Stage) Present {
		s.State = Waiting
		return Present{Known: true, Stages: []*historyv1.Stage{s}}
	}
	for name, c := range map[string]struct {
		answer   string
		outcomes map[string]string
		now      Present
		want     string
	}{
		"in the queue":    {a, nil, waits(&historyv1.Stage{Id: a}), Waiting},
		"read ahead":      {a, map[string]string{queues.MessageID(a): "in-flight"}, waits(&historyv1.Stage{Id: a}), Waiting},
		"no master":       {a, nil, Present{}, Unknown},
		"alone":           {a, map[string]string{queues.MessageID(a): "delivered"}, Present{}, "delivered"},
		"in a group":      {a, map[string]string{"group of " + a: "failed"}, Present{}, "failed"},
		"dropped":         {a, map[string]string{a: ""}, Present{}, "dropped"},
		"one of two":      {a + "; " + b, map[string]string{"group of " + a: "delivered"}, Present{Known: true}, Unknown},
		"different ends":  {a + "; " + b, map[string]string{"group of " + a: "delivered", "group of " + b: "failed"}, Present{}, "partial"},
		"failed, waiting": {a + "; " + b, map[string]string{"group of " + a: "failed"}, waits(&historyv1.Stage{Id: b}), "failed"},
		"held, waiting":   {a + "; " + b, map[string]string{"group of " + a: "held"}, waits(&historyv1.Stage{Id: b}), "held"},
		"many, some wait": {many, map[string]string{"next": "delivered"}, waits(&historyv1.Stage{Id: b, WrittenBy: "m", Members: 3}), Waiting},
		"many, no master": {many, map[string]string{"next": "delivered"}, Present{}, Unknown},
		"many, all done":  {many, map[string]string{"next": "delivered"}, Present{Known: true}, "delivered"},
	} {
		records := recorded{"m": {&historyv1.Summary{MessageId: "m", Outcome: "delivered", Destination: "queue"}, []*historyv1.Event{{Destination: "queue", Answer: c.answer}}}}
		for id, outcome := range c.outcomes {
			records[id] = &Message{Summary: &historyv1.Summary{MessageId: id, Outcome: outcome}}
		}
		if dropped := records[a]; dropped != nil {
			dropped.Events = []*historyv1.Event{{Action: timeline.ActionDrop}}
		}
		if got := Trace(records, "m", "").Journey(c.now); got.GetState() != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}

func TestEachStageHasItsStartAndItsEnd(t *testing.T) {
	member := cluster.MemberPrefix + "q/" + strings.Repeat("a", 2*len(groups.Key{}))
	next := queues.MessageID(member)
	records := recorded{
		"m": {&historyv1.Summary{MessageId: "m", Outcome: "delivered", Destination: "queue", ReceivedUnixNano: 1}, []*historyv1.Event{
			{UnixNano: 3, TookNanos: 1, Destination: "queue", Answer: member}, {UnixNano: 4, Outcome: "delivered"}, {UnixNano: 900, Outcome: "repeat"},
		}},
		next: {&historyv1.Summary{MessageId: next, Outcome: "delivered", ReceivedUnixNano: 10}, []*historyv1.Event{
			{Kind: "member", RelatedId: "m"}, {UnixNano: 20, Outcome: "failed"}, {UnixNano: 500, Outcome: "delivered"}, {UnixNano: 800, Action: "resend"},
		}},
	}
	for _, id := range []string{"m", next} {
		var got [][2]int64
		for _, s := range Trace(records, id, "").Journey(Present{}).Stages {
			got = append(got, [2]int64{s.UnixNano, s.EndedUnixNano})
		}
		if want := [][2]int64{{1, 4}, {2, 10}, {10, 500}}; !slices.Equal(got, want) {
			t.Errorf("from %s: got %v, want %v", id, got, want)
		}
	}
}

func TestAPartThatNeedsAnOperatorOutranksAWait(t *testing.T) {
	member := cluster.MemberPrefix + "q/" + strings.Repeat("a", 2*len(groups.Key{}))
	now := Present{Known: true, Stages: []*historyv1.Stage{{Id: member, State: Waiting, WaitsFor: "group"}}}
	for outcome, want := range map[string]string{"failed": "failed", "held": "held", "delivered": Waiting, "dropped": Waiting} {
		records := recorded{
			"m": {&historyv1.Summary{MessageId: "m", Outcome: "partial"}, []*historyv1.Event{
				{Kind: "split", RelatedId: "part"}, {Destination: "queue", Answer: member},
			}},
			"part": {Summary: &historyv1.Summary{MessageId: "part", Outcome: outcome}},
		}
		got := Trace(records, "m", "").Journey(now)
		if last := got.Stages[len(got.Stages)-1]; got.State != want || last.EndedUnixNano != 0 {
			t.Errorf("%s: got %v, want %s", outcome, got, want)
		}
	}
}

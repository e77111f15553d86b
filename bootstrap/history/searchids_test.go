package history

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/logid"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

func TestASearchByIDsAcceptsDigests(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		h := n.start("a")
		const first, part, last = "a/c/w/consumer@1001", "a/c/w/consumer@1001!2.3", "a/c/w/consumer@1002"
		for _, id := range []string{first, part, last} {
			trail := h.Open(ports.Subject{MessageID: id, Workflow: "w", Term: "1:a"})
			trail.Add(ports.Event{Kind: ports.EventReceived, Step: "consumer", Parts: 1})
			finish(trail, ports.OutcomeDelivered)
		}
		settle(time.Minute)
		for _, test := range []struct{ ids, want []string }{
			{[]string{logid.Of(first)}, []string{first}},
			{[]string{logid.Of(part), last}, []string{part, last}},
			{[]string{logid.Of(first), first}, []string{first}},
		} {
			found, _ := findAll(t, h, &historyv1.SearchHistoryRequest{Ids: test.ids})
			slices.Sort(found)
			if !slices.Equal(found, test.want) {
				t.Errorf("%q finds %q, want %q", test.ids, found, test.want)
			}
		}
	})
}

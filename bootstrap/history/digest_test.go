package history

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/internal/logid"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

func TestAMessageIsFoundByTheDigestInTheLog(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		h := n.start("a")
		ids := []string{"a/c/w/consumer@1001", "a/c/w/consumer@1001!2.3", "a/c/w/consumer@1002"}
		for _, id := range ids {
			trail := h.Open(ports.Subject{MessageID: id, Workflow: "w", Term: "1:a"})
			trail.Add(ports.Event{Kind: ports.EventReceived, Step: "consumer", Parts: 1})
			finish(trail, ports.OutcomeDelivered)
		}
		settle(time.Minute)
		for _, id := range ids {
			for _, match := range []string{timeline.MatchExact, timeline.MatchWords, timeline.MatchSubstring} {
				request := &historyv1.SearchHistoryRequest{Text: logid.Of(id), Match: match}
				if found, _ := findAll(t, h, request); !slices.Equal(found, []string{id}) {
					t.Errorf("%v finds %q", request, found)
				}
				request.Workflows = &historyv1.WorkflowSet{Ids: []string{"other"}}
				if found, _ := findAll(t, h, request); len(found) > 0 {
					t.Errorf("%v finds %q", request, found)
				}
			}
		}
	})
}

func TestAnErasureByADigestDoesNotReportSuccess(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		erased, err := n.start("a").Erase(t.Context(), &historyv1.EraseHistoryRequest{MessageId: logid.Of("a/c/w/consumer@1001")})
		if !errors.Is(err, ErrInvalid) {
			t.Errorf("got %v, %v", erased, err)
		}
	})
}

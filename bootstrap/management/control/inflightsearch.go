package control

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/history/timeline"
	"github.com/understudy-ha/understudy/internal/cluster"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// The sizes of a page of messages in flight.
const defaultInflightPage, maxInflightPage = 50, 1000

// SearchInflight implements management.Source. It reads the engine and not the mirror, whose list of a full queue takes seconds.
func (s *inflightHandler) SearchInflight(ctx context.Context, request *controlv1.SearchInflightRequest) (*controlv1.SearchInflightResponse, error) {
	if request.Limit > maxInflightPage {
		return nil, status.Errorf(codes.InvalidArgument, "a page has at most %d messages", maxInflightPage)
	}
	return runOnMaster(ctx, s.router, "inflight list", request, s.searchInflight)
}

func (s *inflightHandler) searchInflight(ctx context.Context, request *controlv1.SearchInflightRequest) (*controlv1.SearchInflightResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	page := inflightPage{request: request, out: &controlv1.SearchInflightResponse{Limited: request.KeyWorkflows != nil, OfChannel: request.Workflows != nil}}
	open := &controlv1.LocateMessagesRequest{}
	if request.Text != "" {
		if open, page.out.Warnings, err = s.records.unfinishedWith(ctx, request.Text, request.KeyWorkflows); err != nil {
			return nil, err
		}
	}
	w, ids, members, writers := whereaboutsOf(a, s.term()), setOf(open.Ids), queues.Select(open.Ids), setOf(open.Writers)
	for _, f := range s.activeFlights(ctx, w) {
		inID := strings.Contains(f.MessageID, request.Text) || hasDigest(f.MessageID, request.Text)
		inOwnID := inID && timeline.InSet(request.KeyWorkflows, f.Workflow)
		hasText := request.Text == "" || ids[f.MessageID] || inOwnID
		if hasText && page.takes(f.Workflow, queues.NameOf(f.MessageID), f.Received) {
			page.out.Messages = append(page.out.Messages, w.ofFlight(f))
		}
	}
	complete := a.EachMember(func(m *queues.Whereabouts) {
		hasText := request.Text == "" || members.Has(m) || writers[m.Source]
		if hasText && !w.isTaken(m) && page.takes(m.Workflow, m.Queue, m.Arrived) {
			page.out.Messages = append(page.out.Messages, w.ofMember(m))
		}
	})
	if !complete {
		page.out.Warnings = append(page.out.Warnings, status.Convert(errQueuesNotLoaded).Message())
	}
	if s.engine.Config().HasAllNodes() {
		page.out.Warnings = append(page.out.Warnings, allNodesNotListed)
	}
	s.records.history.AddKeys(ctx, page.out.Messages, request.KeyWorkflows)
	return page.out, nil
}

// activeFlights returns those that do not wait for an operator, the oldest first. Of one that no worker has yet, the engine has only the id.
func (s *inflightHandler) activeFlights(ctx context.Context, w *whereabouts) (active []adapter.Flight) {
	var bare []string
	for id, f := range w.flights {
		if f.Workflow == "" {
			bare = append(bare, id)
		}
	}
	recorded := s.records.history.Summaries(ctx, bare)
	for id, f := range w.flights {
		if m := recorded[id]; m != nil {
			f.Workflow, f.Received = m.Workflow, time.Unix(0, m.ReceivedUnixNano)
		}
		if f.Activity != adapter.ActivityHeld && f.Activity != adapter.ActivityFailed {
			active = append(active, f)
		}
	}
	slices.SortFunc(active, func(a, b adapter.Flight) int {
		return cmp.Or(a.Received.Compare(b.Received), cmp.Compare(a.MessageID, b.MessageID))
	})
	return active
}

// inflightPage collects the response to a request.
type inflightPage struct {
	request *controlv1.SearchInflightRequest
	out     *controlv1.SearchInflightResponse
}

// takes counts a message if it passes the filters, and reports whether it is on the page.
func (p inflightPage) takes(workflow, queue string, arrived time.Time) bool {
	switch q, at := p.request, unixNano(arrived); {
	case q.Workflow != "" && q.Workflow != workflow, q.Queue != "" && q.Queue != queue, at < q.SinceUnixNano, q.UntilUnixNano != 0 && at >= q.UntilUnixNano:
		return false
	case !timeline.InSet(q.Workflows, workflow):
		return false
	}
	p.out.Matched++
	return p.out.Matched > uint64(p.request.Offset) && len(p.out.Messages) < cmp.Or(int(p.request.Limit), defaultInflightPage)
}

// unfinishedWith returns what may be left of the messages that the history finds for a text in a set of workflows.
func (s *historyHandler) unfinishedWith(ctx context.Context, text string, in *historyv1.WorkflowSet,
) (_ *controlv1.LocateMessagesRequest, warnings []string, _ error) {
	if cluster.IsMember(text) {
		return &controlv1.LocateMessagesRequest{Ids: []string{text, queues.MessageID(text)}}, nil, nil
	}
	if s.history == nil {
		return &controlv1.LocateMessagesRequest{Writers: []string{text}}, []string{"the master keeps no history, so only ids are searched"}, nil
	}
	found, err := s.history.Search(ctx, &historyv1.SearchHistoryRequest{Text: text, Match: timeline.MatchWords, Limit: maxInflightPage, Workflows: in})
	if err != nil {
		return nil, nil, historyError(err)
	}
	if found.Cursor != "" {
		found.Warnings = append(found.Warnings, fmt.Sprintf("only the newest %d messages with this text are considered", len(found.Messages)))
	}
	paths, err := s.history.Paths(ctx, found.Messages, false)
	return openOf(paths), found.Warnings, historyError(err)
}

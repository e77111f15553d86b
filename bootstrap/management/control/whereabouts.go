package control

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/history/journey"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/redact"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// What a message or a member waits for.
const (
	WaitsForGroup    = "group"
	WaitsForConsumer = "consumer"
	WaitsForKey      = "key"
	WaitsForRetry    = "retry"
	WaitsForTime     = "time"
	WaitsForWorker   = "worker"
	WaitsForSource   = "source"
	WaitsForStart    = "start"
)

var errQueuesNotLoaded = status.Error(codes.FailedPrecondition, "the master is still reading its queues; try again in a moment")

// whereabouts describes the unfinished messages of the master at one moment.
type whereabouts struct {
	flights map[string]adapter.Flight
	// heads has the oldest message that each workflow is working on. The members of its queue wait behind that.
	heads   map[string]adapter.Flight
	stopped []string
	term    cluster.Term
}

func whereaboutsOf(a *adapter.Adapter, term cluster.Term) *whereabouts {
	w := &whereabouts{flights: a.Flights(), heads: map[string]adapter.Flight{}, stopped: a.Stopped(), term: term}
	for _, f := range w.flights {
		if head, has := w.heads[f.Workflow]; isAtStep(f) && (!has || f.Received.Before(head.Received)) {
			w.heads[f.Workflow] = f
		}
	}
	return w
}

// isAtStep is false for a message that a workflow has only read ahead.
func isAtStep(f adapter.Flight) bool {
	return f.Activity == adapter.ActivityWorking && (f.At != "" || f.Reason != "")
}

func (w *whereabouts) ofFlight(f adapter.Flight) *historyv1.Stage {
	s := &historyv1.Stage{
		Id: Text(f.MessageID), Workflow: Text(f.Workflow), State: journey.Waiting, UnixNano: unixNano(f.Received), Step: Text(f.At),
		Error: Text(redact.Shorten(f.Reason, maxListedError)), PossibleDuplicate: f.PossibleDuplicate, Version: flightVersion(w.term, f),
	}
	switch head := w.heads[f.Workflow]; {
	case f.Activity == adapter.ActivityHeld:
		s.State = MessageHeld
	case f.Activity == adapter.ActivityFailed:
		s.State = MessageFailed
	case f.Activity == adapter.ActivityInLine:
		s.WaitsFor, s.BlockedBy = WaitsForKey, Text(f.Behind)
	case f.Activity == adapter.ActivityAwaited:
		s.WaitsFor = WaitsForSource
	case f.Activity == adapter.ActivityStopped:
		s.WaitsFor = WaitsForStart
	case f.Reason != "":
		s.WaitsFor = WaitsForRetry
	case time.Now().Before(f.Due):
		s.WaitsFor, s.DueUnixNano = WaitsForTime, f.Due.UnixNano()
	case f.Activity == adapter.ActivityQueued, !isAtStep(f) && head.MessageID != "":
		s.WaitsFor, s.BlockedBy = WaitsForWorker, Text(head.MessageID)
	default:
		s.State = string(ports.OutcomeInFlight)
	}
	return s
}

// isTaken reports whether a workflow has a member already. It stays in its queue until that message has ended.
func (w *whereabouts) isTaken(m *queues.Whereabouts) bool {
	_, taken := w.flights[m.Message]
	return taken
}

func (w *whereabouts) ofMember(m *queues.Whereabouts) *historyv1.Stage {
	s := &historyv1.Stage{
		Id: Text(m.ID()), Queue: Text(m.Queue), Workflow: Text(m.Workflow), State: journey.Waiting, UnixNano: unixNano(m.Arrived),
		WrittenBy: Text(m.Source), PossibleDuplicate: m.Marked, Version: flightVersion(w.term, adapter.Flight{MessageID: m.ID()}),
	}
	switch {
	case slices.Contains(w.stopped, m.Workflow):
		s.WaitsFor = WaitsForStart
	case !m.Deadline.IsZero():
		s.WaitsFor, s.DueUnixNano = WaitsForGroup, m.Deadline.UnixNano()
	default:
		s.WaitsFor, s.BlockedBy = WaitsForConsumer, Text(w.heads[m.Workflow].MessageID)
	}
	return s
}

func setOf(ids []string) map[string]bool {
	set := make(map[string]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}

// locateMessages serves the request on the master.
func (s *historyHandler) locateMessages(_ context.Context, request *controlv1.LocateMessagesRequest) (*controlv1.LocateMessagesResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	w, out := whereaboutsOf(a, s.term()), &controlv1.LocateMessagesResponse{}
	for id := range setOf(request.Ids) {
		if f, found := w.flights[id]; found {
			out.Stages = append(out.Stages, w.ofFlight(f))
		}
	}
	members, writers := queues.Select(request.Ids), setOf(request.Writers)
	if len(members)+len(writers) == 0 {
		return out, nil
	}
	firsts := map[[2]string]*historyv1.Stage{}
	complete := a.EachMember(func(m *queues.Whereabouts) {
		if members.Has(m) {
			out.Stages = append(out.Stages, w.ofMember(m))
		}
		if key := [2]string{m.Source, m.Queue}; writers[m.Source] && !w.isTaken(m) {
			if firsts[key] == nil {
				firsts[key] = w.ofMember(m)
				out.Stages = append(out.Stages, firsts[key])
			}
			firsts[key].Members++
		}
	})
	if !complete {
		return nil, errQueuesNotLoaded
	}
	return out, nil
}

// addJourneys sets the Journey of messages, and returns why it may be incomplete.
func (s *historyHandler) addJourneys(ctx context.Context, messages ...*historyv1.Summary) (warnings []string) {
	err := s.follow(ctx, messages, false)
	isLost := func(m *historyv1.Summary) bool {
		return m.Journey.GetState() == journey.Unknown && !m.Journey.Incomplete
	}
	lost := slices.DeleteFunc(slices.Clone(messages), func(m *historyv1.Summary) bool { return !isLost(m) })
	if err == nil && len(lost) > 0 { // they may have left their queue between the two questions
		err = s.follow(ctx, lost, true)
	}
	if err != nil && len(lost) > 0 {
		return []string{"the master has not reported which messages are still in a queue: " + Text(status.Convert(err).Message())}
	}
	return nil
}

func (s *historyHandler) follow(ctx context.Context, messages []*historyv1.Summary, fresh bool) error {
	paths, err := s.history.Paths(ctx, messages, fresh)
	if err != nil {
		return err
	}
	var located *controlv1.LocateMessagesResponse
	if request := openOf(paths); len(request.Ids)+len(request.Writers) > 0 {
		ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
		defer cancel()
		located, err = toMaster(ctx, s.router, request, s.locateMessages)
	}
	for i, path := range paths {
		messages[i].Journey = path.Journey(journey.Present{Stages: located.GetStages(), Known: err == nil})
	}
	return err
}

func openOf(paths []*journey.Path) *controlv1.LocateMessagesRequest {
	open := &controlv1.LocateMessagesRequest{}
	for _, path := range paths {
		open.Ids, open.Writers = append(open.Ids, path.Open...), append(open.Writers, path.Writers...)
	}
	return open
}

package control

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/bootstrap/history/activity"
	"github.com/understudy-ha/understudy/bootstrap/management/profile"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// profileHandler serves the times of steps, and the counts of the last hours.
type profileHandler struct {
	*router
	// ActivityLog is filled by the node.
	ActivityLog *activity.Log
}

// Profile implements management.Source. Of a workflow with nodes: all, a node reports its own share.
func (s *profileHandler) Profile(ctx context.Context, request *controlv1.ProfileRequest) (*controlv1.ProfileResponse, error) {
	out := s.profileOf(s.node.SharedAdapter(), request)
	if len(out.Workflows) > 0 && (request.Workflow != "" || s.uplink != nil) {
		return out, nil
	}
	master, err := runOnMaster(ctx, s.router, "profile", request, func(context.Context, *controlv1.ProfileRequest) (*controlv1.ProfileResponse, error) {
		a, err := s.workingAdapter()
		return s.profileOf(a, request), err
	})
	if err != nil {
		return nil, err
	}
	for _, w := range master.GetWorkflows() {
		if !slices.ContainsFunc(out.Workflows, func(shared *controlv1.WorkflowProfile) bool { return shared.Id == w.Id }) {
			out.Workflows = append(out.Workflows, w)
		}
	}
	if len(out.Workflows) == 0 && request.Workflow != "" {
		return nil, status.Errorf(codes.NotFound, "there is no workflow %q; bootstrap workflow list shows their ids", request.Workflow)
	}
	return out, nil
}

// waitNames are the names of the waits after the steps. No id of a step has a space.
var waitNames = [...]string{
	stats.WaitMirror: "wait for the mirror", stats.WaitAcknowledgement: "acknowledge the source", stats.WaitRetry: "pause before retries",
	stats.WaitStore: "store failed messages",
}

// obstacleOf returns why a workflow that has started works one message at a time, or "".
func obstacleOf(p *adapter.Profile) string {
	pace := p.Pace
	if p.Obstacle != nil && (pace.Obstacle == "" || pace.Step == p.Producer) {
		if own := p.Obstacle(); own != "" {
			return p.Producer + " " + own
		}
	}
	text := strings.TrimSpace(pace.Step + " " + pace.Obstacle)
	if conflict := p.Stats.Conflict.Load(); pace.Groups && pace.ReadsAhead && !pace.RunsAhead && conflict != nil && *conflict != nil {
		text += ": " + (*conflict).Error()
	}
	return text
}

func (s *profileHandler) profileOf(a *adapter.Adapter, request *controlv1.ProfileRequest) *controlv1.ProfileResponse {
	out := &controlv1.ProfileResponse{}
	for _, p := range a.Profiles() {
		if request.Workflow != "" && request.Workflow != p.Workflow {
			continue
		}
		source := timesProto(&p.Stats.Waits[stats.WaitSource], p.Consumer.ID, profile.Source)
		source.Type, source.Count = p.Consumer.Type, p.Stats.Counts().Received
		source.TotalNanos += int64(p.Stats.Idle.Total())
		_, source.Errors, _ = p.Stats.Step(p.Consumer.ID).Counts()
		w := &controlv1.WorkflowProfile{
			Id: p.Workflow, NodeId: s.nodeID, SinceUnixNano: p.Since.UnixNano(), UntilUnixNano: time.Now().UnixNano(),
			Messages: timesProto(&p.Stats.Latency, "", ""), Steps: slices.Insert(stepsProto(p.Steps, p.Stats), 0, source),
		}
		if pace := p.Pace; pace != nil {
			w.OneAtATime, w.ReadsAhead = obstacleOf(&p), pace.ReadsAhead
		}
		for wait, name := range waitNames {
			if step := timesProto(&p.Stats.Waits[wait], name, "wait"); name != "" && step.Count > 0 {
				w.Steps = append(w.Steps, step)
			}
		}
		if out.Workflows = append(out.Workflows, w); !request.Histograms {
			profile.Rank(w)
		}
	}
	return out
}

func stepsProto(outlines []ports.Outline, counts *stats.Workflow) (steps []*controlv1.StepProfile) {
	for _, o := range outlines {
		s := timesProto(&counts.Step(o.ID).Timing, o.ID, o.Kind.String())
		s.Name, s.Type, s.Line, s.Condition, s.Steps = o.Name, o.Type, int32(o.Line), Text(o.Condition), stepsProto(o.Steps, counts)
		steps = append(steps, s)
	}
	return steps
}

func timesProto(timing *stats.Timing, id, kind string) *controlv1.StepProfile {
	t := timing.Times()
	return &controlv1.StepProfile{Id: id, Name: id, Kind: kind, Count: t.Count, Errors: t.Errors, TotalNanos: int64(t.Total), Histogram: t.Histogram}
}

// Activity implements management.Source.
func (s *profileHandler) Activity(_ context.Context, request *controlv1.ActivityRequest) (*controlv1.ActivityResponse, error) {
	return s.ActivityLog.Report(time.Now(), request.Workflow), nil
}

// ShareActivity exchanges counts with the master, if that is another node, until ctx ends. After a failure the next exchange catches up.
func (s *profileHandler) ShareActivity(ctx context.Context, interval time.Duration) {
	var cursor activity.Cursor
	replicated.Rounds[string]{
		Interval: interval, Peers: func(context.Context) []string { return []string{"the master"} }, // one name, because there is one cursor
		Exchange: func(ctx context.Context, _ string) error {
			master := s.otherMaster()
			if master == "" {
				return nil
			}
			ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
			defer cancel()
			return s.ActivityLog.Exchange(&cursor, func(request *controlv1.ActivityExchange) (*controlv1.ActivityExchange, error) {
				return askNode[*controlv1.ActivityExchange](ctx, s.router, master, request)
			})
		},
	}.Run(ctx)
}

func (s *profileHandler) exchangeActivity(_ context.Context, request *controlv1.ActivityExchange) (*controlv1.ActivityExchange, error) {
	return s.ActivityLog.Serve(request), nil
}

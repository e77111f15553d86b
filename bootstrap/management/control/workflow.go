package control

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// workflowHandler stops and starts workflows, including those that run on all nodes.
type workflowHandler struct {
	*router
	stopTimeout time.Duration
	shares      shares
}

// WorkflowProto converts the status of a workflow to its protobuf message.
func WorkflowProto(w adapter.WorkflowStatus) *controlv1.WorkflowStatus {
	out := &controlv1.WorkflowStatus{
		Id: w.ID, Channel: w.Channel, State: w.State.String(), Received: w.Received, Produced: w.Produced, Failed: w.Failed,
		Duplicates: w.Duplicates, InFlight: w.InFlight, Held: w.Held, LastError: Text(w.LastError), Stored: w.Stored, Restarts: w.Restarts,
		LastHour: w.LastHour, Position: positionProto(w.Position), WaitingForTurn: w.Waiting, BlockedKeys: w.BlockedKeys,
		Changes: listProto(w.Changes), Distinct: &controlv1.DistinctCounts{Received: w.DistinctReceived, Failed: w.DistinctFailed},
		Outcomes: OutcomesProto(w.Outcomes),
	}
	a := w.Account
	out.Account = &controlv1.Account{
		Received: a.Received, Added: a.Added, Merged: a.Merged, Produced: a.Produced, Filtered: a.Filtered, Repeated: a.Repeated,
		OnError: a.OnError, Stored: a.Stored, Dropped: a.Dropped, Returned: a.Returned, InFlight: a.InFlight,
	}
	if u := w.Unconnected; u != nil {
		out.Unconnected = &controlv1.Unconnected{Step: Text(u.Step), SinceUnixNano: u.Since.UnixNano(), Error: Text(u.Error)}
	}
	if !w.Ended.IsZero() {
		out.EndedUnixNano = w.Ended.UnixNano()
	}
	for _, s := range w.Slices {
		out.Slices = append(out.Slices, &controlv1.WorkflowSlice{
			StartUnixNano: s.Start.UnixNano(), Messages: s.Messages, Failed: s.Failed, Bytes: s.Bytes,
			TotalNanos: int64(s.Total), LongestNanos: int64(s.Longest),
		})
	}
	return out
}

// ControlWorkflows implements management.Source.
func (s *workflowHandler) ControlWorkflows(ctx context.Context, request *controlv1.ControlWorkflowsRequest) (*controlv1.ControlWorkflowsResponse, error) {
	return runOnMaster(ctx, s.router, workflowCommand(request), request, s.controlWorkflows)
}

// controlWorkflows starts or stops workflows, if this node is the master.
func (s *workflowHandler) controlWorkflows(ctx context.Context, request *controlv1.ControlWorkflowsRequest) (_ *controlv1.ControlWorkflowsResponse, err error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	s.logCommand(request.Who, workflowCommand(request))
	defer s.audit(ctx, change(request.Who, workflowCommand(request)))(&err)
	if err := checkTerm(request.Term, s.term()); err != nil {
		return nil, err
	}
	timeout := s.stopTimeout
	if request.TimeoutNanos > 0 {
		timeout = time.Duration(request.TimeoutNanos)
	}
	// The change continues if the caller disconnects.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	change := a.StartWorkflows
	if request.Stop {
		change = a.StopWorkflows
	}
	list, err := change(ctx, request.Id)
	switch {
	case errors.Is(err, adapter.ErrNoSuchWorkflow):
		return nil, status.Error(codes.NotFound, err.Error())
	case errors.Is(err, adapter.ErrNotRunning):
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	case err != nil:
		return nil, status.Error(codes.Aborted, err.Error())
	}
	out, onAllNodes := &controlv1.ControlWorkflowsResponse{}, s.engine.Config().OnAllNodes()
	var shared []string
	for _, w := range list {
		if out.Workflows = append(out.Workflows, WorkflowProto(w)); slices.Contains(onAllNodes, w.ID) {
			shared = append(shared, w.ID)
		}
	}
	if len(shared) == 0 {
		return out, nil
	}
	if out.Warnings, err = s.shares.await(ctx, shared, request.Stop); err != nil {
		return nil, status.Error(codes.Aborted, err.Error())
	}
	for _, w := range out.Workflows {
		if slices.Contains(shared, w.Id) {
			s.shares.sum(w)
		}
	}
	return out, nil
}

// workflowCommand is the command line that does the same.
func workflowCommand(request *controlv1.ControlWorkflowsRequest) string {
	if request.Stop {
		return "workflow stop " + ShellWord(request.Id)
	}
	return "workflow start " + ShellWord(request.Id)
}

// The master does not assign the work of workflows with nodes: all; their broker does. Each node reports its share to the master, gets the
// operator's orders in return, and hands over the messages that fail.

// ShareInterval is the time between two reports of a node.
const ShareInterval = time.Second

// Shares returns the nodes that have lately reported to this one.
func (s *workflowHandler) Shares() []*controlv1.Share { return s.shares.list() }

// sharesOfMaster returns the nodes that have lately reported to the master, or nil if it does not answer.
func (s *workflowHandler) sharesOfMaster(ctx context.Context) []*controlv1.Share {
	if s.otherMaster() == "" {
		return s.Shares()
	}
	master, _ := askMaster[*controlv1.StatusResponse](ctx, s.router, &controlv1.StatusRequest{})
	return master.GetShares()
}

// ReportShare sends this node's share to the master, which may be this node.
func (s *workflowHandler) ReportShare(ctx context.Context, request *controlv1.ReportShareRequest) (*controlv1.ReportShareResponse, error) {
	return toMaster(ctx, s.router, request, s.recordShare)
}

func (s *workflowHandler) recordShare(_ context.Context, request *controlv1.ReportShareRequest) (*controlv1.ReportShareResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	if request.GetShare().GetNodeId() == "" {
		return nil, status.Error(codes.InvalidArgument, "the report names no node")
	}
	s.shares.record(request)
	cfg := s.engine.Config()
	orders, shared := &controlv1.ReportShareResponse{MasterId: s.nodeID, AdapterDigest: cfg.SharedDigest, Stopped: a.Stopped()}, cfg.OnAllNodes()
	orders.FileDigest = cfg.FileDigest
	identity, format, err := a.KeyBasis()
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	orders.ClusterIdentity, orders.FormatVersion = identity, uint32(format)
	// A node with another release must not run a workflow that the master has removed, or runs alone. After a rollback it runs none.
	// It also starts none, because its release may have been withdrawn earlier.
	differs := request.Share.AdapterDigest != orders.AdapterDigest
	for _, w := range request.GetShare().GetWorkflows() {
		waits := differs && (s.engine.RolledBack() || w.State != adapter.StateStarted.String())
		if (waits || !slices.Contains(shared, w.Id)) && !slices.Contains(orders.Stopped, w.Id) {
			orders.Stopped = append(orders.Stopped, w.Id)
		}
	}
	return orders, nil
}

package control

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/internal/redact"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// WorkflowPosition implements management.Source.
func (s *workflowHandler) WorkflowPosition(ctx context.Context, request *controlv1.WorkflowPositionRequest) (*controlv1.WorkflowPositionResponse, error) {
	return runOnMaster(ctx, s.router, positionCommand(request), request, s.workflowPosition)
}

// workflowPosition shows or sets a position, if this node is the master.
func (s *workflowHandler) workflowPosition(ctx context.Context, request *controlv1.WorkflowPositionRequest) (*controlv1.WorkflowPositionResponse, error) {
	a, err := s.workingAdapter()
	if err != nil {
		return nil, err
	}
	before, err := a.Position(ctx, request.Id)
	if err != nil {
		return nil, positionFailure(err)
	}
	if request.Set == "" {
		return &controlv1.WorkflowPositionResponse{Id: request.Id, Position: positionProto(&before)}, nil
	}
	if err := s.setPosition(ctx, a, request); err != nil {
		return nil, positionFailure(err)
	}
	s.log.Info("the position is set at an operator's request", "workflow", request.Id)
	after, err := a.Position(ctx, request.Id)
	if err != nil {
		return nil, positionFailure(err)
	}
	return &controlv1.WorkflowPositionResponse{Id: request.Id, Position: positionProto(&after), Before: positionProto(&before)}, nil
}

func (s *workflowHandler) setPosition(ctx context.Context, a *adapter.Adapter, request *controlv1.WorkflowPositionRequest) (err error) {
	s.logCommand(request.Who, auditText("workflow position "+ShellWord(request.Id)+" --set "+redact.Hidden))
	defer s.audit(ctx, change(request.Who, positionCommand(request)))(&err)
	// The change continues if the caller disconnects.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.stopTimeout)
	defer cancel()
	return a.SetPosition(ctx, request.Id, request.Set)
}

func positionFailure(err error) error {
	if errors.Is(err, adapter.ErrNoSuchWorkflow) {
		return status.Error(codes.NotFound, Text(err.Error()))
	}
	return status.Error(codes.FailedPrecondition, Text(err.Error()))
}

// positionCommand is the command line that does the same.
func positionCommand(request *controlv1.WorkflowPositionRequest) string {
	command := "workflow position " + ShellWord(request.Id)
	if request.Set != "" {
		command += " --set " + ShellWord(request.Set)
	}
	return command
}

// positionProto returns nil for nil.
func positionProto(p *adapter.Position) *controlv1.ReadPosition {
	if p == nil {
		return nil
	}
	out := &controlv1.ReadPosition{
		Value: Text(p.Value), Newest: Text(p.Newest), LagNanos: int64(p.Lag),
		Remembered: uint32(p.Remembered), Limit: uint32(p.Limit), Waiting: p.Waiting, Refusal: Text(p.Refusal),
	}
	if !p.CaughtUp.IsZero() {
		out.CaughtUpUnixNano = p.CaughtUp.UnixNano()
	}
	return out
}

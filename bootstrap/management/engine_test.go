package management_test

import (
	"context"
	"path/filepath"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/management"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// engine is the part of a source that is about an adapter.
type engine struct {
	controlv1.UnimplementedControlServiceServer
}

func (engine) ListFailed(context.Context, *controlv1.ListFailedRequest) (*controlv1.ListFailedResponse, error) {
	return &controlv1.ListFailedResponse{NodeId: "a"}, nil
}

func (engine) ShowFailed(_ context.Context, r *controlv1.ShowFailedRequest) (*controlv1.ShowFailedResponse, error) {
	return nil, status.Error(codes.NotFound, "no "+r.MessageId)
}

func (engine) RetryFailed(_ context.Context, r *controlv1.RetryFailedRequest) (*controlv1.RetryFailedResponse, error) {
	return &controlv1.RetryFailedResponse{Outcome: r.MessageId}, nil
}

func (engine) DropFailed(context.Context, *controlv1.DropFailedRequest) (*controlv1.DropFailedResponse, error) {
	return &controlv1.DropFailedResponse{}, nil
}

func (engine) ListInflight(context.Context, *controlv1.ListInflightRequest) (*controlv1.ListInflightResponse, error) {
	return &controlv1.ListInflightResponse{NodeId: "a"}, nil
}

func (engine) ShowInflight(_ context.Context, r *controlv1.ShowInflightRequest) (*controlv1.ShowInflightResponse, error) {
	if !r.Whole {
		return nil, status.Error(codes.NotFound, "no "+r.MessageId)
	}
	// A message of the largest size that the mirror takes.
	return &controlv1.ShowInflightResponse{Parts: []*controlv1.MessagePart{{Content: make([]byte, 64<<20)}}}, nil
}

func (engine) ReleaseInflight(_ context.Context, r *controlv1.ReleaseInflightRequest) (*controlv1.ReleaseInflightResponse, error) {
	return &controlv1.ReleaseInflightResponse{Outcome: r.Who}, nil
}

func (engine) DropInflight(_ context.Context, r *controlv1.DropInflightRequest) (*controlv1.DropInflightResponse, error) {
	return &controlv1.DropInflightResponse{Dropped: r.Force}, nil
}

func (engine) ControlWorkflows(_ context.Context, r *controlv1.ControlWorkflowsRequest) (*controlv1.ControlWorkflowsResponse, error) {
	return &controlv1.ControlWorkflowsResponse{Workflows: []*controlv1.WorkflowStatus{{Id: r.Id}}}, nil
}

func (engine) Reload(_ context.Context, r *controlv1.ReloadRequest) (*controlv1.ReloadResponse, error) {
	return &controlv1.ReloadResponse{Changed: []string{"w"}}, nil
}

func serve(t *testing.T, from source) controlv1.ControlServiceClient {
	t.Helper()
	path := filepath.Join(t.TempDir(), "c.sock")
	control, err := management.Listen(path, from)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := management.Dial(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
		if err := control.Close(); err != nil {
			t.Error(err)
		}
	})
	return controlv1.NewControlServiceClient(conn)
}

// asked is one question of each kind.
func asked(ctx context.Context, c controlv1.ControlServiceClient) map[string]error {
	out := map[string]error{}
	_, out["list"] = c.ListFailed(ctx, &controlv1.ListFailedRequest{})
	_, out["show"] = c.ShowFailed(ctx, &controlv1.ShowFailedRequest{MessageId: "m"})
	_, out["retry"] = c.RetryFailed(ctx, &controlv1.RetryFailedRequest{MessageId: "m"})
	_, out["drop"] = c.DropFailed(ctx, &controlv1.DropFailedRequest{MessageId: "m"})
	_, out["list in flight"] = c.ListInflight(ctx, &controlv1.ListInflightRequest{})
	_, out["show in flight"] = c.ShowInflight(ctx, &controlv1.ShowInflightRequest{MessageId: "m", Whole: true})
	_, out["release"] = c.ReleaseInflight(ctx, &controlv1.ReleaseInflightRequest{MessageId: "m"})
	_, out["drop in flight"] = c.DropInflight(ctx, &controlv1.DropInflightRequest{MessageId: "m"})
	_, out["control"] = c.ControlWorkflows(ctx, &controlv1.ControlWorkflowsRequest{Id: "w"})
	_, out["reload"] = c.Reload(ctx, &controlv1.ReloadRequest{})
	return out
}

func TestEngine(t *testing.T) {
	c := serve(t, source{})
	for what, err := range asked(t.Context(), c) {
		if what == "show" && (status.Code(err) != codes.NotFound || status.Convert(err).Message() != "no m") || what != "show" && err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	if r, err := c.RetryFailed(t.Context(), &controlv1.RetryFailedRequest{MessageId: "m"}); err != nil || r.Outcome != "m" {
		t.Errorf("%v, %v", r, err)
	}
	if r, err := c.ControlWorkflows(t.Context(), &controlv1.ControlWorkflowsRequest{Id: "w"}); err != nil || len(r.Workflows) != 1 || r.Workflows[0].Id != "w" {
		t.Errorf("%v, %v", r, err)
	}
	if r, err := c.ReleaseInflight(t.Context(), &controlv1.ReleaseInflightRequest{Who: "somebody"}); err != nil || r.Outcome != "somebody" {
		t.Errorf("%v, %v", r, err)
	}
	if r, err := c.DropInflight(t.Context(), &controlv1.DropInflightRequest{Force: true}); err != nil || !r.Dropped {
		t.Errorf("%v, %v", r, err)
	}
	if r, err := c.ShowInflight(t.Context(), &controlv1.ShowInflightRequest{Whole: true}); err != nil || len(r.Parts[0].Content) != 64<<20 {
		t.Errorf("%v", err)
	}
}

func (source) FailInflight(_ context.Context, r *controlv1.FailInflightRequest) (*controlv1.FailInflightResponse, error) {
	return &controlv1.FailInflightResponse{MessageId: r.MessageId, Stored: 1}, nil
}

func (source) Backup(*controlv1.BackupRequest, controlv1.ControlService_BackupServer) error {
	return nil
}

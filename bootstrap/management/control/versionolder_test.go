package control

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

func TestOlderMasterGetsNoRequestWithAVersion(t *testing.T) {
	for request, hasVersion := range map[proto.Message]bool{
		&controlv1.DropInflightRequest{Version: "v"}:                                       true,
		&controlv1.FailInflightRequest{Version: "v"}:                                       true,
		&controlv1.ReleaseInflightRequest{Version: "v"}:                                    true,
		&controlv1.DropFailedRequest{Version: "v"}:                                         true,
		&controlv1.RetryFailedRequest{Version: "v"}:                                        true,
		&controlv1.RetryFailedBatchRequest{Versions: map[string]string{"a": "", "b": "v"}}: true,
		&controlv1.RetryFailedBatchRequest{Versions: map[string]string{"a": ""}}:           false,
		&controlv1.DropInflightRequest{}:                                                   false,
		&controlv1.ControlWorkflowsRequest{}:                                               false,
		&historyv1.ResendHistoryRequest{Version: "checked before"}:                         false,
	} {
		for _, isOlder := range []bool{true, false} {
			hasArrived := false
			send := func(_ context.Context, _ uint64, sent proto.Message) (*controlv1.ForwardedResponse, error) {
				_, isEmpty := sent.(*emptypb.Empty)
				if hasArrived = sent == request; isEmpty || isOlder && !hasArrived {
					return &controlv1.ForwardedResponse{Code: int32(codes.Unimplemented)}, nil
				}
				return &controlv1.ForwardedResponse{}, nil
			}
			_, err := routerWithTrail(t).forwardOnce(t.Context(), request, send)
			if isRefused := isOlder && hasVersion; isChanged(err) != isRefused || hasArrived == isRefused {
				t.Errorf("%T %v, to an older master %t: got %v, and it has arrived %t", request, request, isOlder, err, hasArrived)
			}
		}
	}
}

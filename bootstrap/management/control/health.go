package control

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// AskHealth passes this node's health report to another node, and returns that node's.
func (s *Service) AskHealth(ctx context.Context, node string, report []byte) ([]byte, error) {
	response, err := askNode[*controlv1.ExchangeHealthResponse](ctx, s, node, &controlv1.ExchangeHealthRequest{Exchange: report})
	return response.GetExchange(), err
}

// exchangeHealth serves AskHealth of another node.
func (s *Service) exchangeHealth(_ context.Context, request *controlv1.ExchangeHealthRequest) (*controlv1.ExchangeHealthResponse, error) {
	own, err := s.node.ExchangeHealth(request.GetExchange())
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return &controlv1.ExchangeHealthResponse{Exchange: own}, nil
}

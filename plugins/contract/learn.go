package contract

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
)

// PeerLearner is a CacheSync that may need to be given the addresses of its peers.
type PeerLearner interface {
	// Learn gives the addresses of the mirrors of all other nodes. The host calls it when they change, if there are any: those
	// of nodes whose MirrorState has an Address.
	Learn(ctx context.Context, addresses []string) error
}

var _ PeerLearner = (*CacheSyncClient)(nil)

func (s *cacheSyncServer) Learn(ctx context.Context, r *cachesyncv1.LearnRequest) (*cachesyncv1.LearnResponse, error) {
	learner, ok := s.impl.(PeerLearner)
	if !ok {
		return nil, status.Error(codes.Unimplemented, "this mirror finds its peers by itself")
	}
	if err := learner.Learn(ctx, r.GetAddresses()); err != nil {
		return nil, toStatus(err)
	}
	return &cachesyncv1.LearnResponse{}, nil
}

// Learn implements PeerLearner. The error wraps ErrNotServed if the plugin discovers its peers automatically.
func (c *CacheSyncClient) Learn(ctx context.Context, addresses []string) error {
	_, err := c.rpc.Learn(ctx, &cachesyncv1.LearnRequest{Addresses: addresses})
	return fromStatus(ctx, c.plugin, "learn", err)
}

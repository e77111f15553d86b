package peer

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Answer is what a node's host says to a question of another node's.
type Answer func(ctx context.Context, node string, question []byte) ([]byte, error)

// maxAsking bounds the questions under way: they take streams of a connection that a takeover needs, too.
const maxAsking = 8

// Ask brings a question to a peer's host and returns its answer.
func (h *Hub) Ask(ctx context.Context, peer string, question []byte) ([]byte, error) {
	defer h.asking.Add(-1)
	if h.asking.Add(1) > maxAsking {
		return nil, fmt.Errorf("ask node %s: %d questions are under way already", peer, maxAsking)
	}
	r, err := h.peers.find(peer)
	if err != nil {
		return nil, err
	}
	response, err := mirrorv1.NewPeerServiceClient(r.conn).Ask(ctx, &mirrorv1.AskRequest{
		Cluster: h.config.Cluster, NodeId: h.config.NodeID, Question: question,
	})
	if err != nil {
		return nil, fmt.Errorf("ask node %s: %s", peer, status.Convert(err).Message())
	}
	return response.GetAnswer(), nil
}

// Questions has the questions of others answered until ctx ends. A later call replaces an earlier one.
func (h *Hub) Questions(ctx context.Context, answer Answer) {
	h.answer.Store(&answer)
	<-ctx.Done()
	h.answer.CompareAndSwap(&answer, nil)
}

// Ask serves another node's host. What it may be told to do is for nodes of this cluster only, and they are known by their keys.
func (s *service) Ask(ctx context.Context, request *mirrorv1.AskRequest) (*mirrorv1.AskResponse, error) {
	if request.GetCluster() != s.hub.config.Cluster {
		s.hub.peers.drop(dropCluster)
		return nil, status.Errorf(codes.PermissionDenied, "this node belongs to cluster %q", s.hub.config.Cluster)
	}
	if s.hub.identity == nil {
		return nil, status.Error(codes.PermissionDenied, "it takes no orders from other nodes, because without failover.key.file anybody could give them")
	}
	answer := s.hub.answer.Load()
	if answer == nil {
		return nil, status.Error(codes.Unavailable, "its host does not answer now")
	}
	said, err := (*answer)(ctx, request.GetNodeId(), request.GetQuestion())
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return &mirrorv1.AskResponse{Answer: said}, nil
}

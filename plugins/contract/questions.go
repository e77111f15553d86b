package contract

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
)

// Courier is a CacheSync that carries questions between the hosts of a cluster, over the connections of the mirrors and
// authenticated as they are.
type Courier interface {
	// Ask gives a question to the host of another node and returns its answer.
	Ask(ctx context.Context, nodeID string, question []byte) ([]byte, error)
	// Questions calls answer with those of other nodes, several at a time, until ctx ends.
	Questions(ctx context.Context, answer Answer) error
}

// Answer is a host's handler for questions from other nodes. Its ctx ends when the asking node stops waiting.
type Answer func(ctx context.Context, nodeID string, question []byte) []byte

var _ Courier = (*CacheSyncClient)(nil)

// Ask serves CacheSync's Courier.
func (s *cacheSyncServer) Ask(ctx context.Context, r *cachesyncv1.AskRequest) (*cachesyncv1.AskResponse, error) {
	courier, ok := s.impl.(Courier)
	if !ok {
		return nil, status.Error(codes.Unimplemented, "this mirror carries no questions")
	}
	answer, err := courier.Ask(ctx, r.GetNodeId(), r.GetQuestion())
	if err != nil {
		return nil, toStatus(err)
	}
	return &cachesyncv1.AskResponse{Answer: answer}, nil
}

// Questions passes the questions of other nodes to the host, and its answers back to them.
func (s *cacheSyncServer) Questions(stream cachesyncv1.CacheSyncService_QuestionsServer) error {
	courier, ok := s.impl.(Courier)
	if !ok {
		return status.Error(codes.Unimplemented, "this mirror carries no questions")
	}
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	var mu sync.Mutex // guards what follows, and sending
	last := uint64(0)
	waiting := map[uint64]chan []byte{}
	go func() { // ends with the stream
		defer cancel()
		for {
			r, err := stream.Recv()
			if err != nil {
				return
			}
			mu.Lock()
			if answered := waiting[r.GetNumber()]; answered != nil {
				answered <- r.GetAnswer()
				delete(waiting, r.GetNumber())
			}
			mu.Unlock()
		}
	}()
	return toStatus(courier.Questions(ctx, func(asking context.Context, nodeID string, question []byte) []byte {
		answered := make(chan []byte, 1)
		r := &cachesyncv1.QuestionsResponse{NodeId: nodeID, Question: question}
		if deadline, limited := asking.Deadline(); limited {
			r.PatienceNanos = int64(max(time.Until(deadline), 1))
		}
		mu.Lock()
		last++
		r.Number = last
		waiting[last] = answered
		err := stream.Send(r)
		mu.Unlock()
		defer func() {
			mu.Lock()
			defer mu.Unlock()
			delete(waiting, r.Number)
		}()
		if err != nil {
			return nil
		}
		select {
		case answer := <-answered:
			return answer
		case <-asking.Done():
		case <-ctx.Done():
		}
		return nil
	}))
}

// Ask implements Courier. The error wraps ErrNotServed if the plugin carries no questions.
func (c *CacheSyncClient) Ask(ctx context.Context, nodeID string, question []byte) ([]byte, error) {
	r, err := c.rpc.Ask(ctx, &cachesyncv1.AskRequest{NodeId: nodeID, Question: question})
	if err != nil {
		return nil, fromStatus(ctx, c.plugin, "ask another node", err)
	}
	return r.GetAnswer(), nil
}

// Questions implements Courier. It returns when every answer has been given.
func (c *CacheSyncClient) Questions(ctx context.Context, answer Answer) error {
	const operation = "hear the questions of other nodes"
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := c.rpc.Questions(ctx)
	if err != nil {
		return fromStatus(ctx, c.plugin, operation, err)
	}
	var answering sync.WaitGroup
	defer answering.Wait()
	defer cancel()    // before that
	var mu sync.Mutex // guards sending
	return fromStatus(ctx, c.plugin, operation, eachOf(stream, func(r *cachesyncv1.QuestionsResponse) {
		answering.Go(func() {
			asking, end := ctx, context.CancelFunc(func() {})
			if r.GetPatienceNanos() > 0 {
				asking, end = context.WithTimeout(ctx, time.Duration(r.GetPatienceNanos()))
			}
			defer end()
			said := answer(asking, r.GetNodeId(), r.GetQuestion())
			mu.Lock()
			defer mu.Unlock()
			// A send fails only when the asking side has given up.
			_ = stream.Send(&cachesyncv1.QuestionsRequest{Number: r.GetNumber(), Answer: said})
		})
	}))
}

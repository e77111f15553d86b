package contract

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
)

// HeldMessages are messages that waited for an operator when the mirror was at a position.
type HeldMessages = cluster.HeldMessages

// Finisher is a CacheSync that reports which failed messages have been finished, on a standby as on a master. The host uses it to remove
// its copies of them from its disk.
type Finisher interface {
	// Finished returns which of the given messages are done or dropped, and which messages are held now. before is the held list from the
	// previous call, however old; the answer is complete only with it.
	Finished(ctx context.Context, ids []string, before HeldMessages) (finished []string, held HeldMessages, err error)
}

var _ Finisher = (*CacheSyncClient)(nil)

// Finished serves CacheSync's Finisher.
func (s *cacheSyncServer) Finished(ctx context.Context, r *cachesyncv1.FinishedRequest) (*cachesyncv1.FinishedResponse, error) {
	finisher, ok := s.impl.(Finisher)
	if !ok {
		return nil, status.Error(codes.Unimplemented, "this mirror does not say which messages have come to their end")
	}
	finished, held, err := finisher.Finished(ctx, r.GetMessageIds(), fromHeld(r.GetBefore()))
	if err != nil {
		return nil, toStatus(err)
	}
	return &cachesyncv1.FinishedResponse{Finished: finished, Held: toHeld(held)}, nil
}

// Finished implements Finisher. The error wraps ErrNotServed if the plugin does not support this call.
func (c *CacheSyncClient) Finished(ctx context.Context, ids []string, before HeldMessages) ([]string, HeldMessages, error) {
	r, err := c.rpc.Finished(ctx, &cachesyncv1.FinishedRequest{MessageIds: ids, Before: toHeld(before)})
	if err != nil {
		return nil, HeldMessages{}, fromStatus(ctx, c.plugin, "ask which failed messages have come to their end", err)
	}
	return r.GetFinished(), fromHeld(r.GetHeld()), nil
}

func toHeld(h HeldMessages) *cachesyncv1.HeldMessages {
	return &cachesyncv1.HeldMessages{Position: h.Position.Proto(), MessageIds: h.IDs}
}

func fromHeld(h *cachesyncv1.HeldMessages) HeldMessages {
	return HeldMessages{Position: clusterproto.ToPosition(h.GetPosition()), IDs: h.GetMessageIds()}
}

package contract

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/internal/clusterproto"
	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
)

// Reconciler is a CacheSync that reports which messages a returning former master had finished.
type Reconciler interface {
	// FinishedElsewhere calls report, once each, with the messages that returning nodes had finished on a discarded log. It runs on the
	// master until ctx ends. Messages that are unreported when the term ends are discarded.
	FinishedElsewhere(ctx context.Context, report func(FinishedElsewhere)) error
}

// FinishedElsewhere is what one returning node had finished, or a part of it.
type FinishedElsewhere struct {
	// NodeID is that of the node.
	NodeID string
	// InFlight lists those of the finished messages that are in flight on this node. The host must not start or continue them.
	InFlight []FinishedMessage
	// Twice lists messages that this node has finished too, so their receivers may have duplicates. The list may be truncated; TwiceCount
	// is the total.
	Twice      []FinishedMessage
	TwiceCount uint64
	// Unknown is the number of ids that were not known here.
	Unknown uint64
}

// FinishedMessage is a message that was finished on another node's log.
type FinishedMessage struct {
	MessageID string
	// Position and Time are those of its end, on that log and by that node's clock.
	Position Position
	Time     time.Time
}

var _ Reconciler = (*CacheSyncClient)(nil)

func (s *cacheSyncServer) FinishedElsewhere(
	_ *cachesyncv1.FinishedElsewhereRequest, stream cachesyncv1.CacheSyncService_FinishedElsewhereServer,
) error {
	reconciler, ok := s.impl.(Reconciler)
	if !ok {
		return status.Error(codes.Unimplemented, "this mirror does not ask returning nodes what they have finished")
	}
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	return toStatus(reconciler.FinishedElsewhere(ctx, func(found FinishedElsewhere) {
		err := stream.Send(&cachesyncv1.FinishedElsewhereResponse{
			NodeId: found.NodeID, InFlight: toFinished(found.InFlight), Twice: toFinished(found.Twice),
			TwiceCount: found.TwiceCount, Unknown: found.Unknown,
		})
		if err != nil {
			cancel(err)
		}
	}))
}

// FinishedElsewhere implements Reconciler. The error wraps ErrNotServed if the plugin does not support this call.
func (c *CacheSyncClient) FinishedElsewhere(ctx context.Context, report func(FinishedElsewhere)) error {
	const operation = "watch what returning nodes have finished"
	stream, err := c.rpc.FinishedElsewhere(ctx, &cachesyncv1.FinishedElsewhereRequest{})
	if err != nil {
		return fromStatus(ctx, c.plugin, operation, err)
	}
	return fromStatus(ctx, c.plugin, operation, eachOf(stream, func(r *cachesyncv1.FinishedElsewhereResponse) {
		report(FinishedElsewhere{
			NodeID: r.GetNodeId(), InFlight: fromFinished(r.GetInFlight()), Twice: fromFinished(r.GetTwice()),
			TwiceCount: r.GetTwiceCount(), Unknown: r.GetUnknown(),
		})
	}))
}

func toFinished(in []FinishedMessage) []*cachesyncv1.FinishedMessage {
	out := make([]*cachesyncv1.FinishedMessage, 0, len(in))
	for _, f := range in {
		out = append(out, &cachesyncv1.FinishedMessage{
			MessageId: f.MessageID, Position: f.Position.Proto(), TimeUnixMillis: f.Time.UnixMilli(),
		})
	}
	return out
}

func fromFinished(in []*cachesyncv1.FinishedMessage) []FinishedMessage {
	out := make([]FinishedMessage, 0, len(in))
	for _, f := range in {
		out = append(out, FinishedMessage{
			MessageID: f.GetMessageId(), Position: clusterproto.ToPosition(f.GetPosition()), Time: time.UnixMilli(f.GetTimeUnixMillis()),
		})
	}
	return out
}
